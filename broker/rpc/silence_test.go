package rpc

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

// forgetful is a proxy that can forget its connections. It still accepts data on a forgotten
// connection, but drops it.
type forgetful struct {
	// era is the number of times that the proxy has forgotten its connections.
	era atomic.Int64
	// frozen: the proxy holds back all data, as if the node were frozen.
	frozen atomic.Bool
}

func (f *forgetful) dial(ctx context.Context, to string) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", to)
	if err != nil {
		return nil, err
	}
	return &forgotten{conn, f, f.era.Load()}, nil
}

type forgotten struct {
	net.Conn
	by  *forgetful
	era int64
}

func (c *forgotten) isForgotten() bool { return c.by.era.Load() != c.era }

func (c *forgotten) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		for c.by.frozen.Load() {
			time.Sleep(time.Millisecond)
		}
		if err != nil || !c.isForgotten() {
			return n, err
		}
	}
}

func (c *forgotten) Write(b []byte) (int, error) {
	if c.isForgotten() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// A proxy starts to silently drop all data on a link's connection. The link must end long before
// gRPC's keepalive notices. The test tries a client's link, which expects answers, and a peer's
// link, which gets none.
func TestForgottenConnections(t *testing.T) {
	t.Parallel() // the test mostly waits for timeouts
	s := serve(t).answerAll()
	f := &forgetful{}
	a := s.asker(nil)
	a.nodes.connect = f.dial
	a.want("a request", read("t"), api.Code_OK)
	f.era.Add(1)
	a.want("a request on a forgotten connection", read("t"), api.Code_OK)
	if a.losses() != 1 || a.Trouble(s.address).Why != errSilent.Error() {
		t.Errorf("%d links were lost, the last because of %q", a.losses(), a.Trouble(s.address).Why)
	}

	b, peer := serve(t), serve(t)
	peer.DialBy(f.dial)
	peer.Send(b.address, batchFrom(1))
	b.await("a message", func() bool { return b.count() == 1 })
	f.era.Add(1)
	b.await("a message after the connection was forgotten", func() bool {
		peer.Send(b.address, batchFrom(2))
		time.Sleep(10 * time.Millisecond)
		return b.count() > 1
	})
	if why := peer.peers.trouble(b.address).Why; why != errSilent.Error() {
		t.Errorf("the link of the peer ended because of %q", why)
	}
}

// A node that is frozen for a while loses no link. The client probes it on the old connection and
// on a new one, and keeps the link because both probes are answered together when the node resumes.
func TestStandstill(t *testing.T) {
	t.Parallel() // the test mostly waits for timeouts
	s := serve(t).answerAll()
	f := &forgetful{}
	a := s.asker(nil)
	a.nodes.connect = f.dial
	a.want("a request", read("t"), api.Code_OK)
	f.frozen.Store(true)
	time.AfterFunc(quietTime+4*headStart, func() { f.frozen.Store(false) })
	a.want("a request while the node stands still", read("t"), api.Code_OK)
	if a.losses() != 0 {
		t.Errorf("%d links were lost", a.losses())
	}
}

// congested is a connection that sends nothing while its flag is set.
type congested struct {
	net.Conn
	full *atomic.Bool
}

func (c congested) Write(b []byte) (int, error) {
	for c.full.Load() {
		time.Sleep(time.Millisecond)
	}
	return c.Conn.Write(b)
}

// On a slow link, the probe waits behind bytes that were queued before the last answer came. A new connection
// has none in front of it, and is answered first.
func TestBacklogIsNoForgottenConnection(t *testing.T) {
	t.Parallel() // the test mostly waits for timeouts
	s := serve(t).answerAll()
	var full atomic.Bool
	a := s.asker(nil)
	a.nodes.connect = func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", to)
		if err != nil || full.Load() {
			return conn, err
		}
		return congested{conn, &full}, nil
	}
	a.want("a request", read("t"), api.Code_OK)

	full.Store(true)
	for range 8 {
		q := api.NewRequest(&api.ProduceRequest{Acks: api.Acks_NONE, Batch: make([]byte, maxWrite)})
		a.Send(s.address, &api.Message{Body: &api.Message_Request{Request: q}})
	}
	a.nodes.mu.Lock()
	a.nodes.links[s.address].silence.unheard.Store(0) // as an answer does
	a.nodes.mu.Unlock()
	time.AfterFunc(quietTime+4*headStart, func() { full.Store(false) })
	a.want("a request behind the backlog", read("t"), api.Code_OK)
	if a.losses() != 0 {
		t.Errorf("%d links were lost", a.losses())
	}
}

// silence.unheard counts the bytes sent since data last arrived. Receiving any byte resets it to 0,
// so that a working connection is not probed.
func TestNoSuspicion(t *testing.T) {
	s := &silence{timer: time.NewTimer(time.Hour)}
	s.noteSent(10)
	s.noteSent(20)
	if got := s.unheard.Load(); got != 30 {
		t.Errorf("%d bytes unheard", got)
	}
	ours, theirs := net.Pipe()
	go theirs.Write([]byte("x"))
	if _, err := (watchedConn{ours, s}).Read(make([]byte, 1)); err != nil || s.unheard.Load() != 0 {
		t.Errorf("after an answer %d bytes are unheard: %v", s.unheard.Load(), err)
	}
}
