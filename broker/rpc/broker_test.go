package rpc

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestGarbageOnThePort(t *testing.T) {
	t.Parallel() // it waits for timeouts
	s := serve(t)
	noise := make([]byte, 100_000)
	rand.Read(noise)
	for _, garbage := range [][]byte{
		noise,
		[]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		append([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), noise...),
		[]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"),
	} {
		c, err := net.Dial("tcp", string(s.address))
		if err != nil {
			t.Fatal(err)
		}
		c.Write(garbage)
		c.SetReadDeadline(time.Now().Add(2 * handshakeTime))
		for buffer := make([]byte, 4096); err == nil; {
			_, err = c.Read(buffer)
		}
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			t.Errorf("the connection stays open after %.20q", garbage)
		}
		c.Close()
	}
	s.checkRoundTrip()
	if s.count() != 1 {
		t.Fatalf("the node received %d messages", s.count())
	}
}

// A malformed message ends its call or link, and nothing else.
func TestGarbageInAMessage(t *testing.T) {
	s := serve(t)
	stream := s.link()
	if err := stream.SendMsg(encoded{sliceOf([]byte("\xff\xff\xff\xff"))}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err == nil {
		t.Fatal("the link goes on")
	}
	s.checkRoundTrip()
}

func TestTooManyPending(t *testing.T) {
	const over = 10
	s := serve(t)
	stream := s.link()
	batch := &Requests{}
	for i := range session.MaxPending + over {
		batch.Requests = append(batch.Requests, produce(uint64(i), api.Acks_ALL))
	}
	stream.Send(batch)
	for i := 0; i < over; {
		answers, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range answers.Responses {
			if r.Error.GetCode() != api.Code_OVERLOADED || r.Id != uint64(session.MaxPending+i) {
				t.Fatalf("answer %d is %v", i, r)
			}
			i++
		}
	}
	if s.count() != session.MaxPending {
		t.Fatalf("the node received %d requests", s.count())
	}
	// Each answer makes room for another request.
	s.Send(s.sender(0), answer(0))
	stream.Send(&Requests{Requests: []*api.Request{produce(7777, api.Acks_ALL)}})
	s.await("the request", func() bool { return s.count() == session.MaxPending+1 })
}

func TestAcksNoneAreNotPending(t *testing.T) {
	s := serve(t)
	stream := s.link()
	batch := &Requests{}
	for i := range session.MaxPending + 1 {
		batch.Requests = append(batch.Requests, produce(uint64(i), api.Acks_NONE))
	}
	batch.Requests = append(batch.Requests, produce(7777, api.Acks_ALL))
	stream.Send(batch)
	s.await("all requests", func() bool { return s.count() == session.MaxPending+2 })
	s.Send(s.sender(0), answer(7777))
	if answers, err := stream.Recv(); err != nil || answers.Responses[0].Id != 7777 {
		t.Fatalf("the answer is %v, %v", answers, err)
	}
}

func TestCall(t *testing.T) {
	s := serve(t)
	client := NewBrokerClient(s.conn())
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if r, err := client.Call(ctx, produce(5, api.Acks_NONE)); err != nil || r.Id != 5 {
		t.Fatalf("acks none: %v, %v", r, err)
	}
	s.checkRoundTrip()

	short, cancelShort := context.WithCancel(ctx)
	failed := make(chan error, 1)
	go func() {
		_, err := client.Call(short, produce(6, api.Acks_ALL))
		failed <- err
	}()
	s.await("the request", func() bool { return s.count() == 3 })
	cancelShort()
	if err := <-failed; status.Code(err) != codes.Canceled {
		t.Fatalf("the call failed with %v", err)
	}
	s.await("the loss of the caller", func() bool { return s.hasLost(s.sender(2)) })
	s.Send(s.sender(2), answer(6))

	s.end()
	if _, err := client.Call(ctx, produce(7, api.Acks_ALL)); status.Code(err) != codes.Unavailable {
		t.Fatalf("of a node that has ended: %v", err)
	}
}

func TestCloseEndsCallsAndLinks(t *testing.T) {
	expectFastCall(t, drainTime, "Close", func() time.Duration { return closeAmongCalls(t) })
}

// closeAmongCalls measures how long it takes to close a node in use.
func closeAmongCalls(t *testing.T) time.Duration {
	s := serve(t)
	stream, client := s.link(), NewBrokerClient(s.conn())
	stream.Send(&Requests{Requests: []*api.Request{produce(1, api.Acks_ALL)}})
	s.await("a request", func() bool { return s.count() == 1 })
	failed := make(chan error, 1)
	go func() {
		_, err := client.Call(context.Background(), produce(2, api.Acks_ALL))
		failed <- err
	}()
	s.await("another request", func() bool { return s.count() == 2 })
	// Answers that the node has already given still reach the client when the node closes.
	large := answer(1)
	large.GetResponse().Body = &api.Response_Fetch{Fetch: &api.FetchResponse{Batches: make([]byte, 4<<20)}}
	s.Send(s.sender(0), large)
	silent, err := net.Dial("tcp", string(s.address))
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	began := time.Now()
	s.Close()
	took := time.Since(began)
	if took >= drainTime {
		return took // Close timed out and may have dropped answers, so skip the checks
	}
	if answers, err := stream.Recv(); err != nil || len(answers.Responses[0].GetFetch().Batches) != 4<<20 {
		t.Fatalf("the last answer was not sent: %v", err)
	}
	if _, err := stream.Recv(); err == nil {
		t.Fatal("the link goes on")
	}
	if err := <-failed; err == nil {
		t.Fatal("the call was answered")
	}
	return took
}

// A node that stops still delivers the answers that it has given, even if another request has just
// arrived.
func TestAnswersOutliveTheNode(t *testing.T) {
	for range 5 {
		if drainsInTime(t) {
			return
		}
	}
	t.Fatalf("the answers never arrived within %v", drainTime)
}

// drainsInTime stops a node that has answers to deliver. It returns false if answers were lost after
// drainTime, which a busy machine can cause.
func drainsInTime(t *testing.T) bool {
	s := serve(t)
	stream := s.link()
	const many = 8 // more answers than gRPC buffers, so some stay in the node's outbox
	for id := range uint64(many) {
		stream.Send(&Requests{Requests: []*api.Request{produce(id, api.Acks_ALL)}})
	}
	s.await("the requests", func() bool { return s.count() == many })
	for id := range uint64(many) {
		m := answer(id)
		m.GetResponse().Body = &api.Response_Fetch{Fetch: &api.FetchResponse{Batches: make([]byte, 3<<20)}}
		s.Send(s.sender(0), m)
	}
	s.end()
	stream.Send(&Requests{Requests: []*api.Request{produce(many, api.Acks_ALL)}})
	s.await("the end of what is heard", func() bool { return s.gate.Len() == 0 })
	began := time.Now()
	go s.Close()
	for got := 0; got < many; {
		answers, err := stream.Recv()
		if err != nil && time.Since(began) >= drainTime {
			return false
		}
		if err != nil {
			t.Fatalf("after %d of %d answers: %v", got, many, err)
		}
		got += len(answers.Responses)
	}
	if _, err := stream.Recv(); err == nil {
		t.Fatal("the link goes on")
	}
	return true
}

// If a node stops, the answer that it has already given to a unary gRPC call still arrives.
func TestAnswersOfCallsOutliveTheNode(t *testing.T) {
	for range 16 {
		inbox := &notes{}
		n := NewNetwork("host:1", inbox, Credentials{})
		inbox.each = func(from env.Endpoint, m *api.Message) {
			n.Send(from, answer(m.GetRequest().Id))
			n.endStreams()
		}
		r, err := (&brokerService{network: n}).Call(unconnected(t), produce(5, api.Acks_ALL))
		if err != nil || r.Id != 5 {
			t.Fatalf("a call that was answered: %v, %v", r, err)
		}
	}
}

// A client that takes no answers loses its link, so that the node does not run out of memory.
func TestStuckClient(t *testing.T) {
	s := serve(t)
	stream := s.link()
	stream.Send(&Requests{Requests: []*api.Request{produce(1, api.Acks_ALL)}})
	s.await("a request", func() bool { return s.count() == 1 })
	to := s.sender(0)
	m := answer(1)
	m.GetResponse().Body = &api.Response_CopySegment{CopySegment: &api.CopySegmentResponse{Data: make([]byte, 16<<20)}}
	for range (maxQueued+2*windowSize)/(16<<20) + 2 {
		s.Send(to, m)
	}
	s.await("the loss of the client", func() bool { return s.hasLost(to) })
	s.checkRoundTrip()
}

// The node answers 40 requests with 8 MiB of fetched records each, more than the link's outbox
// holds. The link stays open, and answers that do not fit become OVERLOADED errors.
func TestManyFetchesAtOnce(t *testing.T) {
	s := serve(t)
	stream := s.link()
	const many, size = 40, 8 << 20
	for id := range uint64(many) {
		stream.Send(&Requests{Requests: []*api.Request{produce(id+1, api.Acks_ALL)}})
	}
	s.await("the requests", func() bool { return s.count() == many })
	for id := range uint64(many) {
		m := answer(id + 1)
		m.GetResponse().Body = &api.Response_Fetch{Fetch: &api.FetchResponse{Batches: make([]byte, size)}}
		s.Send(s.sender(0), m)
	}
	time.Sleep(1500 * time.Millisecond) // a client may pause while nobody else needs its memory
	answered, refused := 0, 0
	for answered+refused < many {
		got, err := stream.Recv()
		if err != nil {
			t.Fatalf("after %d answers and %d refusals: %v", answered, refused, err)
		}
		for _, r := range got.Responses {
			switch {
			case len(r.GetFetch().GetBatches()) == size:
				answered++
			case r.GetError().GetCode() == api.Code_OVERLOADED:
				refused++
			default:
				t.Fatalf("answer %d: %v", r.Id, r.GetError())
			}
		}
	}
	if answered < maxQueued/4/size || refused == 0 {
		t.Errorf("%d answers, %d refusals", answered, refused)
	}
}

// While a client does not take its answers, the node reads no further requests from it.
func TestSlowClientIsPaused(t *testing.T) {
	s := serve(t)
	stream := s.link()
	send := func(id uint64) { stream.Send(&Requests{Requests: []*api.Request{produce(id, api.Acks_ALL)}}) }
	send(1)
	s.await("a request", func() bool { return s.count() == 1 })
	large := answer(1)
	// Fill the node's outbox with padded answers to produces. Those to fetches or listings would not do, because
	// the node replaces them by short errors.
	large.GetResponse().Body = &api.Response_Produce{Produce: &api.ProduceResponse{}}
	large.GetResponse().ClusterId = string(make([]byte, 16<<20))
	const many = 5 // gRPC buffers up to three answers; the others stay in the node's outbox
	for range many {
		s.Send(s.sender(0), large)
	}
	send(2) // may still arrive: the node was already blocked in Recv when its outbox filled
	send(3)
	time.Sleep(50 * time.Millisecond)
	if s.count() > 2 {
		t.Fatal("a request came in")
	}
	for range many {
		if _, err := stream.Recv(); err != nil {
			t.Fatal(err)
		}
	}
	s.await("the requests", func() bool { return s.count() == 3 })
}

// After a half-close by the client, the client still gets its answers.
func TestAnswersAfterAHalfClose(t *testing.T) {
	s := serve(t)
	link := s.link()
	if err := link.Send(&Requests{Requests: []*api.Request{produce(1, api.Acks_ALL)}}); err != nil {
		t.Fatal(err)
	}
	if err := link.CloseSend(); err != nil {
		t.Fatal(err)
	}
	s.await("the request", func() bool { return s.count() == 1 })
	time.Sleep(50 * time.Millisecond) // about as long as a node may take for a sync
	s.Send(s.sender(0), answer(1))
	got, err := link.Recv()
	if err != nil {
		t.Fatalf("no answer: %v (EOF means status OK: %t)", err, errors.Is(err, io.EOF))
	}
	if len(got.Responses) != 1 || got.Responses[0].Id != 1 {
		t.Fatalf("answer %v", got)
	}
	if _, err := link.Recv(); !errors.Is(err, io.EOF) {
		t.Fatalf("the end: %v", err)
	}
	s.await("the loss", func() bool { return s.hasLost(s.sender(0)) })
}

// A link ends if its client disappears after a half-close.
func TestEndsWithAClientThatIsGoneAfterItsHalfClose(t *testing.T) {
	s := serve(t)
	conn := s.conn()
	link, err := NewBrokerClient(conn).Link(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	link.Send(&Requests{Requests: []*api.Request{produce(1, api.Acks_ALL)}})
	link.CloseSend()
	s.await("the request", func() bool { return s.count() == 1 })
	conn.Close()
	s.await("the loss", func() bool { return s.hasLost(s.sender(0)) })
}
