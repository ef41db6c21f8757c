package inplace

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
)

func encode(t testing.TB, m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func appendOf(sizes ...int) *raftpb.Message {
	m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), Commit: new(uint64(7))}
	for i, size := range sizes {
		m.Entries = append(m.Entries, &raftpb.Entry{Index: new(uint64(i)), Data: bytes.Repeat([]byte("x"), size)})
	}
	return m
}

func TestOnlyLargeFieldsAreShared(t *testing.T) {
	want, got := appendOf(10, largeBytes, 10, 2*largeBytes), &raftpb.Message{}
	b := encode(t, want)
	if err := Unmarshal(b, got); err != nil || !proto.Equal(got, want) {
		t.Fatalf("another message was decoded; error %v", err)
	}
	clear(b)
	for _, e := range got.Entries {
		shared := e.Data[0] == 0
		if shared != (len(e.Data) >= largeBytes) || shared && cap(e.Data) != len(e.Data) {
			t.Errorf("%d bytes: shared is %v, with a capacity of %d", len(e.Data), shared, cap(e.Data))
		}
	}
}

// The decoder must accept the same inputs as proto.Unmarshal, and produce the same messages.
func FuzzUnmarshal(f *testing.F) {
	produce := encode(f, api.NewRequest(&api.ProduceRequest{Partition: 3, Batch: []byte("some records")}))
	fetch := encode(f, api.NewRequest(&api.FetchRequest{Offset: 9}))
	deep := appendOf(9)
	for range 2 * maxDepth {
		deep = &raftpb.Message{Responses: []*raftpb.Message{deep}}
	}
	for _, b := range [][]byte{
		produce, produce[:len(produce)-1], slices.Concat(produce, fetch), slices.Concat(fetch, produce, produce),
		encode(f, appendOf(0, 20, 1, 20)), encode(f, deep),
	} {
		f.Add(b, uint8(1))
		f.Add(b, uint8(10))
	}
	f.Fuzz(func(t *testing.T, b []byte, large uint8) {
		for _, want := range []proto.Message{&api.Request{}, &api.Message{}, &raftpb.Message{}} {
			got := proto.Clone(want)
			wantErr, err := proto.Unmarshal(b, want), decoder{large: int(large)}.merge(b, got)
			if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
				t.Fatalf("got %v, %v; the library has %v, %v", got, err, want, wantErr)
			}
		}
	})
}

func BenchmarkUnmarshal(b *testing.B) {
	data := encode(b, appendOf(256<<10, 256<<10))
	b.SetBytes(int64(len(data)))
	b.ReportAllocs()
	for b.Loop() {
		if err := Unmarshal(data, &raftpb.Message{}); err != nil {
			b.Fatal(err)
		}
	}
}
