package rpc

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

func sliceOf(b []byte) mem.Buffer { return mem.SliceBuffer(b) }

func batchFrom(node uint64) *api.Message {
	return &api.Message{Body: &api.Message_Peer{Peer: &api.PeerBatch{From: node}}}
}

func (s served) exchange() grpc.BidiStreamingClient[Frames, Sasl] {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	s.t.Cleanup(cancel)
	stream, err := NewPeerClient(s.conn()).Exchange(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	return stream
}

func TestDamagedFrameEndsTheLink(t *testing.T) {
	s := serve(t)
	good, bad := api.EncodeFrame(batchFrom(1)), api.EncodeFrame(batchFrom(2))
	bad[len(bad)-1] ^= 1
	stream := s.exchange()
	stream.Send(&Frames{From: "host:1", Frames: [][]byte{good, bad, good}})
	if _, err := stream.Recv(); status.Code(err) != codes.DataLoss {
		t.Fatalf("the link ended with %v", err)
	}
	s.await("the loss of the peer", func() bool { return s.hasLost("host:1") })
	if s.count() != 1 {
		t.Fatalf("%d messages came in, want the one before the damage", s.count())
	}
	s.checkRoundTrip()
}

func TestPeersSayWhoTheyAre(t *testing.T) {
	s := serve(t)
	frames := [][]byte{api.EncodeFrame(batchFrom(1))}
	for _, from := range []string{"", "host", "client/1", "client/1:2", "host:"} {
		stream := s.exchange()
		stream.Send(&Frames{From: from, Frames: frames})
		if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
			t.Errorf("from %q the link ended with %v", from, err)
		}
	}
	stream := s.exchange()
	stream.Send(&Frames{From: "host:1"})
	stream.Send(&Frames{From: "host:2", Frames: frames})
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument {
		t.Errorf("with two names the link ended with %v", err)
	}
	if s.count() != 0 {
		t.Fatalf("%d messages came in", s.count())
	}
}

// When a peer opens a new link, its old link is reported as lost immediately, and only once. A
// second report, when the old connection ends, would look as if the new link were lost.
func TestLaterLinksReplaceEarlierOnes(t *testing.T) {
	s := serve(t)
	losses := func() (n int) {
		s.notes.mu.Lock()
		defer s.notes.mu.Unlock()
		return len(s.lost)
	}
	frames := &Frames{From: "host:1", Frames: [][]byte{api.EncodeFrame(batchFrom(1))}}
	older, later := s.exchange(), s.exchange()
	older.Send(frames)
	s.await("a message", func() bool { return s.count() == 1 })
	later.Send(frames)
	s.await("a message of the later link", func() bool { return s.count() == 2 })
	if n := losses(); n != 1 {
		t.Errorf("by then %d links are lost", n)
	}
	if _, err := older.Recv(); status.Code(err) != codes.Aborted {
		t.Errorf("the link that was replaced ended with %v", err)
	}
	later.Send(frames)
	s.await("another message", func() bool { return s.count() == 3 })
	later.CloseSend()
	if _, err := later.Recv(); err == nil {
		t.Error("the later link goes on")
	}
	if n := losses(); n != 2 {
		t.Errorf("after two links %d were lost", n)
	}
}

// wantPauses checks that, after a failed link, the node does not dial again for every message.
func (s served) wantPauses(to env.Endpoint) {
	s.t.Helper()
	var dialed atomic.Int64
	s.DialBy(func(ctx context.Context, to string) (net.Conn, error) {
		dialed.Add(1)
		return (&net.Dialer{}).DialContext(ctx, "tcp", to)
	})
	s.Send(to, batchFrom(1))
	s.await("the loss", func() bool { return s.hasLost(to) })
	s.peers.mu.Lock()
	last := s.peers.troubles[to]
	if last.pause < retryMin {
		s.t.Errorf("the next link has to wait for %v", last.pause)
	}
	last.until = time.Now().Add(time.Hour) // extend the pause, so that it outlasts the test
	s.peers.troubles[to] = last
	s.peers.mu.Unlock()
	before := dialed.Load()
	for range 100 {
		s.Send(to, batchFrom(1))
	}
	if n := dialed.Load(); before == 0 || n != before {
		s.t.Errorf("dialed %d times, then %d times in the pause", before, n-before)
	}
}

func TestDialsPause(t *testing.T) {
	l := listen(t, "127.0.0.1:0")
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	serve(t).wantPauses(env.Endpoint(l.Addr().String()))
}

// A node is in its backoff after failing to reach a peer. When that peer connects to the node, the
// backoff ends, and the node's next message reaches the peer.
func TestCallingPeerIsReached(t *testing.T) {
	a := serve(t)
	l := listen(t, "127.0.0.1:0")
	address := l.Addr().String()
	l.Close()
	a.peers.mu.Lock()
	a.peers.troubles[env.Endpoint(address)] = dialState{pause: retryMax, until: time.Now().Add(time.Hour)}
	a.peers.mu.Unlock()
	a.Send(env.Endpoint(address), batchFrom(1))
	a.await("the loss", func() bool { return a.hasLost(env.Endpoint(address)) })

	inbox := &notes{}
	b := NewNetwork(env.Endpoint(address), inbox, Credentials{})
	go b.Serve(listen(t, address))
	t.Cleanup(b.Close)
	b.Send(a.address, batchFrom(2))
	a.await("the peer's call", func() bool { return a.count() == 1 })
	a.Send(env.Endpoint(address), batchFrom(3))
	a.await("the peer's receipt", func() bool { return inbox.count() == 1 })
}

func TestSeveralWritesKeepTheOrder(t *testing.T) {
	const n = 3000
	a, b := serve(t), serve(t)
	for i := range n {
		a.Send(b.address, batchFrom(uint64(i)))
	}
	b.await("all messages", func() bool { return b.count() == n })
	for i, m := range b.received {
		if m.GetPeer().From != uint64(i) || b.from[i] != a.address {
			t.Fatalf("message %d is %v from %s", i, m, b.from[i])
		}
	}
}

func TestTooLargeAMessageBreaksTheLink(t *testing.T) {
	s := serve(t)
	inbox := &notes{}
	c := NewClientNetwork(inbox, Credentials{})
	defer c.Close()
	q := produce(1, api.Acks_ALL)
	c.Send(s.address, requestMessage(q))
	s.await("a request", func() bool { return s.count() == 1 })
	q.GetProduce().Batch = make([]byte, largestMessage+1)
	c.Send(s.address, requestMessage(q))
	s.await("the loss", func() bool { return inbox.hasLost(s.address) })
	q.GetProduce().Batch = make([]byte, largestMessage-100)
	c.Send(s.address, requestMessage(q))
	s.await("another request", func() bool { return s.count() == 2 })
}

// A peer accepts each link and ends it immediately. The node must not dial it again for every
// message.
func TestDialsPauseWhereRefused(t *testing.T) {
	serve(t).wantPauses(serveGuarded(t, Guard{PeerSecret: "secret"}).address)
}

// Connecting takes 100 ms, but the first dial timeout is 20 ms. The timeout doubles with each
// attempt, so a link opens in the end.
func TestSlowLinksComeUp(t *testing.T) {
	s, inbox := serve(t), &notes{}
	for _, pauses := range []bool{true, false} {
		c := NewClientNetwork(inbox, Credentials{})
		c.nodes.patience, c.nodes.pauses = 20*time.Millisecond, pauses
		c.nodes.connect = func(ctx context.Context, to string) (net.Conn, error) {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
			}
			return (&net.Dialer{}).DialContext(ctx, "tcp", to)
		}
		before := s.count()
		s.await("a request over a slow link", func() bool {
			c.Send(s.address, requestMessage(produce(1, api.Acks_NONE)))
			time.Sleep(time.Millisecond)
			return s.count() > before
		})
		c.Close()
	}
}

func TestTroublesAreBounded(t *testing.T) {
	d := dialer{troubles: make(map[env.Endpoint]dialState)}
	for i := range 3 * maxDialed {
		d.remember(&link{to: env.Endpoint(net.JoinHostPort("host", string(rune(i))))})
	}
	if len(d.troubles) > maxDialed {
		t.Fatalf("%d troubles are kept", len(d.troubles))
	}
	d = dialer{troubles: make(map[env.Endpoint]dialState)}
	for _, want := range []time.Duration{50, 100, 200, 400, 800, 1000, 1000} {
		d.remember(&link{to: "host:1", lasted: retryMin})
		if got := d.troubles["host:1"].pause; got != want*time.Millisecond {
			t.Fatalf("the pause is %v, want %v ms", got, want)
		}
	}
	last := dialTimeout
	for _, want := range []time.Duration{2 * dialTimeout, 4 * dialTimeout, maxDialTimeout, maxDialTimeout} {
		d.remember(&link{to: "host:1", patience: last, late: true})
		if last = d.troubles["host:1"].patience; last != want {
			t.Fatalf("the patience is %v, want %v", last, want)
		}
	}
	d.remember(&link{to: "host:1", lasted: 2 * retryMax})
	if got := d.troubles["host:1"]; got.pause != retryMin || got.patience != 0 {
		t.Fatalf("after a link that lasted: %v", got)
	}
}

// The count must grow before a message is complete, because only then it tells a slow link from a silent peer.
func TestBytesOfAnUnfinishedMessageCount(t *testing.T) {
	const passing = 64 << 10
	from, to := serve(t), serve(t)
	from.DialBy(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return &clogged{Conn: conn, left: passing}, err
	})
	from.Send(to.address, batchFrom(1))
	to.await("the first batch", func() bool { return to.count() == 1 })

	large := batchFrom(1)
	large.GetPeer().Parts = []*api.EntryPart{{Data: make([]byte, 4*passing)}}
	from.Send(to.address, large)
	to.await("a part of the second", func() bool { return to.Received(from.address) > passing/2 })
	if to.count() != 1 || to.Received("other:1") != 0 {
		t.Errorf("%d messages have come, and %d bytes from another node", to.count(), to.Received("other:1"))
	}
}

// clogged is a connection that loses all bytes after the first ones.
type clogged struct {
	net.Conn
	left int
}

func (c *clogged) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b[:min(len(b), c.left)])
	c.left -= n
	return len(b), err
}
