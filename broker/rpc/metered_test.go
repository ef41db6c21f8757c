package rpc

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/credit"
	"google.golang.org/grpc/peer"
)

// unconnected returns the context of an admitted stream without a socket.
func unconnected(t *testing.T) context.Context {
	s := meteredStream{credit.NewConn(nil, credit.Config{Budgets: budget.NewSet(0)}).Meter(false), make(chan *budget.Lease)}
	close(s.admitted)
	conn, _ := net.Pipe()
	from := &accepted{Conn: conn, entrance: &entrance{takesPlain: true}}
	return context.WithValue(peer.NewContext(t.Context(), &peer.Peer{Addr: from.RemoteAddr()}), meteredKey{}, s)
}

func serveWithin(t *testing.T, memoryBytes int) served {
	l, n := listen(t, "127.0.0.1:0"), &notes{}
	s := served{NewNetwork(env.Endpoint(l.Addr().String()), n, Credentials{}), n, t}
	s.BudgetBy(memoryBytes)
	go s.Serve(l)
	t.Cleanup(func() {
		s.Close()
		s.await("the return of all memory", func() bool { return s.budgets.HeldBytes() == 0 && s.budgets.ReadAhead.Free() == memoryBytes/2 })
	})
	return s
}

func TestProducesWaitUnread(t *testing.T) {
	const many, memoryBytes = 24, 64 << 10
	sized := func(bytes int) *api.Request { return api.NewRequest(&api.ProduceRequest{Batch: make([]byte, bytes)}) }
	for name, c := range map[string]struct {
		bytes, links, atOnce int
	}{
		"calls on one connection": {bytes: 1 << 20, atOnce: 2},
		"links":                   {bytes: 1 << 20, links: many, atOnce: 1},
		"small ones on one link":  {bytes: 20 << 10, links: 1, atOnce: 3},
	} {
		t.Run(name, func(t *testing.T) {
			s := serveWithin(t, memoryBytes)
			for range c.links {
				link := s.link()
				go func() {
					for range many / c.links {
						link.Send(&Requests{Requests: []*api.Request{sized(c.bytes)}})
					}
				}()
			}
			for i, client := 0, NewBrokerClient(s.conn()); c.links == 0 && i < many; i++ {
				go client.Call(t.Context(), sized(c.bytes))
			}
			s.await("a produce", func() bool { return s.count() > 0 })
			time.Sleep(50 * time.Millisecond)
			if r, err := NewBrokerClient(s.conn()).Call(t.Context(), produce(1, api.Acks_NONE)); err != nil || r.Error != nil {
				t.Fatalf("a quiet client: %v, %v", r, err)
			}
			for answered := range many + 1 {
				s.await("the next produce", func() bool { return s.count() > answered })
				if held := s.count() - 1 - answered; held > c.atOnce {
					t.Fatalf("the node has %d unanswered produces", held)
				}
				s.Send(s.sender(answered), answer(0))
			}
		})
	}
}

func TestUnreadAnswersGiveWay(t *testing.T) {
	t.Parallel() // it waits for a stall
	s, fetch := serveWithin(t, 1<<20), api.NewRequest(&api.FetchRequest{})
	s.each = func(from env.Endpoint, _ *api.Message) {
		s.Send(from, &api.Message{Body: &api.Message_Response{Response: api.NewResponse(&api.FetchResponse{Batches: make([]byte, 1<<20)})}})
	}
	conn, err := grpc.NewClient("passthrough:///"+string(s.address), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithStaticStreamWindowSize(64<<10))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stuck, err := NewBrokerClient(conn).Link(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stuck.Send(&Requests{Requests: []*api.Request{fetch}})
	s.await("an unsent answer", func() bool { return s.budgets.HeldBytes() > 0 })
	client := NewBrokerClient(s.conn())
	if r, err := client.Call(t.Context(), fetch); r.GetError().GetCode() != api.Code_OVERLOADED {
		t.Fatalf("a fetch beyond the budget: %v, %v", r.GetError(), err)
	}
	s.await("the eviction", func() bool { return s.hasLost(s.sender(0)) })
	s.await("records", func() bool {
		r, _ := client.Call(t.Context(), fetch)
		return len(r.GetFetch().GetBatches()) > 0
	})
}

func TestUnreadListingsGiveWay(t *testing.T) {
	t.Parallel() // it waits for a stall
	const bytes = 1 << 20
	s, list := serveWithin(t, bytes), api.NewRequest(&api.ListGroupsRequest{})
	s.each = func(from env.Endpoint, m *api.Message) {
		r := api.NewResponse(&api.ListGroupsResponse{Groups: []*api.GroupSummary{{Group: string(make([]byte, bytes))}}})
		switch q := m.GetRequest(); {
		case q.GetFetch() != nil:
			r = api.NewResponse(&api.FetchResponse{Batches: make([]byte, bytes/8)})
		case q.GetClassicSync() != nil:
			r = api.NewResponse(&api.ClassicSyncResponse{Assignment: make([]byte, bytes)})
		}
		s.Send(from, &api.Message{Body: &api.Message_Response{Response: r}})
	}
	conn, err := grpc.NewClient("passthrough:///"+string(s.address), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithStaticStreamWindowSize(64<<10))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stuck, err := NewBrokerClient(conn).Link(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stuck.Send(&Requests{Requests: slices.Repeat([]*api.Request{list}, 20)})
	s.await("the requests", func() bool { return s.count() == 20 })
	s.await("an unsent answer", func() bool { return s.budgets.HeldBytes() > 0 })
	if held := s.budgets.HeldBytes(); held > 2*bytes {
		t.Fatalf("%d bytes are held for a client that does not read", held)
	}
	client := NewBrokerClient(s.conn())
	for _, q := range []api.RequestBody{&api.FetchRequest{}, &api.ClassicSyncRequest{}} {
		if r, err := client.Call(t.Context(), api.NewRequest(q)); err != nil || r.Error != nil {
			t.Fatalf("%T behind listings: %v, %v", q, r.GetError(), err)
		}
	}
	s.await("a listing", func() bool {
		r, err := client.Call(t.Context(), list)
		if e := r.GetError(); err != nil || e != nil && e.Code != api.Code_OVERLOADED {
			t.Fatalf("a listing beyond the budget: %v, %v", e, err)
		}
		return r.GetListGroups() != nil
	})
	s.await("the eviction", func() bool { return s.hasLost(s.sender(0)) })
}
