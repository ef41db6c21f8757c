package core_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// slowLab is a lab whose link carries one batch a second. Other requests wait behind the batches. It has the
// topic "wide".
type slowLab struct {
	*lab
	sent, acknowledged, failed int
	// pauseAt is the number of the batch before which the link stands still for 3 s, or 0.
	pauseAt int
}

const widePartitions, shortTimeout = 40, 10 * env.Second

func newSlowLab(t *testing.T) *slowLab {
	l := &slowLab{lab: newLab(t)}
	l.must(func(done func(core.Result)) {
		l.CreateTopic(&api.CreateTopicRequest{Name: "wide", Partitions: widePartitions}, 0, done)
	})
	l.cluster.Run(3 * env.Second)
	var freeAt env.Time
	carried := 0
	l.cluster.Intercept = func(a *testcluster.Answer) {
		now := l.cluster.World.Agenda.Now()
		freeAt = max(freeAt, now)
		if a.Response.GetProduce() != nil {
			freeAt += env.Second
			carried++
			if carried == l.pauseAt {
				freeAt += 3 * env.Second
			}
		}
		a.Delay = freeAt - now
	}
	l.loses = func(m *api.Message) bool {
		if m.GetRequest().GetProduce() != nil {
			l.sent++
		}
		return false
	}
	return l
}

func (l *slowLab) produce(partition int, patient bool) { l.produceTo("wide", partition, patient) }

func (l *slowLab) produceTo(topic string, partition int, patient bool) {
	l.host.Do(func(env.Process) {
		options := core.ProduceOptions{Timeout: shortTimeout, Patient: patient}
		l.Produce(topic, api.Partition(partition), make([]batch.Record, 1), options, func(r core.Result) {
			if r.Err == nil {
				l.acknowledged++
			} else {
				l.failed++
			}
		})
	})
}

func TestBacklogOutlastsOnlyAFixedTimeout(t *testing.T) {
	for patient, want := range map[bool]int{true: widePartitions, false: 9} {
		l := newSlowLab(t)
		for p := range widePartitions {
			l.produce(p, patient)
		}
		l.cluster.Run(60 * env.Second)
		if l.acknowledged != want || l.failed != widePartitions-want || l.sent != widePartitions {
			t.Errorf("patient %v: %d batches sent, %d acknowledged and %d failed, want %d sent and %d acknowledged",
				patient, l.sent, l.acknowledged, l.failed, widePartitions, want)
		}
	}
}

func TestPatienceEndsWhenTheLineStops(t *testing.T) {
	l := newSlowLab(t)
	for p := range widePartitions {
		l.produce(p, true)
	}
	l.cluster.Run(15 * env.Second)
	l.loses = func(*api.Message) bool { return true }
	if l.cluster.Run(shortTimeout - 2*env.Second); l.failed > 0 {
		t.Errorf("%d records failed before the timeout", l.failed)
	}
	if l.cluster.Run(3 * env.Second); l.acknowledged+l.failed != widePartitions {
		t.Errorf("only %d records have a result after the timeout", l.acknowledged+l.failed)
	}
}

func TestWaitInLineCountsAfterABrokenLink(t *testing.T) {
	l := newSlowLab(t)
	for p := range widePartitions {
		l.produce(p, true)
	}
	l.cluster.Run(shortTimeout - env.Second)
	l.loses = func(*api.Message) bool { return true }
	l.host.Do(func(env.Process) { l.Lost("n1:1") })
	if l.cluster.Run(shortTimeout / 2); l.failed > 0 {
		t.Errorf("%d records had no time left for a failover", l.failed)
	}
}

func TestOvertakenBatchTimesOut(t *testing.T) {
	l := newSlowLab(t)
	l.loses = func(m *api.Message) bool { return m.GetRequest().GetProduce().GetPartition() == 1 }
	l.produce(1, true)
	for range 12 {
		l.produce(0, true)
		l.cluster.Run(env.Second)
	}
	if l.failed != 1 || l.acknowledged < 11 {
		t.Errorf("%d records failed and %d are acknowledged, want 1 and at least 11", l.failed, l.acknowledged)
	}
}

// A pause ends all attempts. Their answers still come, and the retries wait behind them.
func TestRetriesWaitBehindLateAnswers(t *testing.T) {
	l := newSlowLab(t)
	l.pauseAt = 3
	for p := range widePartitions {
		l.produce(p, true)
	}
	if l.cluster.Run(100 * env.Second); l.acknowledged != widePartitions || l.sent <= widePartitions {
		t.Errorf("%d batches sent, %d acknowledged and %d failed", l.sent, l.acknowledged, l.failed)
	}
}

// keepBacklog produces a record a second to the partitions of "wide" in turn, behind one for each of them.
func (l *slowLab) keepBacklog(seconds int, begun func()) {
	for p := range widePartitions {
		l.produce(p, true)
	}
	l.cluster.Run(env.Second / 2)
	begun()
	for i := range seconds {
		l.produce(i%widePartitions, true)
		l.cluster.Run(env.Second)
	}
}

// A partition's first record needs a producer id, and a topic's first record a look-up before that.
func TestFirstRecordWaitsBehindABacklog(t *testing.T) {
	const seconds = 3 * widePartitions
	for _, known := range []bool{true, false} {
		l, want := newSlowLab(t), widePartitions+seconds+1
		if known {
			l.produceTo("out", 0, true)
			l.cluster.Run(2 * env.Second)
			want++
		}
		l.keepBacklog(seconds, func() { l.produceTo("out", 1, true) })
		if l.cluster.Run(2 * widePartitions * env.Second); l.acknowledged != want {
			t.Errorf("topic known %v: %d of %d records are acknowledged, and %d failed", known, l.acknowledged, want, l.failed)
		}
	}
}

// Each retry moves up in line again, but that must not keep a record waiting forever.
func TestBacklogDoesNotHideAFailure(t *testing.T) {
	for name, isLost := range map[string]func(*api.Request) bool{
		"look-up":     func(q *api.Request) bool { return q.GetMetadata() != nil },
		"producer id": func(q *api.Request) bool { return q.GetInitProducer() != nil },
		"batch":       func(q *api.Request) bool { return q.GetProduce().GetTopic().GetName() == "out" },
	} {
		l := newSlowLab(t)
		l.keepBacklog(30*widePartitions, func() {
			l.loses = func(m *api.Message) bool { return isLost(m.GetRequest()) }
			l.produceTo("out", 0, true)
		})
		if l.failed != 1 {
			t.Errorf("without a %s, %d records have failed", name, l.failed)
		}
	}
}

// While a leader restarts, a batch is sent from node to node, and waits in line at each of them.
func TestRecordOutlastsSeveralLines(t *testing.T) {
	const refusals, seconds = 8, 10 * widePartitions
	l := newSlowLab(t)
	l.produceTo("out", 0, true)
	l.cluster.Run(2 * env.Second)
	refused, out := 0, map[uint64]bool{}
	l.loses = func(m *api.Message) bool {
		if q := m.GetRequest(); q.GetProduce().GetTopic().GetName() == "out" {
			out[q.Id] = true
		}
		if r := m.GetResponse(); out[r.GetId()] && refused < refusals {
			refused++
			r.Body, r.Error = nil, api.Errorf(api.Code_LEADERSHIP_LOST, "another node leads")
		}
		return false
	}
	l.keepBacklog(seconds, func() { l.produceTo("out", 0, true) })
	if l.cluster.Run(2 * widePartitions * env.Second); l.acknowledged != widePartitions+seconds+2 || refused != refusals {
		t.Errorf("after %d refusals, %d records are acknowledged, and %d failed", refused, l.acknowledged, l.failed)
	}
}
