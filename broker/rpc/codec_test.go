package rpc

import (
	"bytes"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// spoilingPool overwrites each buffer that comes back. So in all tests of this package, a message
// that still points into such a buffer arrives damaged.
type spoilingPool struct{ mem.BufferPool }

func (p spoilingPool) Put(b *[]byte) {
	copy(*b, bytes.Repeat([]byte{0xdb}, len(*b)))
	p.BufferPool.Put(b)
}

func init() { buffers = spoilingPool{buffers} }

// edgeSizes include sizes around those of the smallest and the largest pooled buffer.
var edgeSizes = []int{0, 1, 1 << 10, 1<<10 + 1, 1 << 11, 5000, 1 << 20, 1<<23 + 1}

func peerMessage(size int) *api.Message {
	m := batchFrom(1)
	m.GetPeer().Raft = []*api.RaftMessage{{Group: 1, Message: bytes.Repeat([]byte("x"), size)}}
	return m
}

func TestFramesByHandAreThoseOfTheLibrary(t *testing.T) {
	for _, size := range edgeSizes {
		m := peerMessage(size)
		want := mustEncode(proto.Marshal(&Frames{From: "host:1", Frames: [][]byte{api.EncodeFrame(m)}}))
		if !bytes.Equal(encodeFrames("host:1", m).ReadOnlyData(), want) {
			t.Errorf("the encodings of %d bytes differ", size)
		}
	}
}

func TestMessagesOutliveTheirBuffers(t *testing.T) {
	for _, size := range edgeSizes {
		records := bytes.Repeat([]byte("x"), size)
		for _, want := range []proto.Message{
			&Requests{Requests: []*api.Request{api.NewRequest(&api.ProduceRequest{Batch: records})}},
			&Responses{Responses: []*api.Response{api.NewResponse(&api.FetchResponse{Batches: records})}},
		} {
			data, got := mem.BufferSlice{encode(want)}, want.ProtoReflect().New().Interface()
			err := codec{}.Unmarshal(data, got)
			if data.Free(); err != nil || !proto.Equal(got, want) {
				t.Errorf("%T of %d bytes has changed; error %v", want, size, err)
			}
		}
	}
}

func TestFramesOutliveTheirBuffers(t *testing.T) {
	for _, size := range edgeSizes {
		want := peerMessage(size)
		if got, err := arrive(encodeFrames("host:1", want).ReadOnlyData()); err != nil || len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("a frame of %d bytes has changed; error %v", size, err)
		}
	}
}
