package simtest

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// traffic is what a run has learned from the program's requests and their answers.
type traffic struct {
	// busyAt is when a record was last produced or fetched, or an offset moved.
	busyAt    env.Time
	committed map[groupPartition]int64
	// commits has the unanswered requests that commit offsets or a transaction.
	commits map[testbed.RequestKey]bool
}

func newTraffic() traffic {
	return traffic{committed: map[groupPartition]int64{}, commits: map[testbed.RequestKey]bool{}}
}

// Sent implements program.Program.
func (r *run) Sent(from, to env.Endpoint, m *api.Message) {
	if r.history == nil || m.GetPeer() != nil {
		return
	}
	if q, p := m.GetRequest(), r.find(recording.Name(from)); q != nil && p != nil {
		r.history.Request(from, q)
		r.requested(p, from, q)
	} else if a, p := m.GetResponse(), r.find(recording.Name(to)); a != nil && p != nil {
		r.history.Response(to, a)
		r.answered(p, to, a)
	}
	if isClosed(r.scheduler.over) {
		r.history.Close() // a node has taken up a Kafka request late, and may never answer it
	}
}

func (r *run) requested(p *process, from env.Endpoint, q *api.Request) {
	commit := q.GetCommitOffsets()
	if commit != nil && p.current != nil {
		p.current.commit = commit.Offsets
	}
	for _, o := range commit.GetOffsets() {
		if key := (groupPartition{commit.Group, o.Partition.GetTopicId(), o.Partition.GetPartition()}); r.committed[key] != o.Offset {
			r.committed[key], r.busyAt = o.Offset, r.World.Agenda.Now()
		}
	}
	switch {
	case q.GetProduce() != nil:
		r.busyAt = r.World.Agenda.Now()
	case commit != nil && commit.Transactor == nil, q.GetEndTransaction().GetCommit():
		r.commits[testbed.RequestKey{Client: from, ID: q.Id}] = true
		if p.current != nil && commit.GetKafka() == nil { // a Kafka request has arrived by now
			p.current.reached(KillBeforeCommit)
		}
	}
}

func (r *run) answered(p *process, to env.Endpoint, a *api.Response) {
	key := testbed.RequestKey{Client: to, ID: a.Id}
	defer delete(r.commits, key)
	switch {
	case a.Error != nil || p.current == nil:
	case len(a.GetFetch().GetBatches()) > 0:
		r.busyAt = r.World.Agenda.Now()
	case a.GetProduce() != nil:
		p.current.reached(KillAfterProduce)
	case r.commits[key]:
		p.current.reached(KillAfterCommit)
	}
}

type groupPartition struct {
	group     string
	topic     uint64
	partition int32
}
