package rpc

import (
	"bytes"
	"cmp"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

func chop(b []byte, size int) [][]byte { return slices.Collect(slices.Chunk(b, size)) }

// lent returns what a link writes for a lent message.
func lent(m [][]byte) []byte { return lendFrames("host:1", m, crc.Sum(m...)).Materialize() }

// arrive hands a node the pieces of a write, in pooled buffers. It returns the messages that reach the inbox.
func arrive(pieces ...[]byte) ([]*api.Message, error) {
	var data mem.BufferSlice
	for _, b := range pieces {
		data = append(data, mem.Copy(b, buffers))
	}
	r, inbox := &frameReader{}, &notes{}
	err := codec{}.Unmarshal(data, r)
	data.Free()
	err = cmp.Or(err, (&peerService{network: &Network{inbox: inbox}}).deliver("host:1", r))
	return inbox.received, err
}

// One CRC covers an entry from its leader's check to its follower.
func TestFlippedBitsDoNotArrive(t *testing.T) {
	data := bytes.Repeat([]byte("record"), 20)
	e := raftentry.New(1, 1, raftpb.EntryNormal, data).WithSum(crc.Sum(data))
	send := func() []byte {
		var loan peerbatch.Loan
		loan.Add(1, peerbatch.WithEntries(&raftpb.Message{}, []*raftpb.Entry{e}))
		pieces, sum := loan.End(&api.PeerBatch{From: 1, Session: 7})
		return lendFrames("host:1", pieces, sum).Materialize()
	}
	write := send()
	if got, err := arrive(write); len(got) != 1 || err != nil {
		t.Fatalf("got %v, %v", got, err)
	}
	flipEachBit := func(where string, b []byte, write func() []byte) {
		for bit := range 8 * len(b) {
			b[bit/8] ^= 1 << (bit % 8)
			if got, _ := arrive(write()); len(got) > 0 {
				t.Errorf("%v arrives with bit %d flipped %s", got, bit, where)
			}
			b[bit/8] ^= 1 << (bit % 8)
		}
	}
	flipEachBit("in the leader's buffer", data, send)
	flipEachBit("on the wire", write, func() []byte { return write })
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
		got, err := arrive(chop(write, size)...)
		if err != nil || !slices.EqualFunc(got, want, func(a, b *api.Message) bool { return proto.Equal(a, b) }) {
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
		if err := proto.Unmarshal(lent([][]byte{body}), &sent); err != nil {
			t.Fatal(err)
		}
		for _, frame := range [][]byte{body, sent.Frames[0]} {
			want, refusal := api.DecodeFrame(frame)
			got, err := arrive(chop(append(beginFrames(nil, "host:1", len(frame)), frame...), 1+int(size))...)
			if (err == nil) != (refusal == nil) || !proto.Equal(append(got, nil)[0], want) {
				t.Errorf("got %v, %v; want %v, %v", got, err, want, refusal)
			}
		}
	})
}
