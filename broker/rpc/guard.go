package rpc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// Guard says which clients and peers a node accepts, and what they may do. The zero value allows
// everything.
type Guard struct {
	// Required turns authentication on. A client then needs a password or a certificate, and ACLs
	// say what it may do. A peer has to know PeerSecret or, if PeerSecret is empty, show the
	// certificate of a super user.
	Required bool
	// SuperUsers are principals without restrictions, such as "User:admin".
	SuperUsers []string
	// PeerSecret is the secret shared by all nodes of the cluster.
	PeerSecret string
	// View returns the users and ACLs that the node has applied, or nil if it has none yet. The
	// pointer stays the same until they change.
	View func() *access.View
	// Confirm waits until View has every change that was committed before the call. If that is not
	// possible, it returns the reason.
	Confirm func() *api.Error
	// Report is called for each rejected client or peer; it must not block.
	Report func(what, who, why string)
}

// peerUser is the user name with which nodes prove the peer secret.
const peerUser = "node"

const (
	// failurePause delays the answer to a wrong password, as in Kafka. It slows down guessing.
	failurePause = 100 * time.Millisecond
	// refusalTime is how long a rejected client's link stays open. The client needs this time to
	// get the error.
	refusalTime = time.Second
	// maxStrangers limits the links that are not authenticated, so that there is always room for
	// authenticated links. Links of clients and links of peers are counted separately.
	maxStrangers = 1024
	// maxGranted limits the cached permissions of a link.
	maxGranted = 1024
)

// gate enforces a Guard.
type gate struct {
	Guard
	secret access.Credential
	pause  time.Duration // delays the answer to a failed login; normally failurePause
	// strangers counts the unauthenticated links of clients. peers counts those of other nodes.
	strangers, peers limitedCount
	current          atomic.Pointer[indexed]
	mu               sync.Mutex // held while current is rebuilt
}

// limitedCount is a count with a limit.
type limitedCount struct {
	present atomic.Int64
	places  int64
}

// enter adds one to the count. It returns false if the limit is already reached.
func (c *limitedCount) enter() bool {
	if c.present.Add(1) > c.places {
		c.leave()
		return false
	}
	return true
}

// leave subtracts one from the count.
func (c *limitedCount) leave() { c.present.Add(-1) }

// indexed is a view of the users and ACLs, with an index of the ACLs.
type indexed struct {
	view  *access.View
	index *access.Index
}

func newGate(g Guard) (*gate, error) {
	if g.View == nil {
		g.View = func() *access.View { return nil }
	}
	if g.Report == nil {
		g.Report = func(string, string, string) {}
	}
	made := &gate{Guard: g, pause: failurePause}
	made.strangers.places = maxStrangers
	made.peers.places = maxStrangers
	if g.PeerSecret == "" {
		return made, nil
	}
	request, err := NewUser(peerUser, g.PeerSecret)
	if err != nil {
		return nil, err
	}
	c := request.Credential
	made.secret = access.Credential{
		Salt: string(c.Salt), Iterations: int(c.Iterations), StoredKey: string(c.StoredKey), ServerKey: string(c.ServerKey),
	}
	return made, nil
}

// currentView returns the users and ACLs that the node has applied, or nil if it has none yet.
func (g *gate) currentView() *indexed {
	view := g.View()
	if view == nil {
		return nil
	}
	if at := g.current.Load(); at != nil && at.view == view {
		return at
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if at := g.current.Load(); at != nil && at.view == view {
		return at
	}
	at := &indexed{view, access.NewIndex(view.Rules)}
	g.current.Store(at)
	return at
}

// user returns a user's credential. For an unknown user it returns false and a fake credential, so
// that a login does not reveal which users exist.
func (at *indexed) user(name string) (access.Credential, bool) {
	users := at.view.Users
	i, there := slices.BinarySearchFunc(users, name, func(u access.User, name string) int { return strings.Compare(u.Name, name) })
	if !there {
		return access.Decoy(at.view.Decoy, name), false
	}
	return users[i].Credential, true
}

// requiresLogin reports whether a method requires authentication.
func (g *gate) requiresLogin(method string) bool {
	return g.Required || g.PeerSecret != "" && method == Peer_Exchange_FullMethodName
}

// isSuperUser reports whether a principal is listed in SuperUsers. A certificate's owner also
// matches by a former name, which earlier releases used; such a match logs a warning.
func (g *gate) isSuperUser(p access.Principal, from string) bool {
	name := p.Among(g.SuperUsers)
	if name != "" && name != p.Name {
		g.reportFormerName(p, from, "--super-users")
	}
	return name != ""
}

// reportFormerName warns that an option or ACL still names a certificate's owner by a name that
// an earlier release used.
func (g *gate) reportFormerName(p access.Principal, from, where string) {
	g.Report("a certificate is let in by the name that an earlier release gave it", from,
		fmt.Sprintf("it was known as %q; its principal is %q: name that in %s too", p.Former, p.Name, where))
}

// certificateOwner returns the owner of the other side's certificate. It returns false if the other
// side has shown no valid certificate.
func certificateOwner(ctx context.Context) (access.Principal, bool) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return access.Principal{}, false
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.VerifiedChains) == 0 {
		return access.Principal{}, false
	}
	owner, err := access.OwnerOf(info.State.PeerCertificates[0])
	return owner, err == nil
}

// remoteAddress returns the remote address of a link.
func remoteAddress(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return "somewhere"
}

// identity says who is at the other end of an authenticated link.
type identity struct {
	principal access.Principal
	super     bool
	// user is the user that has proven a password; empty after authentication by certificate.
	user access.User
}

// clientAccess says who the client on a link is, and what it may do. Only the goroutine that reads
// the link may use it. Other goroutines may use only its atomic fields and its filter method.
type clientAccess struct {
	gate *gate
	// from is the remote address.
	from string
	// trust exempts the connection from the limits for unauthenticated senders.
	trust func()
	// who is the authenticated client, nil before authentication.
	who atomic.Pointer[identity]
	// waiting: the link counts towards the limit of unauthenticated links, gate.strangers.
	waiting atomic.Bool
	// refused is the error with which authentication has failed for good. The link will end soon.
	refused *api.Error
	login   *conversation
	// at is the snapshot of users and ACLs from which the cached permissions were derived.
	at *indexed
	// granted caches the client's permissions.
	granted map[access.Need]struct{} // at most maxGranted
	// told is set once the node has warned that an ACL matches this client only by the legacy name
	// of its certificate (access.Principal.Former).
	told bool
}

func (g *gate) accessOf(ctx context.Context) *clientAccess {
	v := &clientAccess{gate: g, from: remoteAddress(ctx), trust: func() { trust(ctx) }}
	if owner, ok := certificateOwner(ctx); ok {
		v.who.Store(&identity{principal: owner, super: g.Required && g.isSuperUser(owner, v.from)})
	}
	return v
}

// register counts the link in gate.strangers if the client has not authenticated yet. It returns
// false if there are too many such links.
func (v *clientAccess) register() bool {
	if !v.isAnonymous() {
		return true
	}
	if !v.gate.strangers.enter() {
		return false
	}
	v.waiting.Store(true)
	return true
}

// unregister removes the link from gate.strangers. Call it when the client has authenticated, or
// the link has ended.
func (v *clientAccess) unregister() {
	if v.waiting.Swap(false) {
		v.gate.strangers.leave()
	}
}

// isAnonymous reports whether the client has yet to authenticate.
func (v *clientAccess) isAnonymous() bool { return v.gate.Required && v.who.Load() == nil }

// allow returns an error if the client may not make a request. It uses the ACLs that this node has
// applied. If the node lags behind, these ACLs are old:
//
//   - The node may briefly allow what was just forbidden.
//   - It does not deny what was just allowed, because clients do not retry a denied request. Before
//     it denies anything, it waits for the latest ACLs.
//
// An allowed request costs no allocation.
func (v *clientAccess) allow(q *api.Request) *api.Error {
	switch {
	case v.refused != nil:
		return v.refused
	case !v.gate.Required:
		return nil
	}
	if err := v.refresh(); err != nil {
		return err
	}
	who := v.who.Load()
	if who.super {
		return nil
	}
	if _, ok := access.Check(q, v.isAllowed); ok {
		return nil
	}
	if err := v.gate.Confirm(); err != nil {
		return err
	}
	if err := v.refresh(); err != nil {
		return err
	}
	if missing, ok := access.Check(q, v.isAllowed); !ok {
		return missing.Error(who.principal.Name)
	}
	return nil
}

// refresh switches to the users and ACLs that the node has applied by now. It returns an error if
// they no longer let the client in.
func (v *clientAccess) refresh() *api.Error {
	now, who := v.gate.currentView(), v.who.Load()
	switch {
	case who == nil:
		v.refused = api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED,
			"this node asks who you are: give a user and a password (--user and --password-file), or a certificate that it accepts")
	case now == nil:
		// The node has no users or ACLs yet, so fail only this request. Setting v.refused would end
		// the link, and leave the client unsure whether its requests in flight were executed.
		return noViewError()
	case now == v.at:
	default:
		v.at = now
		clear(v.granted)
		if c, there := now.user(who.user.Name); who.user.Name != "" && (!there || c != who.user.Credential) {
			v.refused = api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED,
				"user %+q was deleted, or has another password by now; authenticate again", who.user.Name)
		}
	}
	return v.refused
}

func noViewError() *api.Error {
	return api.Errorf(api.Code_NOT_READY, "the node is still recovering or joining, and knows no users yet; retry after a pause")
}

func (v *clientAccess) isAllowed(n access.Need) bool {
	if _, ok := v.granted[n]; ok {
		return true
	}
	who := v.who.Load().principal
	if !v.at.index.AllowsOwner(who, n) {
		return false
	}
	if len(who.Former) > 0 && !v.told && !v.at.index.Allows(who.Name, n) {
		v.told = true
		v.gate.reportFormerName(who, v.from, "its ACLs")
	}
	if v.granted == nil {
		v.granted = make(map[access.Need]struct{})
	}
	if len(v.granted) < maxGranted {
		v.granted[n] = struct{}{}
	}
	return true
}

// filter removes from an answer the parts that the client may not see.
func (v *clientAccess) filter(r *api.Response) *api.Response {
	if !v.gate.Required {
		return r
	}
	who, now := v.who.Load(), v.gate.currentView()
	if who == nil || who.super || now == nil {
		return r
	}
	return access.Filter(r, func(n access.Need) bool { return now.index.AllowsOwner(who.principal, n) })
}

// authenticate handles one message of a client's authentication, and returns the answer to it.
func (v *clientAccess) authenticate(m *Sasl) *Sasl {
	data, err := v.handleSasl(m)
	if err != nil {
		v.refused = err
		v.gate.Report("a client is not let in", v.from, err.Message)
		return &Sasl{Error: err}
	}
	return &Sasl{Data: data}
}

func (v *clientAccess) handleSasl(m *Sasl) ([]byte, *api.Error) {
	at := v.gate.currentView()
	switch {
	case v.refused != nil:
		return nil, v.refused
	case at == nil:
		return nil, noViewError()
	}
	first := v.login == nil
	if first {
		v.login = converse(at.user)
	}
	data, err := v.login.step(m, first)
	if err == nil && v.login.proven() {
		u := v.login.user
		p := access.Principal{Name: u.Principal()}
		v.who.Store(&identity{principal: p, super: v.gate.isSuperUser(p, v.from), user: u})
		v.trust()
		v.unregister()
		return data, nil
	}
	if err != nil || v.login.scram.Done() {
		return nil, v.failedLoginError()
	}
	return data, nil
}

// failedLoginError returns the error of a failed authentication. The error does not show whether
// the user exists. If this node has only just learnt of the user or the password, the error asks
// the client to authenticate again.
func (v *clientAccess) failedLoginError() *api.Error {
	time.Sleep(v.gate.pause)
	if err := v.gate.Confirm(); err != nil {
		return err
	}
	name := v.login.user.Name
	if at := v.gate.currentView(); at != nil && name != "" {
		if c, known := at.user(name); known && c != v.login.user.Credential {
			return api.Errorf(api.Code_NOT_READY, "the node has just heard of user %+q; authenticate again", clip(name))
		}
	}
	return api.Errorf(api.Code_SASL_AUTHENTICATION_FAILED, "there is no user %+q with this password; check both, or see user list", clip(name))
}

// clip shortens a text from a client, to quote it in an error message.
func clip(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), access.MaxUserBytes)], "?")
}
