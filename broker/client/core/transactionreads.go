package core

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// transactionReads ties a consumer to a transaction, from the first poll to the result. The records
// are not marked as processed meanwhile, so no plain commit can include them.
type transactionReads struct {
	tx       *Transaction
	consumer *Consumer
	// held has the partitions whose records the transaction has received.
	held []*ownedPartition
	// staged has the offsets that count if the transaction commits.
	staged []position
}

func inTransaction(group string) *api.Error {
	return api.Errorf(api.Code_INVALID_REQUEST, "the member of group %q takes part in a transaction; only that may poll and commit until it ends", group)
}

// take takes the records for a poll, and holds their partitions.
func (r *transactionReads) take(limit int) []ConsumedRecord {
	records := r.consumer.assignment.take(limit)
	for i := range records {
		if p := r.consumer.assignment.get(records[i].TopicPartition); !p.held {
			p.held = true
			r.held = append(r.held, p)
		}
	}
	return records
}

// checkOwned fails the transaction if it has read a partition that the member no longer owns.
func (r *transactionReads) checkOwned() {
	if i := slices.IndexFunc(r.held, func(p *ownedPartition) bool { return p.removed }); i >= 0 {
		key := r.held[i].key
		r.tx.fail(api.Errorf(api.Code_MEMBER_FENCED, "the member of group %q lost %q partition %d during the transaction", r.consumer.options.Group, key.Topic, key.Partition))
	}
}

func (r *transactionReads) stopPoll(err *api.Error) {
	if k := r.consumer; k.polls.current != nil {
		k.polls.end(nil, err)
		k.client.callInNextFlush(k.pump)
	}
}

// stage sends the consumer's positions to its group. They queue with the member's other commits.
func (r *transactionReads) stage() {
	tx, k := r.tx, r.consumer
	r.stopPoll(tx.checkOpen())
	if k.isStopped {
		r.checkOwned()
		return
	}
	tx.pending++
	q := queuedCommit{positions: r.choosePositions, transactor: tx.identity, done: func(err *api.Error) {
		tx.fail(err)
		tx.partEnded()
	}}
	if tx.events.Staging != nil {
		q.observe = func(list []CommitPosition) func(Result) { return tx.events.Staging(k, list) }
	}
	k.commits.enqueue(q)
}

// choosePositions returns the positions to stage: those of the held partitions, and those that have
// only passed a gap.
func (r *transactionReads) choosePositions() []position {
	if r.checkOwned(); r.tx.failure != nil {
		return nil
	}
	for _, p := range r.consumer.assignment.partitions {
		if p.held || p.start == startCommitted && !p.revoked && p.delivered > p.committed {
			r.staged = append(r.staged, position{partition: p, offset: p.delivered})
			r.tx.hasWritten = true
		}
	}
	return r.staged
}

// end frees the consumer. Unless the transaction is known to have committed, the held partitions
// start again at the group's offsets. That also suits an unknown outcome, because the group answers
// only when the staged offsets are committed or dropped.
func (r *transactionReads) end(committed bool) {
	k := r.consumer
	for _, p := range r.held {
		p.held = false
		if !committed && !p.removed {
			k.assignment.rewind(p)
		}
	}
	if committed {
		for _, s := range r.staged {
			s.partition.committed, s.partition.processed = s.offset, s.partition.delivered
		}
	}
	k.reads = nil
	k.pump()
}
