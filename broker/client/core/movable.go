package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// isAvailable reports whether the partition takes records, as far as the client knows. p is nil for
// an unknown partition.
func (p *partition) isAvailable(now env.Time) bool {
	return p != nil && p.leader != 0 && now >= p.avoidUntil
}

// takeMovable takes records from the queue of a partition that is not available, so that another
// partition can take them. It takes only records that may go to any partition, and that were
// definitely not appended. It returns the writer of the other partition and the records. If no
// other partition is available, it takes nothing.
func (w *partitionWriter) takeMovable(now env.Time) (to *partitionWriter, calls []*produceCall) {
	t := w.client.cluster.topics[w.key.topic]
	if t == nil || t.id == 0 || !w.movable {
		return nil, nil
	}
	w.avoidUnreachable(now)
	if t.partition(w.key.partition).isAvailable(now) {
		return nil, nil
	}
	replacement := t.availablePartition(now, int(w.client.random.Below(int64(max(1, len(t.partitions))))))
	if replacement < 0 {
		return nil, nil
	}
	to = w.writerTo(replacement)
	if to == nil {
		return nil, nil
	}
	// Begin with the newest batch. A batch can give back its sequence numbers only if no later
	// batch uses higher ones.
	for _, b := range slices.Backward(slices.Clone(w.inflight)) {
		if b.notAppended() && slices.ContainsFunc(b.calls, (*produceCall).canMove) {
			w.returnToQueue(b)
		}
	}
	moved := slices.DeleteFunc(slices.Concat(w.requeue, w.queue), func(p *produceCall) bool { return !p.canMove() })
	w.requeue = slices.DeleteFunc(w.requeue, (*produceCall).canMove)
	w.queue = slices.DeleteFunc(w.queue, func(p *produceCall) bool {
		if p.canMove() {
			w.queuedBytes -= p.bytes
		}
		return p.canMove()
	})
	return to, moved
}

func (p *produceCall) canMove() bool { return p.anywhere && !p.ended }

// avoidUnreachable marks the partition as temporarily unavailable if connecting to its leader takes
// too long. Records that may go to any partition are then sent elsewhere.
func (w *partitionWriter) avoidUnreachable(now env.Time) {
	if at, waits := w.linkDeadline(); waits && now >= at {
		w.avoidPartition(notSent("no link").Error)
	}
}

// linkDeadline is when a batch stops waiting for the link to the leader. ok is false if no batch
// waits for the link.
func (w *partitionWriter) linkDeadline() (at env.Time, ok bool) {
	if !w.movable || len(w.inflight) == 0 || w.inflight[0].attempt == nil || !w.inflight[0].attempt.held {
		return 0, false
	}
	return w.inflight[0].sentAt + w.client.config.Limits.LinkTimeout, true
}

// availablePartition returns a partition that takes records, or -1. It tries all partitions in
// order, from the given one on, and continues at 0 after the last.
func (t *topic) availablePartition(now env.Time, from int) api.Partition {
	for i := range t.partitions {
		if at := (from + i) % len(t.partitions); t.partitions[at].isAvailable(now) {
			return api.Partition(at)
		}
	}
	return -1
}
