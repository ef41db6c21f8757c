package session

import (
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

// allow returns an error if the client may not make a request. It uses the ACLs that this node has
// applied. If the node lags behind, these ACLs are old:
//
//   - The node may allow what was just forbidden, at most until its lease ends.
//   - It does not deny what was just allowed, because clients do not retry a denied request. Before
//     it denies anything, it waits for the latest ACLs.
//
// An allowed request costs no allocation.
func (s *Session) allow(q *api.Request) *api.Error {
	begun := s.begunFor(q)
	if begun == nil {
		if err := s.checkSession(); err != nil {
			return err
		}
	}
	if why := s.whyNoNode(); why != "" && isBetweenNodes(q) && !s.copiesShares(q) {
		s.trail.Denied(s.Principal(), q, access.Need{Operation: api.Acl_CLUSTER_ACTION, Resource: api.Acl_CLUSTER})
		return api.Errorf(api.Code_CLUSTER_AUTHORIZATION_FAILED, "only nodes make this request, and %s", why)
	}
	if !s.gate.Required {
		return nil
	}
	if err := s.refresh(); err != nil {
		return err
	}
	who := s.who.Load()
	if who.super {
		return nil
	}
	if _, ok := access.Check(q, s.isAllowed); ok {
		return nil
	}
	if begun != nil {
		p := s.principalAt(begun, who)
		if _, ok := access.Check(q, func(n access.Need) bool { return begun.index.AllowsOwner(p, n) }); ok {
			return nil
		}
	}
	if err := s.confirm(begun != nil); err != nil {
		return err
	}
	if begun == nil {
		if err := s.checkSession(); err != nil {
			return err
		}
	}
	if err := s.refresh(); err != nil {
		return err
	}
	if missing, ok := access.Check(q, s.isAllowed); !ok {
		s.trail.Denied(who.principal.Name, q, missing)
		return missing.Error(who.principal.Name)
	}
	return nil
}

// whyNoNode says why the client may not act as a node, whatever its permissions. It returns "" if those decide.
func (s *Session) whyNoNode() string {
	switch {
	case s.grant() != nil:
		return "no token stands for a node"
	case s.client.ClientsOnly, s.client.LoginOptional && s.gate.Required:
		return "this listener does not take it from clients"
	}
	return ""
}

// confirm waits for the latest ACLs. The steps of a Kafka request share one such barrier, because there may be
// thousands, and others may wait for the request's memory.
func (s *Session) confirm(isStep bool) *api.Error {
	// Set the mark first, so that a request which begins during the barrier gets one of its own.
	if isStep && s.confirmed.Swap(true) {
		return nil
	}
	err := s.gate.Confirm()
	if err != nil {
		s.confirmed.Store(false)
	}
	return err
}

// checkSession is checkLogin for the goroutine that submits. It also begins the end of the link.
func (s *Session) checkSession() *api.Error {
	if s.refused != nil {
		return s.refused
	}
	if s.hasExpired() {
		s.expire()
		return s.expiredError()
	}
	if !s.gate.Required {
		return nil
	}
	if now := s.gate.currentView(); now != s.provenAt {
		s.provenAt = now
		s.refused = s.checkPassword()
	}
	return s.refused
}

// checkLogin returns an error if the token or password that the client has proven is no longer valid. Any
// goroutine may call it.
func (s *Session) checkLogin() *api.Error {
	if s.hasExpired() {
		return s.expiredError()
	}
	return s.checkPassword()
}

func (s *Session) checkPassword() *api.Error {
	who := s.who.Load()
	if !s.gate.Required || who == nil || who.user.Name == "" {
		return nil
	}
	now := s.gate.currentView()
	if now == nil || now.user(who.user.Name).CredentialFor(who.mechanism) == who.user.CredentialFor(who.mechanism) {
		return nil
	}
	return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "user %+q was deleted, or has another password by now; authenticate again", who.user.Name)
}

// copiesShares reports whether a super user reads or writes a share, as backup and restore do. Epochs stay with
// the coordinators, because a wrong one would make the partition ignore their resets.
func (s *Session) copiesShares(q *api.Request) bool {
	alter := q.GetAlterShare()
	who := s.who.Load()
	isSuper := !s.gate.Required || who != nil && who.super
	return isSuper && (q.GetDescribeShares() != nil || len(alter.GetRanges()) > 0 && alter.Epoch == 0 && !alter.Delete)
}

// allowFetchSession follows allow, which has checked only the positions that a request names. Those that
// the node keeps have to be named again when the ACLs have changed.
func (s *Session) allowFetchSession(use api.AwaitRecordsRequest_Session) *api.Error {
	switch {
	case use == api.AwaitRecordsRequest_NONE:
	case !s.client.Gateway:
		return api.Errorf(api.Code_INVALID_REQUEST, "only the gateway may have a session, because it limits their memory; name all positions in each request")
	case use == api.AwaitRecordsRequest_REPLACE:
		s.watchedAt = s.at
	case s.watchedAt != s.at:
		return api.Errorf(api.Code_NOT_READY, "users, ACLs or the token have changed since the session began; send all positions with REPLACE")
	}
	return nil
}

// refresh switches to the users and ACLs that the node has applied by now. It returns an error if
// there are none, or the client has not authenticated.
func (s *Session) refresh() *api.Error {
	now, who := s.gate.currentView(), s.who.Load()
	switch {
	case who == nil:
		s.refused = api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED,
			"this node asks who you are: give a user and a password (--user and --password-file), or a token (--token-file) or certificate that it accepts")
		return s.refused
	case now == nil:
		// The node has no users or ACLs yet, so fail only this request. Setting s.refused would end
		// the link, and leave the client unsure whether its requests in flight were executed.
		return noViewError()
	case !who.super && s.gate.HasLease != nil && !s.gate.HasLease():
		// Super users stay, because an operator has to be able to ask such a node what is wrong.
		return api.Errorf(api.Code_META_UNAVAILABLE,
			"the node cannot tell who may do what until it has reached the leader of the meta group; ask another, or retry after a pause")
	case now != s.at:
		s.at = now
		clear(s.granted)
	}
	return nil
}

func noViewError() *api.Error {
	return api.Errorf(api.Code_NOT_READY, "the node is still recovering or joining, and knows no users yet; retry after a pause")
}

func (s *Session) isAllowed(n access.Need) bool {
	if _, ok := s.granted[n]; ok {
		return true
	}
	who := s.principalAt(s.at, s.who.Load())
	if !s.at.index.AllowsOwner(who, n) {
		return false
	}
	if len(who.Former) > 0 && !s.told && !s.at.index.AllowsOwner(access.Principal{Name: who.Name, Host: who.Host}, n) {
		s.told = true
		s.gate.reportFormerName(who, s.client.Address, "its ACLs")
	}
	if s.granted == nil {
		s.granted = make(map[access.Need]struct{})
	}
	if len(s.granted) < maxGranted {
		s.granted[n] = struct{}{}
	}
	return true
}

// narrowed is a client's principal with only the groups that the ACLs of one snapshot name.
type narrowed struct {
	at        *indexed
	who       *identity
	principal access.Principal
}

// principalAt returns the principal by which to ask a snapshot's ACLs about the client. Any goroutine may call it.
// Answers are filtered on the node's goroutine, so groups without ACLs would cost all clients time.
func (s *Session) principalAt(at *indexed, who *identity) access.Principal {
	if len(who.principal.Groups) == 0 {
		return who.principal
	}
	last := s.narrowed.Load()
	if last == nil || last.at != at || last.who != who {
		last = &narrowed{at: at, who: who, principal: at.index.Narrow(who.principal)}
		s.narrowed.Store(last)
	}
	return last.principal
}

// filter removes from an answer the parts that the client may not see.
func (s *Session) filter(r *api.Response) *api.Response {
	if !s.gate.Required {
		return r
	}
	who, now := s.who.Load(), s.gate.currentView()
	if who == nil || who.super || now == nil {
		return r
	}
	begun := s.begun.Load()
	changed := begun != nil && begun != now
	var former access.Principal
	if changed {
		former = begun.index.Narrow(who.principal)
	}
	current := s.principalAt(now, who)
	shown := access.Filter(r, func(n access.Need) bool {
		return now.index.AllowsOwner(current, n) || changed && begun.index.AllowsOwner(former, n)
	})
	s.trail.Filtered(who.principal.Name, r, shown)
	return shown
}
