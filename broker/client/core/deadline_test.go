package core_test

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// All nodes are down. Each operation must fail at its deadline with a definite error, because its
// request was never sent.
func TestNobodyThere(t *testing.T) {
	s := newScene(t, core.Config{})
	s.world.setAllUp(false)
	ended := map[string]env.Time{}
	note := func(name string, definite bool) func(core.Result) {
		return func(r core.Result) {
			ended[name] = s.world.now()
			if r.Err == nil || r.Definite != definite {
				t.Errorf("%s: %v, definite %v", name, r.Err, r.Definite)
			}
		}
	}
	s.client.Produce("t", 0, []batch.Record{{}}, core.ProduceOptions{Timeout: 3 * env.Second}, note("produce", true))
	s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 3*env.Second, note("list", true))
	s.client.InitProducer(0, 0, 3*env.Second, note("init", true))
	s.run(10 * env.Second)
	for _, name := range []string{"produce", "list", "init"} {
		if at := ended[name]; at < 3*env.Second || at > 3*env.Second+20*env.Millisecond {
			t.Errorf("%s ended at %d ms", name, at/env.Millisecond)
		}
	}
}

// The first attempt of a read gets META_UNAVAILABLE, and the retry gets no answer before the
// deadline. The read must report META_UNAVAILABLE, which is more informative than a timeout.
func TestCauseOutlivesAShortAttempt(t *testing.T) {
	s := newScene(t, core.Config{})
	answer := errorResponse(api.Code_META_UNAVAILABLE)
	s.script(func(_ api.NodeID, q *api.Request) (r *api.Response, scripted bool) {
		if isMetadata(q) {
			r, answer = answer, nil
		}
		return r, isMetadata(q)
	})
	r := s.await(func(done func(core.Result)) {
		s.client.Metadata(&api.MetadataRequest{Linearizable: true}, env.Second, done)
	})
	s.expect(r, api.Code_META_UNAVAILABLE, true)
}

// Every metadata request fails until the operation's deadline. The operation's error must quote the
// last of these failures.
func TestTopicNotFoundInTime(t *testing.T) {
	s := newScene(t, core.Config{})
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		return errorResponse(api.Code_META_UNAVAILABLE), isMetadata(q)
	})
	r := s.await(func(done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, env.Second, done) })
	s.expect(r, api.Code_NOT_LEADER, true)
	if want := "the last that was asked: META_UNAVAILABLE: scripted"; !strings.Contains(r.Err.GetMessage(), want) {
		t.Errorf("%q; want %q", r.Err.GetMessage(), want)
	}
}

// If records could not be sent, the error says why.
func TestRecordsUnsent(t *testing.T) {
	for _, one := range []struct {
		mode core.Mode
		// hit selects the requests that fail.
		hit func(*api.Request) bool
		// answer is the nodes' reply to these requests; nil means no reply.
		answer *api.Response
		want   string
	}{
		{core.Idempotent, isMetadata, nil, "no node said who leads it, of 3 that are known"},
		{core.Idempotent, isMetadata, errorResponse(api.Code_META_UNAVAILABLE), "no node said who leads it; the last that was asked: META_UNAVAILABLE: scripted"},
		{core.Unacknowledged, isMetadata, errorResponse(api.Code_META_UNAVAILABLE), "no node said who leads it; the last that was asked: META_UNAVAILABLE: scripted"},
		{core.Idempotent, func(q *api.Request) bool { return q.GetInitProducer() != nil }, nil, "no node gave the client a producer id"},
	} {
		s := newScene(t, core.Config{})
		s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) { return one.answer, one.hit(q) })
		r := s.await(func(done func(core.Result)) {
			s.client.Produce("t", 0, []batch.Record{{}}, core.ProduceOptions{Mode: one.mode, Timeout: env.Second}, done)
		})
		s.expect(r, api.Code_NOT_LEADER, true)
		if !strings.Contains(r.Err.GetMessage(), one.want) {
			t.Errorf("%q; want %q", r.Err.GetMessage(), one.want)
		}
	}
	s := newScene(t, core.Config{Linger: 10 * env.Second})
	r := s.await(func(done func(core.Result)) {
		s.client.Produce("t", 0, []batch.Record{{}}, core.ProduceOptions{Timeout: env.Second}, done)
	})
	if s.expect(r, api.Code_NOT_LEADER, true); !strings.Contains(r.Err.GetMessage(), "lingered") {
		t.Errorf("%q", r.Err.GetMessage())
	}
}

func isMetadata(q *api.Request) bool { return q.GetMetadata() != nil }

// A timeout of math.MaxInt64 means "no limit", and must not overflow.
func TestEndlessTimeout(t *testing.T) {
	s := newScene(t, core.Config{AttemptTimeout: math.MaxInt64})
	s.run(env.Second)
	s.expect(s.await(func(done func(core.Result)) { s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, math.MaxInt64, done) }), api.Code_OK, true)
	s.expect(s.await(func(done func(core.Result)) {
		s.client.Produce("t", 0, []batch.Record{{}}, core.ProduceOptions{Timeout: math.MaxInt64}, done)
	}), api.Code_OK, true)
	s.expect(s.await(func(done func(core.Result)) {
		s.client.Fetch("t", 0, 0, core.FetchOptions{MaxWait: math.MaxInt64, Timeout: math.MaxInt64}, done)
	}), api.Code_OK, true)
}

// A fetch asks its node to wait for less than the time that is left, so that an empty answer
// arrives before the deadline. A later attempt asks for a shorter wait.
func TestFetchWaitsWithinItsDeadline(t *testing.T) {
	s := newScene(t, core.Config{BackoffMin: 600 * env.Millisecond, BackoffMax: 600 * env.Millisecond})
	s.expect(s.produce(core.Idempotent, "a"), api.Code_OK, true)
	var waits []int32
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if q.GetFetch() != nil {
			waits = append(waits, q.GetFetch().MaxWaitMs)
		}
		return errorResponse(api.Code_OVERLOADED), q.GetFetch() != nil && len(waits) == 1
	})
	for _, o := range []core.FetchOptions{
		{MaxWait: 5 * env.Second, Timeout: 2 * env.Second},
		{MaxWait: 5 * env.Second, Timeout: 6 * env.Second},
		{MaxWait: 5 * env.Second, Timeout: 30 * env.Second},
		{Timeout: 2 * env.Second},
	} {
		s.expect(s.await(func(done func(core.Result)) { s.client.Fetch("t", 0, 0, o, done) }), api.Code_OK, true)
	}
	if len(waits) != 5 || waits[1] >= waits[0] || waits[1] < 1000 {
		t.Fatalf("waits asked for: %v", waits)
	}
	if waits = slices.Delete(waits, 1, 2); !slices.Equal(waits, []int32{1500, 4500, 5000, 0}) {
		t.Errorf("waits asked for: %v", waits)
	}
}
