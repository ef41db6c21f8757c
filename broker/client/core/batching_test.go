package core_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// answerAfter makes the nodes append batches at once, but answer late.
func (s *scene) answerAfter(delay env.Time) {
	s.delayAnswers(func(int) env.Time { return delay })
}

// delayAnswers is answerAfter with a delay that depends on the size of the batch.
func (s *scene) delayAnswers(delay func(bytes int) env.Time) {
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if !isProduce(q) {
			return nil, false
		}
		answer := responseMessage(s.world.answer(id, q))
		s.world.at(s.world.now()+delay(len(q.GetProduce().GetBatch())), func() {
			s.client.Receive(address(id), answer)
			s.client.Flush()
		})
		return nil, true
	})
}

// limitBatches gives the nodes two batch size limits. They advertise the first as max.message.bytes
// in metadata, but refuse batches by the second.
func (s *scene) limitBatches(named, enforced int) {
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if q.GetMetadata() == nil {
			return errorResponse(api.Code_BATCH_TOO_LARGE), len(q.GetProduce().GetBatch()) > enforced
		}
		r := s.world.answer(id, q)
		r.GetMetadata().Topics[0].Configs = []*api.TopicConfig{{Name: "max.message.bytes", Value: fmt.Sprint(named)}}
		return r, true
	})
}

// batchCounts returns the number of records in each batch that arrived since the last call.
func (s *scene) batchCounts() (counts []int) {
	for _, q := range s.requests {
		if info, err := batch.Parse(q.GetProduce().GetBatch()); err == nil {
			counts = append(counts, int(info.Count))
		}
	}
	s.requests = nil
	return counts
}

// stream produces count random values of the given size in one burst, and expects each produce to
// end with the given result code. Appended values must keep their order.
func (s *scene) stream(mode core.Mode, count, bytes int, want api.Code) {
	s.Helper()
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, bytes)
	first := s.world.end("t", 0)
	for i := range count {
		random.Read(value)
		s.send(mode, string(value), func(r core.Result) {
			if r.Err.GetCode() != want || r.Err == nil && int(r.Offset) != first+i {
				s.Fatalf("record %d: offset %d, %v", i, r.Offset, r.Err)
			}
		})
	}
	s.run(60 * env.Second)
}

func TestBatchesGrowWhileOthersAreInFlight(t *testing.T) {
	s := newScene(t, core.Config{})
	s.produce(core.Idempotent, "a")
	s.requests = nil
	s.answerAfter(env.Second)
	for range 11 {
		s.send(core.Idempotent, "a", func(core.Result) {})
		s.client.Flush()
	}
	s.run(5 * env.Millisecond)
	if got := s.batchCounts(); !slices.Equal(got, []int{1, 1, 2, 4}) {
		t.Errorf("at once: batches of %v", got)
	}
	s.run(10 * env.Millisecond)
	if got := s.batchCounts(); !slices.Equal(got, []int{3}) {
		t.Errorf("long before the first answer: batches of %v", got)
	}
}

func TestLimitFollowsTheSpeedOfAnswers(t *testing.T) {
	s := newScene(t, core.Config{})
	for _, step := range []struct {
		delay env.Time
		want  int
	}{{500 * env.Millisecond, 26}, {env.Millisecond, 99}, {1500 * env.Millisecond, 26}} {
		s.answerAfter(step.delay)
		s.stream(core.Idempotent, 800, 10_000, api.Code_OK)
		if got := s.batchCounts(); got[len(got)-2] != step.want {
			t.Errorf("answers after %d ms: batches of %v", step.delay/env.Millisecond, got)
		}
	}
}

func TestGrownBatchPassesALinkThatBecameSlow(t *testing.T) {
	s := newScene(t, core.Config{})
	s.stream(core.Idempotent, 800, 10_000, api.Code_OK)
	const bytesPerSecond = 200_000 // enough to send 256 KiB in one attempt, but not 1 MB
	s.delayAnswers(func(bytes int) env.Time { return env.Time(bytes) * env.Second / bytesPerSecond })
	s.stream(core.Idempotent, 99, 10_000, api.Code_OK)
}

func TestConfiguredLimitDoesNotGrow(t *testing.T) {
	s := newScene(t, core.Config{BatchBytes: 10_500})
	s.stream(core.Idempotent, 200, 1000, api.Code_OK)
	if got := s.batchCounts(); slices.Max(got) != 10 {
		t.Errorf("batches of %v", got)
	}
}

// Two records of random bytes fit into max.message.bytes together, but not after gzip has made them
// longer. The client must send them in separate batches, so that both succeed.
func TestCodecDoesNotPassTheTopicsLimit(t *testing.T) {
	s := newScene(t, core.Config{Codec: batch.NewGzip(), BatchBytes: 1 << 20})
	s.limitBatches(1_000_150, 1_000_150)
	s.stream(core.Idempotent, 2, 500_000, api.Code_OK)
}

func TestLoweredLimitFailsNoRecord(t *testing.T) {
	for _, mode := range []core.Mode{core.Idempotent, core.Plain} {
		s := newScene(t, core.Config{})
		s.produce(mode, "a")
		s.limitBatches(50_000, 50_000)
		s.stream(mode, 80, 10_000, api.Code_OK)
		// Now the nodes enforce a lower limit than they report, so the client must find it by
		// splitting. Only records that are too large by themselves fail.
		s.limitBatches(50_000, 15_000)
		s.stream(mode, 20, 10_000, api.Code_OK)
		s.limitBatches(50_000, 1000)
		s.stream(mode, 8, 10_000, api.Code_BATCH_TOO_LARGE)
	}
}
