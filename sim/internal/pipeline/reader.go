package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// reader reads the committed records of all partitions until the heal. It mostly waits at the stable
// offset. Now and then it falls behind, or goes back: in a compacted topic, often to the start.
type reader struct {
	process
	kafka bool
	// reading is the number of partitions that it has not stopped reading.
	reading int
}

const readWait = 2 * env.Second

// Start implements Application.
func (r *reader) Start(l Library) {
	r.library, r.reading = l, 0
	for _, topic := range r.run.Plan.Pipeline.Topics() {
		for p := range r.run.Plan.Pipeline.Width() {
			r.reading++
			r.readLater(histories.GroupOffset{Topic: topic, Partition: api.Partition(p)})
		}
	}
}

func (r *reader) readLater(at histories.GroupOffset) { r.pause(50, 1_000, func() { r.read(at) }) }

func (r *reader) read(at histories.GroupOffset) {
	switch {
	case r.run.Healed():
		if r.reading--; r.reading == 0 {
			r.done()
		}
	case !r.isServed():
		r.readLater(at)
	default:
		ended := r.history.fetch(at, r.kafka)
		r.library.Fetch(at, readWait, func(f Fetched, o Outcome) {
			ended(f, o)
			r.readOn(at, f.Next, o)
		})
	}
}

// backwardReads is the most pages that a reader goes back at a time.
const backwardReads = 12

// readBackwards pages towards the start, as a topic browser does. That fills the leader's caches in the
// opposite order.
func (r *reader) readBackwards(at histories.GroupOffset, pages int, done func()) {
	at.Offset -= api.Offset(r.random.Between(1, 16))
	if pages == 0 || r.run.Healed() || at.Offset < r.run.Oracle.LogStart(r.groupOf(at.Topic, at.Partition)) {
		done()
		return
	}
	ended := r.history.fetch(at, r.kafka)
	r.library.Fetch(at, 0, func(f Fetched, o Outcome) {
		ended(f, o)
		r.readBackwards(at, pages-1, done)
	})
}

func (r *reader) readOn(at histories.GroupOffset, next api.Offset, o Outcome) {
	compacted := r.run.Plan.Pipeline.IsCompacted(at.Topic)
	switch {
	case compacted && (o.Code == api.Code_OFFSET_OUT_OF_RANGE || r.random.Chance(1, 12)):
		at.Offset = r.run.Oracle.LogStart(r.groupOf(at.Topic, at.Partition))
	case o.Code == api.Code_OFFSET_OUT_OF_RANGE && at.Topic == r.lastTopic():
		at.Offset = r.deleted[at.Partition]
	case !o.OK():
	case r.random.Chance(1, 16):
		r.readBackwards(at, backwardReads, func() { r.read(at) })
		return
	case r.random.Chance(1, 8):
		at.Offset = max(0, next-api.Offset(r.random.Below(40)))
	default:
		at.Offset = next
		r.read(at)
		return
	}
	r.readLater(at)
}
