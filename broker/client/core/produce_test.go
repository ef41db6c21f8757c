package core_test

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// Batch "1" gets a non-retriable error. Batches "2" to "5" get retriable ones, and the answer to
// "2" arrives last. The four must still be appended in their original order.
func TestOrphansKeepTheirOrder(t *testing.T) {
	s := newScene(t, core.Config{BatchBytes: 1})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if !isProduce(q) || s.world.now() > 61*env.Second {
			return nil, false
		}
		switch records, _ := batch.Records(q.GetProduce().Batch, batch.NewCodecs()); string(records[0].Value) {
		case "1":
			return errorResponse(api.Code_BATCH_TOO_LARGE), true
		case "2":
			// This batch fails, and is answered last.
			id := q.Id
			s.world.at(s.world.now()+100*env.Millisecond, func() {
				s.client.Receive(s.world.endpoints()[0], responseMessage(&api.Response{
					Id: id, Error: api.Errorf(api.Code_OVERLOADED, "scripted"),
				}))
			})
			return nil, true
		}
		return errorResponse(api.Code_OVERLOADED), true
	})
	for i := range 5 {
		s.send(core.Idempotent, fmt.Sprint(i+1), func(core.Result) {})
	}
	s.run(20 * env.Second)
	if s.log() != "0 2 3 4 5 " || s.client.Pending() != 0 {
		t.Error(s.log())
	}
}

// A batch is refused because the one before it is missing. The refusal arrives only after the
// missing batch was sent again and appended. The client must then retry the refused batch instead
// of failing it.
func TestRefusalFromBeforeIsNoGap(t *testing.T) {
	s := newScene(t, core.Config{BatchBytes: 1})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	began := s.world.now()
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if !isProduce(q) || s.world.now() > began+1500*env.Millisecond {
			return nil, false
		}
		if records, _ := batch.Records(q.GetProduce().Batch, batch.NewCodecs()); string(records[0].Value) == "2" {
			id := q.Id
			s.world.at(began+2500*env.Millisecond, func() {
				s.client.Receive(s.world.endpoints()[0], responseMessage(&api.Response{
					Id: id, Error: api.Errorf(api.Code_OUT_OF_ORDER_SEQUENCE, "scripted"),
				}))
			})
		}
		return nil, true
	})
	var results []core.Result
	done := func(r core.Result) { results = append(results, r) }
	s.send(core.Idempotent, "1", done)
	s.run(env.Second)
	s.send(core.Idempotent, "2", done)
	s.run(20 * env.Second)
	if len(results) != 2 || results[0].Err != nil || results[1].Err != nil || s.log() != "0 1 2 " {
		t.Error(s.log(), results)
	}
}

// A produce with a 30-minute timeout succeeds after 11 minutes, and its partitionWriter is removed
// as idle. That writer's timer must not fire at minute 30 and remove the partition's next writer,
// which would reorder the records.
func TestForgottenPartitionIsForgottenOnce(t *testing.T) {
	const minute = 60 * env.Second
	s := newScene(t, core.Config{})
	s.world.setAllUp(false)
	s.client.Produce("t", 0, []batch.Record{{Value: []byte("0")}}, core.ProduceOptions{Timeout: 30 * minute}, func(core.Result) {})
	s.run(11 * minute)
	s.world.setAllUp(true)
	s.run(19*minute - 500*env.Millisecond)
	// Drop the first attempt of record "1", so that it is still pending at minute 30, when the
	// first produce's timeout would expire.
	s.script(answerFirst(isProduce, nil))
	s.send(core.Idempotent, "1", func(core.Result) {})
	s.run(env.Second)
	s.send(core.Idempotent, "2", func(core.Result) {})
	s.run(10 * env.Second)
	if s.log() != "0 1 2 " {
		t.Error(s.log())
	}
}

func TestSequencesCountRecords(t *testing.T) {
	s := newScene(t, core.Config{})
	for i := range 10 {
		r := s.await(func(done func(core.Result)) {
			s.client.Produce("t", 0, make([]batch.Record, 3), core.ProduceOptions{}, done)
		})
		info, err := batch.Parse(s.requests[len(s.requests)-1].GetProduce().Batch)
		if err != nil || int(info.Sequence) != 3*i || int(r.Offset) != 3*i || info.BaseTimestamp == 0 {
			t.Fatalf("%+v, %v, %+v", info, err, r)
		}
	}
}

func TestPlainIsNotRepeatedInDoubt(t *testing.T) {
	s := newScene(t, core.Config{})
	s.script(answerFirst(isProduce, errorResponse(api.Code_LEADERSHIP_LOST)))
	s.expect(s.produce(core.Plain, "a"), api.Code_LEADERSHIP_LOST, false)
	s.script(answerFirst(isProduce, errorResponse(api.Code_OVERLOADED)))
	s.expect(s.produce(core.Plain, "b"), api.Code_OK, true)
	if s.log() != "b " {
		t.Error(s.log())
	}
}

func TestUnacknowledgedIsSentOnce(t *testing.T) {
	s := newScene(t, core.Config{})
	r := s.produce(core.Unacknowledged, "a")
	s.expect(r, api.Code_OK, false)
	if s.log() != "a " || r.Attempts != 1 {
		t.Error(s.log(), r.Attempts)
	}
}

// A node that answers slowly gets no more than one window without acknowledgements. A quick one gets most batches so.
func TestUnacknowledgedWaitsForASlowNode(t *testing.T) {
	const records, bytes, window = 200, 100_000, 6_000_000
	for _, delay := range []env.Time{env.Millisecond, 300 * env.Millisecond} {
		s := newScene(t, core.Config{})
		s.answerAfter(delay)
		for range records {
			s.send(core.Unacknowledged, string(make([]byte, bytes)), func(r core.Result) { s.expect(r, api.Code_OK, false) })
		}
		s.run(60 * env.Second)
		oneWay := 0
		for _, q := range s.requests {
			if q.GetProduce().GetAcks() == api.Acks_NONE {
				oneWay += len(q.GetProduce().GetBatch())
			}
		}
		stored := s.world.end("t", 0)
		if slow := delay > env.Millisecond; stored != records || slow && oneWay > window || !slow && oneWay < records*bytes*3/4 {
			t.Errorf("with answers after %v, %d records are stored, and %d bytes awaited no answer", delay, stored, oneWay)
		}
	}
}

// Under a quota the writer awaits answers. A lost one must not become the program's error.
func TestUnacknowledgedUnderAQuota(t *testing.T) {
	throttled := errorResponse(api.Code_OVERLOADED)
	throttled.ThrottleMs = 100
	for _, one := range []struct {
		answer *api.Response
		code   api.Code
		log    string
	}{
		{nil, api.Code_OK, ""},
		{errorResponse(api.Code_LEADERSHIP_LOST), api.Code_OK, ""},
		{throttled, api.Code_OK, "a "},
		{errorResponse(api.Code_CORRUPT_BATCH), api.Code_CORRUPT_BATCH, ""},
	} {
		s := newScene(t, core.Config{})
		s.world.must(&api.AlterQuotasRequest{Quotas: []*api.Quota{{DefaultClientId: true, ProducerByteRate: new(int64(1 << 20))}}})
		s.script(answerFirst(isProduce, one.answer))
		s.expect(s.produce(core.Unacknowledged, "a"), one.code, one.code != api.Code_OK)
		if s.log() != one.log {
			t.Errorf("after %v the log is %q; want %q", one.answer, s.log(), one.log)
		}
	}
}

func TestIdempotentIsAppendedOnce(t *testing.T) {
	for _, code := range []api.Code{api.Code_LEADERSHIP_LOST, api.Code_TIMED_OUT, api.Code_OVERLOADED, api.Code_STORAGE_FULL} {
		s := newScene(t, core.Config{})
		s.script(answerFirst(isProduce, errorResponse(code)))
		s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
		if s.log() != "a " {
			t.Error(code, s.log())
		}
	}
}

// The second attempt fails definitely, but the first may still succeed. So the result is not
// definite.
func TestDefiniteErrorAfterDoubt(t *testing.T) {
	s := newScene(t, core.Config{})
	answers := []*api.Response{errorResponse(api.Code_LEADERSHIP_LOST), errorResponse(api.Code_CORRUPT_BATCH)}
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if !isProduce(q) || len(answers) == 0 {
			return nil, false
		}
		r := answers[0]
		answers = answers[1:]
		return r, true
	})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_LEADERSHIP_LOST, false)
	s.expect(s.produce(core.Idempotent, "b"), api.Code_OK, true)
	if s.marks["client replaces its producer epoch"] != 1 {
		t.Errorf("marks: %v", s.marks)
	}
	info, err := batch.Parse(s.requests[len(s.requests)-1].GetProduce().Batch)
	if err != nil || info.Epoch != 1 || info.Sequence != 0 {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestUnknownProducer(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
	s.script(answerFirst(isProduce, errorResponse(api.Code_UNKNOWN_PRODUCER)))
	s.expect(s.produce(core.Idempotent, "b"), api.Code_OK, true)
	info, err := batch.Parse(s.requests[len(s.requests)-1].GetProduce().Batch)
	if err != nil || info.Producer != 2 || info.Sequence != 0 || s.log() != "a b " {
		t.Errorf("%+v, %v, %s", info, err, s.log())
	}
}

func TestFencedAndDuplicate(t *testing.T) {
	s := newScene(t, core.Config{})
	s.script(answerFirst(isProduce, errorResponse(api.Code_PRODUCER_FENCED)))
	s.expect(s.produce(core.Idempotent, "a"), api.Code_PRODUCER_FENCED, true)
	s.script(answerFirst(isProduce, errorResponse(api.Code_DUPLICATE_SEQUENCE)))
	s.expect(s.produce(core.Idempotent, "b"), api.Code_DUPLICATE_SEQUENCE, false)
}

// The first of ten batches gets a non-retriable error. The other nine must still be appended, in
// order.
func TestOneRefusedOfMany(t *testing.T) {
	s := newScene(t, core.Config{BatchBytes: 1})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.script(answerFirst(isProduce, errorResponse(api.Code_BATCH_TOO_LARGE)))
	results := make([]core.Result, 10)
	for i := range results {
		s.send(core.Idempotent, fmt.Sprint(i+1), func(r core.Result) { results[i] = r })
	}
	s.run(10 * env.Second)
	s.expect(results[0], api.Code_BATCH_TOO_LARGE, true)
	for i, r := range results[1:] {
		s.expect(r, api.Code_OK, true)
		if int(r.Offset) != i+1 {
			t.Errorf("offset %d of %d", r.Offset, i+2)
		}
	}
	if s.log() != "0 2 3 4 5 6 7 8 9 10 " {
		t.Error(s.log())
	}
}

func TestAtMostFiveInFlight(t *testing.T) {
	s := newScene(t, core.Config{BatchBytes: 1})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) { return nil, isProduce(q) })
	s.requests = nil
	for i := range 10 {
		s.send(core.Idempotent, fmt.Sprint(i), func(core.Result) {})
	}
	s.run(env.Second)
	if len(s.requests) != 5 {
		t.Errorf("%d requests", len(s.requests))
	}
}

// The response to the oldest batch is lost. The broker detects duplicates only among a producer's
// last few batches. So until the retry is answered, the client must not send so many batches that
// the oldest leaves that window, even if the later ones were answered.
func TestOldestStaysKnown(t *testing.T) {
	s := newScene(t, core.Config{BatchBytes: 1})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	lost := false
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if lost || !isProduce(q) {
			return nil, false
		}
		lost = true
		s.world.act(id, q)
		return nil, true
	})
	s.requests = nil
	for i := range 10 {
		s.send(core.Idempotent, fmt.Sprint(i+1), func(r core.Result) { s.expect(r, api.Code_OK, true) })
	}
	s.run(env.Second)
	if len(s.requests) != 5 {
		t.Errorf("%d requests", len(s.requests))
	}
	s.run(10 * env.Second)
	if s.log() != "0 1 2 3 4 5 6 7 8 9 10 " || s.client.Pending() != 0 {
		t.Error(s.log())
	}
}

func TestCallersShareABatch(t *testing.T) {
	s := newScene(t, core.Config{Linger: 5 * env.Millisecond})
	s.expect(s.produce(core.Idempotent, "0"), api.Code_OK, true)
	s.requests = nil
	for i := range 10 {
		s.send(core.Idempotent, fmt.Sprint(i), func(r core.Result) {
			if int(r.Offset) != i+1 {
				t.Errorf("record %d at offset %d", i, r.Offset)
			}
		})
		s.run(100 * env.Microsecond)
	}
	s.run(env.Second)
	if len(s.requests) != 1 || s.client.Pending() != 0 {
		t.Errorf("%d requests, %d pending", len(s.requests), s.client.Pending())
	}
}

// A topic is deleted and created again. Records that were definitely not appended go to the new
// topic.
func TestTopicMadeAgain(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
	s.world.deleteTopic("t")
	s.world.createTopic("t", 3)
	r := s.produce(core.Idempotent, "b")
	s.expect(r, api.Code_OK, true)
	if r.Topic != s.world.topicID("t") || r.Offset != 0 || s.log() != "b " {
		t.Errorf("%+v %s", r, s.log())
	}
}

// After 20 idle minutes the client has dropped the partition's writer, so the next produce uses a
// new producer id.
func TestIdleWriter(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
	s.run(20 * 60 * env.Second)
	s.expect(s.produce(core.Idempotent, "b"), api.Code_OK, true)
	info, err := batch.Parse(s.requests[len(s.requests)-1].GetProduce().Batch)
	if err != nil || info.Producer != 2 || s.log() != "a b " {
		t.Errorf("%+v, %v, %s", info, err, s.log())
	}
}

// The link breaks after the node has appended a record, but before the client has the answer. The
// client notices this immediately and tries again, and the record is appended only once.
func TestLost(t *testing.T) {
	s := newScene(t, core.Config{})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if isProduce(q) && len(s.requests) == 1 {
			s.world.act(id, q)
			s.world.cut(id)
			return nil, true
		}
		return nil, false
	})
	s.requests = nil
	start := s.world.now()
	var ended env.Time
	s.send(core.Idempotent, "b", func(r core.Result) { ended = s.world.now(); s.expect(r, api.Code_OK, true) })
	s.run(10 * env.Second)
	if ended == 0 || ended-start > 500*env.Millisecond || s.log() != "a b " {
		t.Errorf("took %d ms: %s", (ended-start)/env.Millisecond, s.log())
	}
}
