package rpc

import (
	"bytes"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
)

type countingPool struct {
	mem.NopBufferPool
	puts *int
}

func (p countingPool) Put(*[]byte) { *p.puts++ }

func TestGivenBatchesAreNotCopied(t *testing.T) {
	memory, released := bytes.Repeat([]byte("batch"), 1<<16), 0
	r := api.NewResponse(&api.FetchResponse{Batches: memory[7:300_000], HighWatermark: 9, Aborted: []*api.AbortedTransaction{{ProducerId: 1}}})
	r.Id, r.ThrottleMs = 5, 6
	want, got := &Responses{Responses: []*api.Response{proto.CloneOf(r)}}, &Responses{}
	pieces := encodeAround(r, givenPool{countingPool{puts: &released}, memory})
	if err := (codec{}).Unmarshal(pieces, got); err != nil || !proto.Equal(got, want) {
		t.Errorf("another answer is decoded: %v", err)
	}
	if &pieces[1].ReadOnlyData()[0] != &memory[7] || released > 0 {
		t.Error("the batches are copied")
	}
	if pieces.Free(); released != 1 {
		t.Errorf("the memory is released %d times", released)
	}
}
