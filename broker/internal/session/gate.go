package session

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"google.golang.org/protobuf/proto"
)

// Guard says which clients and peers a node accepts, and what they may do. The zero value allows
// everything.
type Guard struct {
	// Required turns authentication on. A client then needs a password, a token or a certificate, and ACLs
	// say what it may do. A peer has to know PeerSecret or, if PeerSecret is empty, show the
	// certificate of a super user.
	Required bool
	// SuperUsers are principals without restrictions, such as "User:admin".
	SuperUsers []string
	// Mapping turns the subjects of certificates into principals.
	Mapping access.Mapping
	// PeerSecret is the secret shared by all nodes of the cluster.
	PeerSecret string
	// SecondPeerSecret, if not empty, is as good as PeerSecret. So the secret can change node by node.
	SecondPeerSecret string
	// PeerAuthOptional: the node also talks to peers that do not authenticate, so that a running cluster can begin to.
	PeerAuthOptional bool
	// PlainWithoutTLS allows PLAIN and tokens on links that the node does not encrypt, as behind a proxy that ends TLS.
	PlainWithoutTLS bool
	// VerifyToken, if not nil, checks an OAuth token. Its error must not quote the token, and is retriable if
	// the node cannot tell yet.
	VerifyToken func(token string) (Grant, *api.Error)
	// View returns the users and ACLs that the node has applied, or nil if it has none yet. The
	// pointer stays the same until they change.
	View func() *access.View
	// Confirm waits until View has every change that was committed before the call. If that is not
	// possible, it returns the reason.
	Confirm func() *api.Error
	// HasLease, if not nil, reports whether View is recent enough to permit anything.
	HasLease func() bool
	// HasQuotas, if not nil, reports whether the node knows of any quota.
	HasQuotas func() bool
	// Audit, if not nil, is told of logins, denials and administrative changes.
	Audit *audit.Log
	// Report is called for each rejected client or peer; it must not block.
	Report func(what, who, why string)
}

const (
	// MaxSessions limits how many sessions are open at once. It is above the limit on connections, so that
	// leaked ones leave a session for an operator.
	MaxSessions = 18 << 10
	// MaxPending limits the unanswered requests of a session. Further requests fail with OVERLOADED.
	MaxPending = 4096
	// FailurePause delays the answer to a wrong password, as in Kafka. It slows down guessing.
	FailurePause = 100 * time.Millisecond
	// maxStrangers limits the links that are not authenticated, so that there is always room for
	// authenticated links. Links of clients and links of peers are counted separately.
	maxStrangers = 1024
	// maxGranted limits the cached permissions of a session.
	maxGranted = 1024
)

// Node receives the requests of sessions; see rpc.Inbox.
type Node interface {
	Receive(from env.Endpoint, m *api.Message, size int) bool
	Lost(peer env.Endpoint)
}

// Gate holds the sessions of a node, and enforces a Guard on them.
type Gate struct {
	Guard
	// Observer, if not nil, is called for every answered request. Set it before the first Open.
	Observer func(Answered)
	// Strangers counts the unauthenticated links of clients. Peers counts those of other nodes.
	Strangers, Peers Count

	node     Node
	pause    time.Duration // delays the answer to a failed login; normally FailurePause
	decoy    []byte        // the random bytes for AlterCredentialRequest.Decoy
	current  atomic.Pointer[indexed]
	indexing sync.Mutex // held while current is rebuilt

	passwords passwords // of HTTP's callers

	mu       sync.Mutex
	closed   context.Context
	close    func()
	sessions map[env.Endpoint]*Session // at most MaxSessions
	last     uint64                    // counter for names: "client/1", "client/2", ...
}

// NewGate returns a gate that allows everything.
func NewGate(node Node) *Gate {
	g := &Gate{node: node, pause: FailurePause, sessions: make(map[env.Endpoint]*Session)}
	g.Strangers.Limit, g.Peers.Limit = maxStrangers, maxStrangers
	g.closed, g.close = context.WithCancel(context.Background())
	g.decoy = make([]byte, access.KeyBytes)
	_, _ = rand.Read(g.decoy) // never fails
	g.GuardBy(Guard{})
	return g
}

// GuardBy sets the guard. Call it before the first Open.
func (g *Gate) GuardBy(guard Guard) {
	g.Guard = guard
	if g.View == nil {
		g.View = func() *access.View { return nil }
	}
	if g.Report == nil {
		g.Report = func(string, string, string) {}
	}
}

// Answer passes a response of the node to a session. If that is closed, the node is told so.
func (g *Gate) Answer(to env.Endpoint, r *api.Response) { g.Give(to, r, nil) }

// Give is Answer with the memory of fetched batches; see env.Lender. It returns false if the client does not
// get the batches.
func (g *Gate) Give(to env.Endpoint, r *api.Response, memory []byte) (sent bool) {
	g.Audit.Answered(r) // also if the client has gone
	g.mu.Lock()
	s := g.sessions[to]
	g.mu.Unlock()
	switch {
	case s == nil:
		g.node.Lost(to)
	case r.GetId() == admitID:
		select {
		case s.throttle.answers <- proto.CloneOf(r):
		default: // the gate is closed, so the session has stopped waiting
		}
	default:
		return s.pass(r, memory)
	}
	return false
}

// Len returns the number of open sessions.
func (g *Gate) Len() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.sessions)
}

// Close makes every later Open fail. Open sessions stay.
func (g *Gate) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.close()
}

// add gives a session its name. It returns false if there are too many, or the gate is closed.
func (g *Gate) add(s *Session) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed.Err() != nil || len(g.sessions) >= MaxSessions {
		return false
	}
	g.last++
	s.name = env.Endpoint(fmt.Sprintf("%s%d", clientPrefix, g.last))
	s.watch = watch{observer: g.Observer, client: s.name}
	g.sessions[s.name] = s
	return true
}

func (g *Gate) remove(s *Session) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.sessions, s.name)
}

// clientPrefix begins the names that a node gives to its clients. These names have no port, so they
// cannot be confused with addresses.
const clientPrefix = "client/"

// IsClient reports whether an endpoint is the name of a session.
func IsClient(e env.Endpoint) bool { return strings.HasPrefix(string(e), clientPrefix) }

// indexed is a view of the users and ACLs, with an index of the ACLs.
type indexed struct {
	view  *access.View
	index *access.Index
}

// currentView returns the users and ACLs that the node has applied, or nil if it has none yet.
func (g *Gate) currentView() *indexed {
	view := g.View()
	if view == nil {
		return nil
	}
	if at := g.current.Load(); at != nil && at.view == view {
		return at
	}
	g.indexing.Lock()
	defer g.indexing.Unlock()
	if at := g.current.Load(); at != nil && at.view == view {
		return at
	}
	at := &indexed{view, access.NewIndex(view.Rules)}
	g.current.Store(at)
	return at
}

// user is a Lookup.
func (at *indexed) user(name string) access.User {
	users := at.view.Users
	i, there := slices.BinarySearchFunc(users, name, func(u access.User, name string) int { return strings.Compare(u.Name, name) })
	if !there {
		return access.User{Name: name}
	}
	return users[i]
}

// PrincipalOf maps the owner of a certificate to its principal. It returns false if there is no certificate, or
// the rules give it no principal. The client may then still log in with a password or a token.
func (g *Gate) PrincipalOf(owner access.Principal, from string) (access.Principal, bool) {
	if owner.Name == "" {
		return owner, false
	}
	p, err := g.Mapping.Apply(owner)
	if err != nil {
		g.Report("a certificate has no principal", from, err.Error())
	}
	return p, err == nil
}

// IsSuperUser reports whether a principal, or one of its groups, is listed in SuperUsers. A certificate's
// owner also matches by a former name, which earlier releases used; such a match logs a warning.
func (g *Gate) IsSuperUser(p access.Principal, from string) bool {
	name := p.Among(g.SuperUsers)
	if name != p.Name && slices.Contains(p.Former, name) {
		g.reportFormerName(p, from, "--super-users")
	}
	return name != ""
}

// reportFormerName warns that an option or ACL still names a certificate's owner by a name that
// an earlier release used.
func (g *Gate) reportFormerName(p access.Principal, from, where string) {
	g.Report("a certificate is let in by the name that an earlier release gave it", from,
		fmt.Sprintf("it was known as %q; its principal is %q: name that in %s too", p.Former, p.Name, where))
}

// Count is a count with a limit.
type Count struct {
	Present atomic.Int64
	Limit   int64
}

// Enter adds one to the count. It returns false if the limit is already reached.
func (c *Count) Enter() bool {
	if c.Present.Add(1) > c.Limit {
		c.Leave()
		return false
	}
	return true
}

// Leave subtracts one from the count.
func (c *Count) Leave() { c.Present.Add(-1) }
