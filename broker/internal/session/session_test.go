package session

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"google.golang.org/protobuf/proto"
)

var ann = access.User{Name: "ann", Credential: access.Decoy("another secret", "ann")}

// gateOf returns a gate that requires authentication, and has the given users and ACLs.
func gateOf(view *access.View) *Gate {
	g := NewGate(nil)
	g.GuardBy(Guard{Required: true, View: func() *access.View { return view }, Confirm: func() *api.Error { return nil }})
	g.pause = 0
	return g
}

func allow(user string, o api.Acl_Operation, topic string) access.Rule {
	return access.Rule{Principal: access.UserPrefix + user, Operation: o, Resource: api.Acl_TOPIC,
		Name: topic, Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW}
}

// decoySecret is the secret from which a node makes decoy credentials for unknown users.
var decoySecret = strings.Repeat("d", access.KeyBytes)

func read(topic string) *api.Request {
	return api.NewRequest(&api.FetchRequest{Topic: &api.TopicRef{Name: topic}})
}

func write(topic string) *api.Request {
	return api.NewRequest(&api.ProduceRequest{Topic: &api.TopicRef{Name: topic}})
}

// An outsider cannot tell whether a user exists. The challenge for an unknown name looks like any
// other, and is always the same, on every node.
func TestUnknownUsersLookKnown(t *testing.T) {
	challenge := func(name string) string {
		g := gateOf(&access.View{Version: 1, Users: []access.User{ann}, Decoy: decoySecret})
		data, err := (&Session{gate: g}).Authenticate("SCRAM-SHA-256", []byte("n,,n="+name+",r=nonce"))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		_, rest, _ := strings.Cut(string(data), ",") // without the nonce
		return rest
	}
	known, unknown := challenge("ann"), challenge("bob")
	if len(known) != len(unknown) || !strings.HasSuffix(unknown, known[strings.LastIndex(known, ","):]) {
		t.Errorf("%q is known, %q is not", known, unknown)
	}
	if again := challenge("bob"); again != unknown {
		t.Errorf("%q, and at another node %q", unknown, again)
	}
	if other := challenge("eve"); other == unknown {
		t.Error("two users have the same salt")
	}
}

// Checking a request costs no allocation if the same permission was already granted on this link.
func TestAllowedForNothing(t *testing.T) {
	v, requests := knownVisitor(t)
	for what, q := range requests {
		if err := v.allow(q); err != nil {
			t.Fatal(err)
		}
		if n := testing.AllocsPerRun(100, func() { v.allow(q) }); n != 0 {
			t.Errorf("%s: %v allocations", what, n)
		}
	}
}

// knownVisitor returns the authorization state of a client logged in as ann, and two requests that
// she may send: a fetch and a produce. The ACLs for these two are among 2000 others.
func knownVisitor(t testing.TB) (*Session, map[string]*api.Request) {
	rules := []access.Rule{allow("ann", api.Acl_READ, "mine"), allow("ann", api.Acl_WRITE, "mi")}
	rules[1].Pattern = api.Acl_PREFIXED
	for i := range 1000 {
		rules = append(rules, allow("ann", api.Acl_READ, fmt.Sprint("topic", i)), allow(fmt.Sprint("u", i), api.Acl_READ, "mine"))
	}
	g := gateOf(&access.View{Version: 1, Users: []access.User{ann}, Rules: rules})
	v := &Session{gate: g}
	v.who.Store(&identity{principal: access.Principal{Name: "User:ann"}, user: ann})
	return v, map[string]*api.Request{"fetch": read("mine"), "produce": write("mine")}
}

// A node without a lease may not have heard that a permission is revoked, so only super users can use it.
func TestPermissionsEndWithTheLease(t *testing.T) {
	v, requests := knownVisitor(t)
	leased := true
	v.gate.HasLease = func() bool { return leased }
	for _, want := range []bool{true, false, true} {
		leased = want
		for what, q := range requests {
			if err := v.allow(q); (err == nil) != want || err != nil && !err.GetCode().Retriable() {
				t.Errorf("%s, with a lease %t: %v", what, leased, err)
			}
		}
	}
	leased = false
	v.who.Store(&identity{principal: access.Principal{Name: "User:ann"}, user: ann, super: true})
	if err := v.allow(api.NewRequest(&api.DescribeNodeRequest{})); err != nil {
		t.Errorf("a super user gets %v", err)
	}
}

func BenchmarkAllow(b *testing.B) {
	v, requests := knownVisitor(b)
	b.ReportAllocs()
	for b.Loop() {
		if v.allow(requests["produce"]) != nil {
			b.Fatal("denied")
		}
	}
}

// A node that has just started knows no users yet. It still keeps a link open if the client has
// shown a certificate. If it closed the link, the client would not know what happened to its
// requests.
func TestCertificatesWaitForTheNode(t *testing.T) {
	g := gateOf(nil)
	v := &Session{gate: g}
	v.who.Store(&identity{principal: access.Principal{Name: "User:CN=root"}, super: true})
	if err := v.allow(read("t")); err.GetCode() != api.Code_NOT_READY || v.refused != nil {
		t.Errorf("too early: %v, and for good %v", err, v.refused)
	}
	g.View = gateOf(&access.View{Version: 1}).View
	if err := v.allow(read("t")); err != nil {
		t.Errorf("once the node knows who may do what: %v", err)
	}
}

// FuzzSasl sends two arbitrary authentication messages to a node, as a client. The login must not
// succeed, and nothing may panic.
func FuzzSasl(f *testing.F) {
	g := gateOf(&access.View{Version: 1, Users: []access.User{ann}, Decoy: decoySecret})
	f.Add([]byte("\x00ann\x00guess"), []byte(""))
	f.Add([]byte("n,,n=ann,r=nonce"), []byte("c=biws,r=nonce,p=AAAA"))
	f.Add([]byte("n,a=root,n=ann,r=nonce"), []byte(""))
	f.Add([]byte("p=tls-unique,,n=a=2Cb,r=\xff"), []byte("\x00"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		v := &Session{gate: g, client: Client{Secure: true}}
		if _, err := v.Authenticate(string(mechanisms[len(second)%len(mechanisms)]), first); err == nil {
			v.Authenticate("", second)
		}
		if v.who.Load() != nil || v.refused != nil && v.refused.Message == "" {
			t.Fatalf("%q and %q let %v in: %v", first, second, v.who.Load(), v.refused)
		}
		if _, err := proto.Marshal(v.refused); err != nil {
			t.Fatal(err)
		}
	})
}
