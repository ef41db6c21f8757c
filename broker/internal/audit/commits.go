package audit

import (
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// runPause is the longest pause between two commits of a run.
	runPause = time.Minute
	// runStart is how many commits at the start of a run are logged. A tool may keep its connection, and reset
	// the same partitions again.
	runStart = 5
	// maxRunOffsets limits the offsets that a link's run remembers.
	maxRunOffsets = 16 << 10
)

// commitRun tells offset resets from a consumer's progress. Kafka's tools reset offsets by a commit without a
// membership, but a consumer that assigns partitions to itself sends the same, many times a second. So such a
// commit is logged unless it continues a run: the link has committed these partitions for this group runStart
// times, without a pause above runPause and without going back.
type commitRun struct {
	mu      sync.Mutex
	offsets map[runKey]committed // at most maxRunOffsets
}

type runKey struct {
	group     string
	topic     uint64
	partition int32
}

type committed struct {
	offset int64
	at     time.Time
	// logged counts the logged commits of the run. It is 0 for a partition without a run.
	logged int
}

// leadsTo reports whether a further commit belongs to the same run.
func (c committed) leadsTo(offset int64, now time.Time) bool {
	return offset >= c.offset && now.Sub(c.at) <= runPause
}

func keyOf(q *api.CommitOffsetsRequest, o *api.GroupOffset) runKey {
	return runKey{q.Group, o.GetPartition().GetTopicId(), o.GetPartition().GetPartition()}
}

// isContinuedBy reports whether a commit continues the run, and if so adds it.
func (r *commitRun) isContinuedBy(q *api.CommitOffsetsRequest) bool {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range q.Offsets {
		last := r.offsets[keyOf(q, o)]
		if last.logged < runStart || !last.leadsTo(o.GetOffset(), now) {
			return false
		}
	}
	for _, o := range q.Offsets {
		r.offsets[keyOf(q, o)] = committed{offset: o.GetOffset(), at: now, logged: runStart}
	}
	return true
}

// starter returns a function that adds a logged commit to the run. Only a successful commit may be added, or else
// a late attempt at a reset would go unlogged.
func (r *commitRun) starter(q *api.CommitOffsetsRequest) func() {
	return func() {
		now := time.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, o := range q.Offsets {
			key := keyOf(q, o)
			last, known := r.offsets[key]
			if r.offsets == nil || !known && len(r.offsets) >= maxRunOffsets {
				r.offsets = make(map[runKey]committed)
			}
			next := committed{offset: o.GetOffset(), at: now, logged: 1}
			if last.leadsTo(o.GetOffset(), now) {
				next.logged += last.logged
			}
			r.offsets[key] = next
		}
	}
}
