package rpc

import (
	"context"
	"math"
	"sync"
	"time"

	"google.golang.org/grpc/mem"

	"github.com/reprise-mq/reprise/broker/api"
)

// gRPC reads a whole message before the node learns its size. So a client announces a large one, and
// sends it when the node has memory for it; see Requests.next_bytes.
const (
	// largeBytes is the size above which a request needs an allowance.
	largeBytes = 4 << 20
	// largeAnswerBytes is the same for fetched records. Only a single batch can exceed it.
	largeAnswerBytes = 8 << 20
	// announcementID is the id of the empty request whose answer lets the client go on.
	announcementID = math.MaxUint64
	// leaseTime limits how long one client can hold up the large messages of others.
	leaseTime = 10 * time.Second
	// defaultMemoryBytes holds until Network.BudgetBy is called.
	defaultMemoryBytes = 64 << 20
)

// BudgetBy derives the memory for large messages from the node's memory for records. Call it before Serve.
func (n *Network) BudgetBy(memoryBytes int) {
	n.largeRequests, n.largeAnswers = newAllowance(memoryBytes/2), newAllowance(memoryBytes)
}

// allowance is memory that the links of clients share. The last lease may overdraw it.
type allowance struct {
	// turn is held by the oldest caller of await, which freed wakes.
	turn, freed chan struct{}

	mu   sync.Mutex
	left int
}

func newAllowance(bytes int) *allowance {
	return &allowance{turn: make(chan struct{}, 1), freed: make(chan struct{}, 1), left: bytes}
}

func (a *allowance) hasRoom() bool { return a.add(0) > 0 }

func (a *allowance) add(bytes int) (left int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.left += bytes
	return a.left
}

// lease takes memory until release is called, or for leaseTime.
func (a *allowance) lease(bytes int) (release func()) {
	a.add(-bytes)
	end := sync.OnceFunc(func() {
		a.add(bytes)
		signal(a.freed)
	})
	late := time.AfterFunc(leaseTime, end)
	return func() {
		late.Stop()
		end()
	}
}

// await is lease after a wait for room. It takes nothing if ctx ends first.
func (a *allowance) await(ctx context.Context, bytes int) (release func()) {
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return func() {}
	}
	for !a.hasRoom() {
		select {
		case <-a.freed:
		case <-ctx.Done():
			return func() {}
		}
	}
	return a.lease(bytes)
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// SendMsg implements stream. It announces a large message, and waits for the node.
func (s clientStream) SendMsg(message any) error {
	if size := mem.BufferSlice(message.(encoded)).Len(); size > largeBytes {
		if err := s.Send(&Requests{NextBytes: uint32(size), Requests: []*api.Request{{Id: announcementID}}}); err != nil {
			return err
		}
		select {
		case <-s.admitted:
		case <-s.Context().Done():
			return s.Context().Err()
		}
	}
	return s.BidiStreamingClient.SendMsg(message)
}

// admission has the leases of a link's large requests.
type admission struct {
	mu sync.Mutex
	// announced is the lease of the next message, or nil. unanswered has the others, by request id.
	announced  func()
	unanswered map[uint64]func()
}

// admit is called with each message of a link, before its requests are taken. A lease passes to the
// message's last request. If that gets no answer, the link's reader ends it.
func (c *clientLink) admit(ctx context.Context, m *Requests) {
	a := &c.admission
	if a.announced != nil && len(m.Requests) > 0 {
		a.mu.Lock()
		a.unanswered[m.Requests[len(m.Requests)-1].GetId()], a.announced = a.announced, nil
		a.mu.Unlock()
	}
	if m.NextBytes > largeBytes && a.announced == nil && !c.session.IsAnonymous() {
		a.announced = c.network.largeRequests.await(ctx, int(min(m.NextBytes, largestMessage)))
	}
}

// end releases the lease of a request, if it has one.
func (a *admission) end(id uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if release := a.unanswered[id]; release != nil {
		delete(a.unanswered, id)
		release()
	}
}

// close releases all leases. Only the link's reader calls it.
func (a *admission) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, release := range a.unanswered {
		release()
	}
	if a.announced != nil {
		a.announced()
	}
}

// leasedPool ends a lease when gRPC has written the buffer of an answer.
type leasedPool struct {
	mem.BufferPool
	release func()
}

// Put implements mem.BufferPool.
func (p leasedPool) Put(b *[]byte) {
	p.BufferPool.Put(b)
	p.release()
}
