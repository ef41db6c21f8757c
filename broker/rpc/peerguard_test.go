package rpc

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Nodes with the same peer secret accept each other.
func TestPeersShareASecret(t *testing.T) {
	a, b := serveGuarded(t, Guard{PeerSecret: "secret"}), serveGuarded(t, Guard{PeerSecret: "secret"})
	for i := range 3 {
		a.Send(b.address, batchFrom(uint64(i)))
	}
	b.await("three messages", func() bool { return b.count() == 3 })
	if b.sender(0) != a.address {
		t.Errorf("they came from %s", b.sender(0))
	}
	b.Send(a.address, batchFrom(9))
	a.await("an answer", func() bool { return a.count() == 1 })
}

func TestOneCommonSecretIsEnough(t *testing.T) {
	both := serveGuarded(t, Guard{PeerSecret: "new", SecondPeerSecret: "old"})
	for i, secret := range []string{"old", "new"} {
		one := serveGuarded(t, Guard{PeerSecret: secret})
		one.Send(both.address, batchFrom(1))
		both.Send(one.address, batchFrom(1))
		one.await("a message each way by the secret "+secret, func() bool { return one.count() == 1 && both.count() == i+1 })
	}
	other := serveGuarded(t, Guard{PeerSecret: "third", SecondPeerSecret: "fourth"})
	other.Send(both.address, batchFrom(1))
	if other.await("the loss of the link", func() bool { return other.hasLost(both.address) }); both.count() != 2 {
		t.Error("a node without either secret is heard")
	}
}

// A node ignores whatever a sender without the peer secret sends, and tells the sender nothing.
func TestStrangersAreNoPeers(t *testing.T) {
	s := serveGuarded(t, Guard{PeerSecret: "secret"})
	frames := &Frames{From: "host:1", Frames: [][]byte{api.EncodeFrame(batchFrom(1))}}
	greeting := func(name string) *Frames {
		client, _ := scramClient(name, "guess")
		first, _ := client.NewConversation().Step("")
		return &Frames{From: "host:1", Sasl: &Sasl{Mechanism: Mechanism, Data: []byte(first)}, Frames: frames.Frames}
	}
	for what, says := range map[string][]*Frames{
		"frames at once":               {frames},
		"a greeting, then frames":      {greeting(peerUser), frames},
		"a greeting, then nonsense":    {greeting(peerUser), {From: "host:1", Sasl: &Sasl{Data: []byte("nonsense")}, Frames: frames.Frames}},
		"two greetings":                {greeting(peerUser), greeting(peerUser)},
		"nonsense":                     {{From: "host:1", Sasl: &Sasl{Mechanism: Mechanism, Data: []byte("nonsense")}}},
		"another mechanism":            {{From: "host:1", Sasl: &Sasl{Mechanism: "PLAIN", Data: []byte("\x00node\x00secret")}}},
		"a long greeting":              {{From: "host:1", Sasl: &Sasl{Mechanism: Mechanism, Data: []byte(strings.Repeat("n,,n=", 1000))}}},
		"the greeting of another user": {greeting("root"), frames},
	} {
		stream := s.exchange()
		for _, m := range says {
			if err := stream.Send(m); err != nil {
				break // the link has already ended
			}
		}
		var err error
		for err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.Unauthenticated {
			t.Errorf("%s: the link ended with %v", what, err)
		}
	}
	other := serveGuarded(t, Guard{PeerSecret: "another secret"})
	open := serve(t)
	for _, n := range []served{other, open} {
		n.Send(s.address, batchFrom(1))
		n.await("the loss of the link", func() bool { return n.hasLost(s.address) })
		s.Send(n.address, batchFrom(1))
		s.await("the loss of the link", func() bool { return s.hasLost(n.address) })
		if n.count() != 0 {
			t.Errorf("%d messages came to a node that has not the secret", n.count())
		}
	}
	if s.count() != 0 {
		t.Errorf("%d messages of strangers came in", s.count())
	}
}

// Without a peer secret, a peer needs the certificate of a super user. The peer in this test has
// none, and is refused.
func TestNoPeersInPlainText(t *testing.T) {
	d := &doorkeeper{}
	d.view.Store(&access.View{})
	s := serveGuarded(t, d.guard())
	stream := s.exchange()
	stream.Send(&Frames{From: "host:1", Frames: [][]byte{api.EncodeFrame(batchFrom(1))}})
	if _, err := stream.Recv(); status.Code(err) != codes.Unauthenticated || s.count() != 0 {
		t.Errorf("the link ended with %v, and %d messages came in", err, s.count())
	}
}

// The client's side of SCRAM fails against a fake node that sends an unacceptable challenge, or
// cannot prove that it knows the user's credential.
func TestImpostors(t *testing.T) {
	says := map[string]func(*Sasl) *Sasl{
		"few iterations":  func(m *Sasl) *Sasl { return challengeOf(m, "i=1") },
		"many iterations": func(m *Sasl) *Sasl { return challengeOf(m, "i=2000000000") },
		"no number":       func(m *Sasl) *Sasl { return challengeOf(m, "i=x") },
		"a wrong proof": func(m *Sasl) *Sasl {
			if m.Mechanism == "" {
				return &Sasl{Data: []byte("v=" + strings.Repeat("A", 43) + "=")}
			}
			return challengeOf(m, "i=4096")
		},
		"yes at once":   func(*Sasl) *Sasl { return &Sasl{} },
		"a long answer": func(*Sasl) *Sasl { return &Sasl{Data: make([]byte, session.MaxSasl+1)} },
	}
	for what, answer := range says {
		var last *Sasl
		err := prove("ann", "nna", func(m *Sasl) error { last = m; return nil }, func() (*Sasl, error) { return answer(last), nil })
		if err == nil || errors.As(err, new(refusalError)) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// challengeOf builds a SCRAM server challenge in reply to the client's first message m. The second
// argument is the challenge's iteration count attribute, such as "i=4096".
func challengeOf(m *Sasl, iterations string) *Sasl {
	_, nonce, _ := strings.Cut(string(m.Data), "r=")
	return &Sasl{Data: []byte("r=" + nonce + "more,s=c2FsdHNhbHQ=," + iterations)}
}
