package rpc

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/protobuf/proto"
)

// FuzzLink sends arbitrary bytes to a node on a client's link. The node must not panic. Each
// request that it finds in the bytes must reach the inbox.
func FuzzLink(f *testing.F) {
	f.Add(mustEncode(proto.Marshal(&Requests{Requests: []*api.Request{produce(1, api.Acks_ALL), produce(2, api.Acks_NONE)}})))
	f.Add([]byte{0x0a, 0x00})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		inbox := &notes{}
		c, _ := (&Network{gate: session.NewGate(inbox)}).acceptLink(unconnected(t))
		batch := &Requests{}
		if proto.Unmarshal(b, batch) != nil {
			return
		}
		want := 0
		for _, q := range batch.Requests {
			c.take(q)
			if session.WantsAnswer(q) {
				want++
			}
		}
		if len(inbox.received) != len(batch.Requests) || int(c.owed.Load()) != want {
			t.Fatalf("%d of %d requests came in, %d are pending", len(inbox.received), len(batch.Requests), c.owed.Load())
		}
	})
}

// FuzzExchange sends arbitrary bytes to a node on a peer's link. After the first damaged frame,
// nothing more may reach the inbox.
func FuzzExchange(f *testing.F) {
	f.Add(mustEncode(proto.Marshal(&Frames{From: "host:1", Frames: [][]byte{api.EncodeFrame(batchFrom(1))}})))
	f.Add(mustEncode(proto.Marshal(&Frames{From: "host:1", Frames: [][]byte{[]byte("no frame")}})))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		batch := &Frames{}
		if proto.Unmarshal(b, batch) != nil {
			return
		}
		whole := 0
		for _, frame := range batch.Frames {
			if _, err := api.DecodeFrame(frame); err != nil {
				break
			}
			whole++
		}
		got, err := arrive(mustEncode(proto.Marshal(&Frames{From: "host:1", Frames: batch.Frames})))
		if len(got) != whole || (err == nil) != (whole == len(batch.Frames)) {
			t.Fatalf("%d of %d whole frames came in, %v", len(got), whole, err)
		}
	})
}
