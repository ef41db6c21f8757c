package core_test

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// After sequence 2^31-1 comes 0, also within a batch. The records' offsets are beyond 2^32.
func TestSequenceWraps(t *testing.T) {
	const base = 1 << 40
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
	s.client.SkipToSequence("t", 0, math.MaxInt32-2)
	var sequences []api.Sequence
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if info, err := batch.Parse(q.GetProduce().GetBatch()); err == nil {
			sequences = append(sequences, info.Sequence)
		}
		return api.NewResponse(&api.ProduceResponse{BaseOffset: base}), isProduce(q)
	})
	for range 3 {
		s.send(core.Idempotent, "first of the batch", func(core.Result) {})
		if r := s.produce(core.Idempotent, "second"); r.Err != nil || r.Offset != base+1 {
			t.Errorf("the record is at offset %d: %v", r.Offset, r.Err)
		}
	}
	if want := []api.Sequence{math.MaxInt32 - 2, math.MaxInt32, 1}; !slices.Equal(sequences, want) {
		t.Errorf("the batches have sequences %v, want %v", sequences, want)
	}
}

// A writer at the last epoch that has to start anew asks for a new producer id.
func TestLastEpochIsFollowedByANewID(t *testing.T) {
	s := newScene(t, core.Config{})
	var asked []int64
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if init := q.GetInitProducer(); init != nil {
			asked = append(asked, init.GetProducerId())
			return api.NewResponse(&api.InitProducerResponse{ProducerId: 1 << 40, Epoch: math.MaxInt16}), len(asked) == 1
		}
		return errorResponse(api.Code_BATCH_TOO_LARGE), isProduce(q) && len(asked) == 1
	})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_BATCH_TOO_LARGE, true)
	s.expect(s.produce(core.Idempotent, "b"), api.Code_OK, true)
	if !slices.Equal(asked, []int64{0, 0}) || s.log() != "b " {
		t.Errorf("the client named the ids %v, and the log has %q", asked, s.log())
	}
}

func TestFetchBeyond32Bits(t *testing.T) {
	const base = 1<<32 - 1
	data, err := batch.Encode(make([]batch.Record, 3), batch.NoProducer, batch.Plain{})
	if err != nil {
		t.Fatal(err)
	}
	batch.SetBaseOffset(data, base)
	s := newScene(t, core.Config{})
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		return api.NewResponse(&api.FetchResponse{Batches: data, HighWatermark: base + 3}), q.GetFetch().GetOffset() == base+1
	})
	r := s.await(func(done func(core.Result)) { s.client.Fetch("t", 0, base+1, core.FetchOptions{}, done) })
	if len(r.Records) != 2 || r.Records[0].Offset != base+1 || r.Records[1].Offset != base+2 {
		t.Errorf("the fetch gives %+v: %v", r.Records, r.Err)
	}
}
