package envtest

import (
	"bytes"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/crc"
)

// LendingHost is a Host whose processes have an env.Lender. Other hosts skip the tests of that.
type LendingHost interface {
	// Lender returns the lender that belongs to a network of the current process.
	Lender(env.Network) env.Lender
}

var lenderTests = []test{
	{"pieces arrive as one message", testSendPieces},
	{"given batches arrive, although their memory is used again", testGive},
}

func (b *bench) lender() env.Lender {
	h, ok := b.host.(LendingHost)
	if !ok {
		b.t.Skip("this world has no lender")
	}
	return h.Lender(b.network)
}

func testSendPieces(t *testing.T, w World) {
	b := newBench(t, w)
	lender, want := b.lender(), peerBatch(1)
	peer, p := b.peer()
	encoded := api.EncodeFrame(want)[crc32.Size:]
	pieces := slices.Collect(slices.Chunk(encoded, 3))
	b.repeat("the message", p.hears(1), func() { lender.SendPieces(peer.Address(), pieces, crc.Sum(encoded)) })
	if got := p.messages()[0]; got.from != b.host.Address() || !proto.Equal(got.message, want) {
		t.Fatalf("got %v from %s", got.message, got.from)
	}
}

func testGive(t *testing.T, w World) {
	b := newBench(t, w)
	lender, sizes := b.lender(), []int{100, 5000, 5000, 300_000, 300_000}
	client, p := b.client()
	batches := func(i int) []byte { return bytes.Repeat([]byte{byte(1 + i)}, sizes[i]) }
	for i := range sizes {
		q := api.NewRequest(&api.FetchRequest{})
		q.Id = uint64(1 + i)
		client.Do(func() { p.network.Send(b.host.Address(), &api.Message{Body: &api.Message_Request{Request: q}}) })
		b.await("the fetch", b.hears(1+i))
		from := b.messages()[i].from
		b.host.Do(func() {
			memory := append(lender.Allocate(sizes[i])[:0], batches(i)...)
			r := api.NewResponse(&api.FetchResponse{Batches: memory})
			r.Id = q.Id
			lender.Deliver(from, r, memory)
			clear(lender.Allocate(sizes[i]))
		})
	}
	b.await("the answers", p.hears(len(sizes)))
	for i, got := range p.messages() {
		if !bytes.Equal(got.message.GetResponse().GetFetch().GetBatches(), batches(i)) {
			t.Errorf("the batches of answer %d have changed", i)
		}
	}
}

func testRecycle(t *testing.T, w World) {
	b := newBench(t, w)
	recycler, ok := b.disk.(env.Recycler)
	if !ok {
		t.Skip("this disk recycles nothing")
	}
	const size = 100_000
	content := strings.Repeat("a", size) + strings.Repeat("b", size)
	b.callDisk(func(d env.Disk) { d.Create("f", 0); d.Append("f", []byte(content)) })
	kept, _ := b.load("f", 0, size)
	for position := range int64(4) {
		got, err := b.load("f", size+position, size)
		if string(got) != content[size+position:] || string(kept) != content[:size] {
			t.Fatalf("a load has other bytes after %d were recycled; error %v", position, err)
		}
		b.host.Do(func() { recycler.Recycle(got[:position]) })
	}
}
