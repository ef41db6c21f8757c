package rpc

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/inplace"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

func chop(b []byte, size int) inplace.Pieces { return slices.Collect(slices.Chunk(b, size)) }

// lent returns what a link writes for a lent message.
func lent(m inplace.Pieces) []byte {
	o := newOutbox()
	o.putUnsealed(lendFrames("host:1", m))
	write, _ := o.next()
	return mem.BufferSlice(write).Materialize()
}

func TestLentFramesAreThoseOfSend(t *testing.T) {
	for _, size := range edgeSizes {
		m := peerMessage(size)
		if !bytes.Equal(lent(chop(mustEncode(proto.Marshal(m)), 3000)), encodeFrames("host:1", m).ReadOnlyData()) {
			t.Errorf("the encodings of %d bytes differ", size)
		}
	}
}

func TestFramesArriveInAnyPieces(t *testing.T) {
	var want []*api.Message
	var write []byte
	for _, size := range []int{10, 5000, 0, 40_000, 10} {
		want = append(want, peerMessage(size))
		write = append(write, encodeFrames("host:1", peerMessage(size)).ReadOnlyData()...)
	}
	for _, size := range []int{1, 7, 2 << 10, 16 << 10} {
		inbox := &notes{}
		err := (&peerService{network: &Network{inbox: inbox}}).deliverNext("host:1", func(v any) error {
			var data mem.BufferSlice
			for _, b := range chop(write, size) {
				data = append(data, mem.Copy(b, buffers))
			}
			defer data.Free()
			return codec{}.Unmarshal(data, v)
		})
		if err != nil || !slices.EqualFunc(inbox.received, want, func(a, b *api.Message) bool { return proto.Equal(a, b) }) {
			t.Errorf("pieces of %d bytes give other messages; error %v", size, err)
		}
	}
}

// A frame in pieces is decoded or refused like the whole one, with the right CRC and with any other.
func FuzzFrameInPieces(f *testing.F) {
	torn := peerMessage(3)
	torn.GetPeer().Heartbeats = []uint64{1, 2}
	for size := range uint8(12) {
		whole := mustEncode(proto.Marshal(peerMessage(200)))
		for _, body := range [][]byte{whole, whole[:size], append([]byte("crc?"), whole...), mustEncode(proto.Marshal(torn))} {
			f.Add(body, size)
		}
	}
	f.Fuzz(func(t *testing.T, body []byte, size uint8) {
		var sent Frames
		if err := proto.Unmarshal(lent(inplace.Pieces{body}), &sent); err != nil {
			t.Fatal(err)
		}
		for _, frame := range [][]byte{body, sent.Frames[0]} {
			want, refusal := api.DecodeFrame(frame)
			if got, err := decodeFrame(chop(frame, 1+int(size))); err != refusal || !proto.Equal(got, want) {
				t.Errorf("got %v, %v; want %v, %v", got, err, want, refusal)
			}
		}
	})
}
