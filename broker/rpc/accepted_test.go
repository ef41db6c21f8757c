package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// large returns a request that is larger than an unauthenticated connection may send
// (strangerBytes).
func large(id uint64) *api.Request {
	q := produce(id, api.Acks_ALL)
	q.GetProduce().Topic = &api.TopicRef{Name: "t"}
	q.GetProduce().Batch = make([]byte, 4<<20)
	return q
}

// An unauthenticated sender loses its connection when it sends more than strangerBytes. The test
// sends 4 MiB in a unary call, on a client's stream, and on a peer's stream.
func TestStrangersSendLittle(t *testing.T) {
	d := &doorkeeper{}
	d.view.Store(&access.View{Version: 1, Users: users(t, "root"), Decoy: decoySecret})
	s, open := serveGuarded(t, d.guard()), serveGuarded(t, Guard{PeerSecret: "secret"})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err := NewBrokerClient(s.conn()).Call(ctx, large(1))
	if status.Code(err) != codes.Unavailable {
		t.Errorf("a call: %v", err)
	}
	link := s.link()
	_ = link.Send(&Requests{Requests: []*api.Request{large(1)}}) // Recv returns the error
	if _, err := link.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("a link: %v", err)
	}
	exchange := open.exchange()
	_ = exchange.Send(&Frames{From: "host:1", Frames: [][]byte{make([]byte, 4<<20)}}) // Recv returns the error
	if _, err := exchange.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("a peer: %v", err)
	}
}

// The limit strangerBytes does not apply to an authenticated client or peer, nor to a client of a
// node that requires no authentication.
func TestOthersSendMuch(t *testing.T) {
	d := &doorkeeper{}
	d.view.Store(&access.View{Version: 1, Users: users(t, "root"), Decoy: decoySecret})
	g := d.guard()
	g.PeerSecret = "secret"
	s, open := serveGuarded(t, g).answerAll(), serveGuarded(t, Guard{PeerSecret: "secret"}).answerAll()
	s.asker(Password("root", "toor")).want("who was let in", large(1), api.Code_OK)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if r, err := NewBrokerClient(open.conn()).Call(ctx, large(1)); err != nil || r.GetError() != nil {
		t.Errorf("a call of whom nothing is asked: %v, %v", r, err)
	}
	before := s.count()
	open.Send(s.address, requestMessage(large(2)))
	s.await("what a peer sends", func() bool { return s.count() > before })
}

// A connection on which nobody authenticates is closed after a while. One authenticated link keeps
// it open.
func TestSilentConnectionsEnd(t *testing.T) {
	l := newListener(listen(t, "127.0.0.1:0"), newPlaces(2, func() {}))
	l.patience = 300 * time.Millisecond
	defer l.Close()
	dial := func() (ours, theirs net.Conn) {
		theirs, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { theirs.Close() })
		theirs.SetReadDeadline(time.Now().Add(time.Minute))
		if ours, err = l.Accept(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { ours.Close() })
		return ours, theirs
	}
	_, silent := dial()
	if _, err := silent.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("a silent connection: %v", err)
	}
	l.patience = time.Hour
	kept, other := dial()
	kept.RemoteAddr().(origin).connection.trusted.Store(true)
	kept.RemoteAddr().(origin).connection.late.Reset(0) // fire the authentication timeout now
	late := time.AfterFunc(50*time.Millisecond, func() { kept.Write([]byte("x")) })
	defer late.Stop()
	if _, err := other.Read(make([]byte, 1)); err != nil {
		t.Errorf("one that is trusted: %v", err)
	}
}

// With a limit of one unauthenticated peer stream, a second is refused, but clients are still
// served. A stream stops counting when it ends or authenticates.
func TestStrangePeersAreFew(t *testing.T) {
	s := serveGuarded(t, Guard{PeerSecret: "secret"})
	s.gate.Peers.Limit = 1
	first := s.exchange()
	s.await("a stranger", func() bool { return s.gate.Peers.Present.Load() == 1 })
	if _, err := s.exchange().Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a second stranger: %v", err)
	}
	s.checkRoundTrip()
	first.CloseSend()
	s.await("the stranger's end", func() bool { return s.gate.Peers.Present.Load() == 0 })
	peer := serveGuarded(t, Guard{PeerSecret: "secret"})
	peer.Send(s.address, batchFrom(1))
	s.await("a peer's message", func() bool { return s.count() == 2 })
	s.await("a place for the next", func() bool { return s.gate.Peers.Present.Load() == 0 })
}

// The node has 4 places, of which one is its reserve.
func TestConnectionsAreFew(t *testing.T) {
	l, extra, n := listen(t, "127.0.0.1:0"), listen(t, "127.0.0.1:0"), &notes{}
	s := served{NewNetwork(env.Endpoint(l.Addr().String()), n, Credentials{}), n, t}
	var full atomic.Int64
	s.LimitTo(4, func() { full.Add(1) })
	go s.Serve(l)
	t.Cleanup(s.Close)
	heard := func(send func() error) env.Endpoint {
		before := s.count()
		if err := send(); err != nil {
			t.Fatal(err)
		}
		s.await("a message", func() bool { return s.count() > before })
		return s.sender(before)
	}
	var leaked []io.Closer
	leak := func() error {
		conn := s.conn()
		link, err := NewBrokerClient(conn).Link(t.Context())
		if leaked = append(leaked, conn); err != nil {
			return err
		}
		return link.Send(&Requests{Requests: []*api.Request{produce(1, api.Acks_ALL)}})
	}
	oldest, _, third, fourth := heard(leak), heard(leak), heard(leak), heard(leak)
	exchange := s.exchange()
	asPeer := func() error {
		return exchange.Send(&Frames{From: "host:1", Frames: [][]byte{api.EncodeFrame(batchFrom(1))}})
	}
	heard(asPeer)
	s.checkRoundTrip()
	s.await("the displacement of the newest clients", func() bool { return s.hasLost(third) && s.hasLost(fourth) })
	if heard(asPeer); s.hasLost(oldest) {
		t.Error("an old client is displaced")
	}

	go s.ServeAs(1, extra)
	waits, err := net.Dial("tcp", extra.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer waits.Close()
	leaked[0].Close()
	waits.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	if _, err := waits.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("an extra listener takes the reserve: %v", err)
	}
	leaked[1].Close()
	waits.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := waits.Read(make([]byte, 1)); err != nil {
		t.Errorf("with a free place: %v", err)
	}
	if n := full.Load(); n != 1 {
		t.Errorf("it was said %d times that there are too many", n)
	}
}
