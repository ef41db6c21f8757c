package audit

import (
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
)

const (
	// runPause is the longest pause between two commits of a run.
	runPause = time.Minute
	// maxRunOffsets limits the offsets that a link's run remembers.
	maxRunOffsets = 16 << 10
)

// commitRun tells offset resets from a consumer's progress. Kafka's tools reset offsets by a commit without a
// membership, but a consumer that assigns partitions to itself sends the same, many times a second. So such a
// commit is logged unless it continues a run: the link has committed these partitions for this group within
// runPause, and no offset goes back.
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
		last, known := r.offsets[keyOf(q, o)]
		if !known || o.GetOffset() < last.offset || now.Sub(last.at) > runPause {
			return false
		}
	}
	for _, o := range q.Offsets {
		r.offsets[keyOf(q, o)] = committed{o.GetOffset(), now}
	}
	return true
}

// starter returns a function that adds a commit to the run. Only a successful commit may be added, or else the
// second attempt at a reset would go unlogged.
func (r *commitRun) starter(q *api.CommitOffsetsRequest) func() {
	return func() {
		now := time.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.offsets == nil || len(r.offsets)+len(q.Offsets) > maxRunOffsets {
			r.offsets = make(map[runKey]committed)
		}
		for _, o := range q.Offsets[:min(len(q.Offsets), maxRunOffsets)] {
			r.offsets[keyOf(q, o)] = committed{o.GetOffset(), now}
		}
	}
}
