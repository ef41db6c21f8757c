package core_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// instant is a network that answers produces and fetches without reading records. So a benchmark
// measures only the core, and one copy of what is fetched.
type instant struct {
	node     *backend
	client   *core.Client
	requests []*api.Request
	// fetched is the one batch in the answer to every fetch, at whichever offset.
	fetched []byte
	// The network calls produced just before it answers a produce request.
	produced func(*api.ProduceRequest)
}

func newInstant(t tester) *instant {
	n := &instant{node: newBackend(t, 1), produced: func(*api.ProduceRequest) {}}
	n.node.createTopic("t", 1)
	n.client = core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, &wire{}, n, prng.New(1))
	return n
}

func (n *instant) Send(_ env.Endpoint, m *api.Message) {
	n.requests = append(n.requests, m.GetRequest())
}

// settle answers requests until the client sends no more.
func (n *instant) settle() {
	for n.client.Flush(); len(n.requests) > 0; n.client.Flush() {
		q := n.requests[0]
		n.requests = slices.Delete(n.requests, 0, 1)
		r := n.answer(q)
		r.Id = q.Id
		n.client.Receive("n1:1", responseMessage(r))
	}
}

func (n *instant) answer(q *api.Request) *api.Response {
	switch {
	case isProduce(q):
		n.produced(q.GetProduce())
		return api.NewResponse(&api.ProduceResponse{})
	case q.GetFetch() != nil:
		fetched := slices.Clone(n.fetched)
		batch.SetBaseOffset(fetched, api.Offset(q.GetFetch().Offset))
		return api.NewResponse(&api.FetchResponse{Batches: fetched})
	}
	return n.node.ask(q)
}

// BenchmarkProduce measures the cost per record of producing 1 KiB records, in bursts of several
// sizes.
func BenchmarkProduce(b *testing.B) {
	records := []batch.Record{{Value: make([]byte, 1024)}}
	for _, burst := range []int{1, 16, 4096} {
		b.Run(fmt.Sprint("burst-", burst), func(b *testing.B) {
			n := newInstant(b)
			done := func(r core.Result) {
				if r.Err != nil {
					b.Fatal(r.Err)
				}
			}
			b.ReportAllocs()
			for i := 1; b.Loop(); i++ {
				n.client.Produce("t", 0, records, core.ProduceOptions{}, done)
				if i%burst == 0 {
					n.settle()
				}
			}
		})
	}
}

// BenchmarkFetch measures one fetch of 1,000 records of 1 KiB.
func BenchmarkFetch(b *testing.B) {
	n := newInstant(b)
	n.fetched, _ = batch.Encode(slices.Repeat([]batch.Record{{Value: make([]byte, 1024)}}, 1000), batch.NoProducer, batch.Plain{})
	b.ReportAllocs()
	for b.Loop() {
		var result core.Result
		n.client.Fetch("t", 0, 0, core.FetchOptions{}, func(r core.Result) { result = r })
		if n.settle(); len(result.Records) != 1000 {
			b.Fatal(len(result.Records), result.Err)
		}
	}
}

// BenchmarkRead measures the cost per record of polls, for records of several sizes.
func BenchmarkRead(b *testing.B) {
	for _, size := range []int{10, 100, 1024} {
		b.Run(fmt.Sprint("bytes-", size), func(b *testing.B) {
			n := newInstant(b)
			n.fetched, _ = batch.Encode(slices.Repeat([]batch.Record{{Value: make([]byte, size)}}, 900_000/(size+10)), batch.NoProducer, batch.Plain{})
			r := n.client.Read(core.ReadRequest{Topic: "t"})
			b.ReportAllocs()
			for read := 0; read < b.N; {
				r.Poll(0, env.Second, func(result core.ReadResult) { read += len(result.Records) })
				n.settle()
			}
		})
	}
}
