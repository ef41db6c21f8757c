package verify

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// writer is a transactional producer that makes each request only when it is told to. Its methods return steps, so
// that a provocation chooses when, and how often, a request is sent.
type writer struct {
	*Run
	via      *link
	name     string
	version2 bool
	identity producerID
	// sequences has the next sequence in each partition, in the epoch of identity.
	sequences map[*partition]api.Sequence
	// doubtful: a request may still be on its way.
	doubtful bool
	// records counts those that it has made, and last is the partition of the last one.
	records int
	last    *partition

	txn histories.Txn
	// partitions and groups are those that version 1 has added to the transaction.
	partitions map[*partition]bool
	groups     map[string]bool
}

// errDoubtful keeps a chance delay from doing what only --risk-hanging may do.
var errDoubtful = errors.New("in version 1, a request without an answer could reach the next transaction")

// newWriter takes a transactional id, and so aborts the open transaction of its former owner.
func (r *Run) newWriter(via *link, role string, version2 bool, timeout time.Duration) (*writer, error) {
	w := &writer{Run: r, via: via, name: r.name(role), version2: version2, sequences: map[*partition]api.Sequence{}}
	q := kmsg.NewPtrInitProducerIDRequest()
	q.TransactionalID, q.TransactionTimeoutMillis = &w.name, int32(timeout.Milliseconds())
	var given *kmsg.InitProducerIDResponse
	err := r.insist(func() (err error) {
		given, err = askCoordinator(r.alive, via, transactorNamed(w.name), capped{q, w.version(4, 5)},
			func(a *kmsg.InitProducerIDResponse) int16 { return a.ErrorCode })
		return err
	})
	if err == nil {
		w.identity, err = identityOf(given.ProducerID, given.ProducerEpoch)
	}
	return w, cmp.Or(err, w.begin())
}

// version chooses the version of a request by that of the protocol.
func (w *writer) version(in1, in2 int16) int16 {
	if w.version2 {
		return in2
	}
	return in1
}

func (w *writer) begin() error {
	if w.doubtful && !w.version2 {
		return errDoubtful
	}
	w.txn, w.partitions, w.groups = w.newTxn(), map[*partition]bool{}, map[string]bool{}
	return nil
}

// insist is that of the run, and notes whether an attempt has an unknown outcome.
func (w *writer) insist(send func() error) error {
	return w.Run.insist(func() error {
		err := send()
		if mayPass(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			w.doubtful = true
		}
		return err
	})
}

// write returns the step that writes a record. Like all steps, it keeps the epoch that the writer has now.
func (w *writer) write(p *partition) step {
	call := p.call(histories.Produce)
	call.Txn = w.txn
	data := w.newBatch(p, &call, 1, w.identity.at(w.sequences[p], true))
	w.sequences[p]++
	w.records++
	w.last = p
	added := w.partitions
	return step{call, func() (answer histories.Answer, err error) {
		if !added[p] {
			err = w.addPartition(p)
		}
		if err != nil {
			return answer, err
		}
		err = w.insist(func() (err error) {
			answer, err = w.via.produce(p, data, &w.name, w.version(11, lastProduceByName))
			return err
		})
		return answer, err
	}}
}

// addPartition does nothing in version 2, where a write adds its partition.
func (w *writer) addPartition(p *partition) error {
	if w.version2 {
		return nil
	}
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch = w.name, w.identity.id, w.identity.epoch
	q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.name, Partitions: []int32{p.number}}}
	err := w.insist(func() error {
		return errorOnly(askCoordinator(w.alive, w.via, transactorNamed(w.name), capped{q, 3},
			func(a *kmsg.AddPartitionsToTxnResponse) int16 {
				if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
					return kerr.UnknownServerError.Code
				}
				return a.Topics[0].Partitions[0].ErrorCode
			}))
	})
	w.partitions[p] = err == nil
	return err
}

// addGroup does nothing in version 2, where offsets add their group.
func (w *writer) addGroup(group string) error {
	if w.version2 {
		return nil
	}
	q := kmsg.NewPtrAddOffsetsToTxnRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Group = w.name, w.identity.id, w.identity.epoch, group
	err := w.insist(func() error {
		return errorOnly(askCoordinator(w.alive, w.via, transactorNamed(w.name), capped{q, 3},
			func(a *kmsg.AddOffsetsToTxnResponse) int16 { return a.ErrorCode }))
	})
	w.groups[group] = err == nil
	return err
}

// stage returns the step that adds an offset of the queue's first partition to the transaction.
func (w *writer) stage(by membership, offset api.Offset) step {
	call := by.commitCall(w.queue, offset)
	call.Txn = w.txn
	staged := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	staged.Offset = int64(offset)
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, q.ProducerID, q.ProducerEpoch = w.name, w.identity.id, w.identity.epoch
	q.Group, q.MemberID, q.Generation = by.group, by.id, by.generation
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: w.queue.name, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{staged},
	}}
	added := w.groups
	return step{call, func() (answer histories.Answer, err error) {
		if !added[by.group] {
			err = w.addGroup(by.group)
		}
		if err != nil {
			return answer, err
		}
		return answer, w.insist(func() error {
			return errorOnly(askCoordinator(w.alive, w.via, groupNamed(by.group), capped{q, w.version(4, 5)},
				func(a *kmsg.TxnOffsetCommitResponse) int16 {
					if len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1 {
						return kerr.UnknownServerError.Code
					}
					return a.Topics[0].Partitions[0].ErrorCode
				}))
		})
	}}
}

// end returns the step that commits or aborts. In version 2, its answer has the epoch of the next transaction.
func (w *writer) end(commit bool) step {
	sendOn := w.endRequest(commit)
	return step{histories.Call{Op: histories.EndTxn, Txn: w.txn, Commit: commit}, func() (histories.Answer, error) {
		var ended *kmsg.EndTxnResponse
		err := w.insist(func() (err error) {
			ended, err = sendOn(w.via)
			return err
		})
		if err == nil && w.version2 {
			// With an invalid epoch the next request is refused, which ends the provocation.
			w.identity = producerID{ended.ProducerID, ended.ProducerEpoch}
			clear(w.sequences)
		}
		return histories.Answer{}, err
	}}
}

// endRequest returns a function that sends one copy of the request that would end the present transaction.
func (w *writer) endRequest(commit bool) func(via *link) (*kmsg.EndTxnResponse, error) {
	as := w.identity
	return func(via *link) (*kmsg.EndTxnResponse, error) {
		q := kmsg.NewPtrEndTxnRequest()
		q.TransactionalID, q.ProducerID, q.ProducerEpoch, q.Commit = w.name, as.id, as.epoch, commit
		return askCoordinator(w.alive, via, transactorNamed(w.name), capped{q, w.version(4, 5)},
			func(a *kmsg.EndTxnResponse) int16 { return a.ErrorCode })
	}
}
