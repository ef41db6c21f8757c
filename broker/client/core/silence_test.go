package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// newSilentScene returns a test fixture whose client has written "a" to node 1. Node 3 takes the
// partition over after 700 ms.
func newSilentScene(t *testing.T, mode core.Mode) *scene {
	s := newScene(t, core.Config{BatchBytes: 1})
	s.produce(mode, "a")
	s.world.at(s.world.now()+700*env.Millisecond, func() { s.world.route("t", 0).lead(3) })
	return s
}

// muteUpTo makes the nodes 1 to last execute requests without answering them.
func (s *scene) muteUpTo(last api.NodeID) {
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if id <= last {
			s.world.act(id, q)
		}
		return nil, id <= last
	})
}

func (s *scene) succeeds(r core.Result) { s.expect(r, api.Code_OK, true) }

// expectLog runs the simulation for the given time. All operations must have ended by then, and
// partition 0 must hold the values in want.
func (s *scene) expectLog(within env.Time, want string) {
	s.Helper()
	if s.run(within); s.log() != want || s.client.Pending() != 0 {
		s.Errorf("log %q, %d pending", s.log(), s.client.Pending())
	}
}

func TestSilentLeaderIsLeft(t *testing.T) {
	for _, silent := range []api.NodeID{1, 2} {
		s := newSilentScene(t, core.Idempotent)
		s.muteUpTo(silent)
		for _, value := range "bcdefgh" {
			s.send(core.Idempotent, string(value), s.succeeds)
		}
		s.client.Fetch("t", 0, 0, core.FetchOptions{MaxWait: 5 * env.Second}, s.succeeds)
		s.expectLog(950*env.Millisecond, "a b c d e f g h ")
	}
}

func TestReaderLeavesSilentLeader(t *testing.T) {
	s := newSilentScene(t, core.Idempotent)
	s.muteUpTo(1)
	s.client.ListOffsets("t", 0, api.OffsetSpec_LATEST, 0, s.succeeds)
	s.expectLog(850*env.Millisecond, "a ")
}

func TestSlowLeaderKeepsItsAttempt(t *testing.T) {
	s := newScene(t, core.Config{})
	s.answerAfter(1800 * env.Millisecond)
	if r := s.produce(core.Idempotent, "a"); r.Err != nil || r.Attempts != 1 {
		t.Errorf("%+v", r)
	}
}

func TestPlainBatchWaitsForTheFormerLeader(t *testing.T) {
	s := newSilentScene(t, core.Plain)
	s.answerAfter(1800 * env.Millisecond)
	s.send(core.Plain, "b", s.succeeds)
	s.expectLog(2*env.Second, "a b ")
}

func TestSilenceRepeatsNothingUnsafe(t *testing.T) {
	s := newSilentScene(t, core.Plain)
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if id == 1 && isProduce(q) {
			s.world.act(id, q)
		}
		return nil, id == 1
	})
	inDoubt := func(r core.Result) { s.expect(r, api.Code_TIMED_OUT, false) }
	s.send(core.Plain, "b", inDoubt)
	s.client.DeleteRecords("t", 0, -1, 2500*env.Millisecond, inDoubt)
	s.expectLog(3*env.Second, "a b ")
}

// The link to the old leader never opens, so the batch is never sent there. It must go to the new
// leader even in mode Plain, which has no duplicate detection.
func TestUnsentPlainBatchLeavesSilentLeader(t *testing.T) {
	s := newSilentScene(t, core.Plain)
	s.world.proxies[0].host.Pause()
	s.client.Lost(address(1))
	s.send(core.Plain, "b", s.succeeds)
	s.expectLog(850*env.Millisecond, "a b ")
}

func TestWaitOfFetchIsNoSilence(t *testing.T) {
	s := newScene(t, core.Config{})
	s.script(func(_ api.NodeID, q *api.Request) (*api.Response, bool) {
		if isLookUp(q) {
			t.Errorf("asked who leads after %d ms", s.world.now()/env.Millisecond)
		}
		return nil, q.GetFetch() != nil
	})
	s.client.Fetch("t", 0, 0, core.FetchOptions{MaxWait: 5 * env.Second}, func(core.Result) {})
	s.run(5400 * env.Millisecond)
}

// Each answer takes longer than AttemptTimeout, as on disks whose syncs take seconds.
func TestRetriesOutwaitASlowCluster(t *testing.T) {
	s := newScene(t, core.Config{})
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if q.GetInitProducer() == nil && q.GetFetch() == nil {
			return nil, false
		}
		answer := responseMessage(s.world.answer(id, q))
		s.world.at(s.world.now()+3*env.Second, func() {
			s.client.Receive(address(id), answer)
			s.client.Flush()
		})
		return nil, true
	})
	if r := s.produce(core.Idempotent, "a"); r.Err != nil {
		t.Fatalf("the produce gets no producer id: %v", r.Err)
	}
	r := s.await(func(done func(core.Result)) { s.client.Fetch("t", 0, 0, core.FetchOptions{}, done) })
	if len(r.Records) != 1 || r.Attempts != 2 {
		t.Errorf("the fetch: %+v; want the record at the second attempt", r)
	}
}
