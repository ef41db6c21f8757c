// Package session stands between a real node and its clients, whatever protocol they speak. A
// session knows who its client is, checks each request against the ACLs, passes it to the node, and
// brings the answer back without what the client may not see.
//
// The package never reads or writes a socket. A transport opens a session for each link, calls
// Authenticate and Submit as messages arrive, and then Close.
package session

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"google.golang.org/protobuf/proto"
)

// Client is what a transport knows of the other end of a link.
type Client struct {
	// Address is the remote address.
	Address string
	// Listener is the number of the listener by which the client came.
	Listener uint32
	// Owner is the owner of the client's verified certificate. Its Name is empty if there is none.
	Owner access.Principal
	// Secure: the link is encrypted, so that the client may send a token, or its password by PLAIN.
	Secure bool
	// LoginOptional: under Guard.Required, a client without an Owner is access.Anonymous until it logs in.
	LoginOptional bool
	// ClientsOnly: the listener is not the one for nodes, so requests between nodes are refused.
	ClientsOnly bool
	// Single: the link carries one request. The node hears of its end only if that is unanswered.
	Single bool
	// Gateway: the requests are made by the Kafka gateway, which applies quotas to produces itself.
	Gateway bool
	// Origin says for which request of Kafka's protocol the gateway has made the request with an id. It is nil
	// for other clients.
	Origin func(id uint64) audit.Origin
	// Gone, if not nil, is closed when the link takes no more answers.
	Gone <-chan struct{}
	// Throttled, if not nil, is called when Submit waits for a quota. The transport then gives back the memory
	// that other clients may need.
	Throttled func()
	// Trust is called when the client has proven a password or token, so that the transport can lift its
	// limits for unauthenticated connections.
	Trust func()
	// Expire, if not nil, ends the link after its token, and still sends the queued answers; see Session.End.
	// Kafka's clients may still authenticate again then, so the gateway has none.
	Expire func()
	// Answer receives each response, from the node's goroutine or from within Submit. It must not
	// block, and must not keep the response.
	Answer func(*api.Response)
	// Take, if not nil, replaces Answer for fetched batches whose memory the node has given up. It may keep
	// the response, and put the memory into bufferpool.Shared afterwards.
	Take func(r *api.Response, memory []byte)
	// CheckRoom, if not nil, is asked whether the link can take so many bytes of fetched records.
	// Its error replaces the fetch's answer.
	CheckRoom func(bytes int) *api.Error
}

// Session is the node's side of a client's link. Only one goroutine at a time may call its methods,
// except IsAnonymous, Begin and End.
type Session struct {
	gate     *Gate
	client   Client
	name     env.Endpoint
	watch    watch
	throttle throttle
	admitted admitted
	trail    *audit.Trail
	// isCaller: the session belongs to a Caller.
	isCaller bool
	// audited is the last failed login that the audit log was told of.
	audited *api.Error
	// pending counts the unanswered requests; at most MaxPending of them reach the node.
	pending atomic.Int64
	// who is the authenticated client, nil before authentication.
	who atomic.Pointer[identity]
	// narrowed caches the latest result of principalAt.
	narrowed atomic.Pointer[narrowed]
	// waiting: the session is counted in Gate.Strangers.
	waiting bool
	// refused is the error with which authentication has failed for good.
	refused *api.Error
	login   *Conversation
	// expiry, if not nil, calls Client.Expire at the end of the current token.
	expiry *time.Timer
	// at is the snapshot of users and ACLs from which the cached permissions were derived.
	at *indexed
	// provenAt is the snapshot against which Submit has last checked the password.
	provenAt *indexed
	// begun is the snapshot at the latest Begin, or nil.
	begun atomic.Pointer[indexed]
	// confirmed: a barrier on meta has been started since the latest Begin.
	confirmed atomic.Bool
	// watchedAt is the snapshot that has allowed all positions of the link's fetch session.
	watchedAt *indexed
	// granted caches the client's permissions.
	granted map[access.Need]struct{} // at most maxGranted
	// told is set once the node has warned that an ACL matches this client only by the legacy name
	// of its certificate (access.Principal.Former).
	told bool
}

// identity says who is at the other end of an authenticated link.
type identity struct {
	principal access.Principal
	super     bool
	// user is the user that has proven a password; empty after authentication by certificate or token.
	user access.User
	// mechanism says which of the user's credentials was proven.
	mechanism access.Mechanism
	// grant is nil unless the client has shown a token.
	grant *Grant
}

// anonymous is the identity of a client that need not say who it is, and has not.
var anonymous = identity{principal: access.Principal{Name: access.Anonymous}}

// Open begins a session. It returns false if the gate is closed, or has too many sessions or too
// many unauthenticated ones.
func (g *Gate) Open(c Client) (*Session, bool) {
	s := &Session{gate: g, client: c, throttle: throttle{answers: make(chan *api.Response, 1)}}
	if owner, ok := g.PrincipalOf(c.Owner, c.Address); ok {
		s.become(identity{principal: owner})
	}
	if s.IsAnonymous() && c.LoginOptional {
		s.become(anonymous)
	}
	s.waiting = s.IsAnonymous() && !c.Single
	if s.waiting && !g.Strangers.Enter() {
		return nil, false
	}
	if !g.add(s) {
		s.unregister()
		return nil, false
	}
	s.beginTrail()
	return s, true
}

// Submit passes a request to the node, or rejects it. Either way Client.Answer gets one response,
// if the request wants one. running is false if the node has stopped, or the link has ended during a
// wait; no response comes then.
//
// The session answers an api.SaslRequest itself. Submit blocks while the node's inbox is full, while
// it confirms a denial, while a produce without an answer waits for its quota, and during a login.
func (s *Session) Submit(q *api.Request) (rejected *api.Error, running bool) {
	q.Listener, q.Admitted, q.User = s.client.Listener, q.Admitted && s.client.Gateway, ""
	if who := s.who.Load(); who != nil {
		q.User = strings.TrimPrefix(who.principal.Name, access.UserPrefix)
	}
	s.watch.begin(q)
	switch {
	case WantsAnswer(q) && s.pending.Add(1) > MaxPending:
		rejected = api.Errorf(api.Code_OVERLOADED, "%d requests of this client wait for an answer; send fewer at a time", MaxPending)
	case q.GetAdmit() != nil && !s.client.Gateway:
		rejected = api.Errorf(api.Code_INVALID_REQUEST, "only the gateway asks for admission, because it charges a quota for bytes that are yet to come")
	case q.Id == admitID:
		rejected = api.Errorf(api.Code_INVALID_REQUEST, "the request id %d is reserved; use another", q.Id)
	case q.GetSasl() != nil:
		rejected = s.answerSasl(q)
	default:
		if rejected = s.allow(q); rejected == nil {
			rejected = s.allowFetchSession(q.GetAwaitRecords().GetSession())
		}
		if rejected == nil && WantsAnswer(q) && !s.admitted.add(q) {
			rejected = api.Errorf(api.Code_DISCONNECTED, "this link is ending; open a new one")
		}
		if rejected == nil {
			if s.needsAdmission(q) {
				return s.deliverWithinQuota(q)
			}
			return nil, s.deliver(q)
		}
	}
	if rejected != nil && rejected == s.refused {
		s.auditFailure("", rejected)
	}
	if rejected != nil && WantsAnswer(q) {
		s.answer(&api.Response{Id: q.Id, Error: rejected})
	}
	return rejected, true
}

// IsAnonymous reports whether the client has yet to authenticate.
func (s *Session) IsAnonymous() bool { return s.gate.Required && s.who.Load() == nil }

// EnforcesACLs reports whether the node holds its clients to the ACLs.
func (s *Session) EnforcesACLs() bool { return s.gate.Required }

// Refused returns the error with which authentication has failed for good, or nil. Every further
// request gets this error, so the transport should end the link once the client has been told.
func (s *Session) Refused() *api.Error { return s.refused }

// Close ends the session, and tells the node. An answer that is already on its way may still arrive.
func (s *Session) Close() {
	s.trail.Close()
	s.stopExpiry()
	s.unregister()
	s.gate.remove(s)
	if !s.client.Single || s.pending.Load() > 0 {
		s.gate.node.Lost(s.name)
	}
}

// unregister removes the session from Gate.Strangers.
func (s *Session) unregister() {
	if s.waiting {
		s.waiting = false
		s.gate.Strangers.Leave()
	}
}

// deliver passes an allowed request to the node. It returns false if the node has stopped.
func (s *Session) deliver(q *api.Request) bool {
	if r := q.GetAlterCredential(); r != nil {
		// The Kafka gateway is deterministic, and so cannot make a secret. Every attempt gets the
		// same bytes, because meta recognizes a repetition by its body.
		r.Decoy = s.gate.decoy
	}
	s.trail.Allowed(s.Principal(), q)
	return s.gate.node.Receive(s.name, &api.Message{Body: &api.Message_Request{Request: q}}, weight(q))
}

func (s *Session) answer(r *api.Response) { s.give(r, nil) }

// give returns false if the link has no room for the response, and gets an error in its place.
func (s *Session) give(r *api.Response, memory []byte) (fits bool) {
	s.pending.Add(-1)
	fits = true
	if f := r.GetFetch(); f != nil && s.client.CheckRoom != nil {
		if err := s.client.CheckRoom(len(f.Batches)); err != nil {
			r = &api.Response{Id: r.Id, Error: err}
			fits = false
		}
	}
	s.watch.end(r)
	if r = s.filter(r); memory != nil && r.GetFetch() != nil && s.client.Take != nil {
		s.client.Take(r, memory)
	} else {
		s.client.Answer(r)
	}
	return fits
}

// WantsAnswer reports whether a request gets an answer.
func WantsAnswer(q *api.Request) bool {
	p := q.GetProduce()
	return p == nil || p.Acks != api.Acks_NONE
}

// weight returns about how much memory a request takes, in bytes, including a constant overhead.
func weight(q *api.Request) int {
	const without = 256
	return without + proto.Size(q)
}
