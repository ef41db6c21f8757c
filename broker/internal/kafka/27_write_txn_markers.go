package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// writeTxnMarkers serves an operator's abort (KIP-664). A marker in the named partitions alone would
// tear the transaction, so its coordinator aborts all of it.
func writeTxnMarkers(x *exchange, q *kmsg.WriteTxnMarkersRequest, out *kmsg.WriteTxnMarkersResponse) {
	out.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(q.Markers))
	var v *view
	x.allTopics(func(all *view) { v = all })
	x.transactionsByProducer(func(transactions map[int64]*api.TransactionInfo, e *api.Error) {
		for i, m := range q.Markers {
			answer := func(code int16) { out.Markers[i] = markerAnswer(m, code) }
			if code := cmp.Or(errorCodeOr(e, codeNotLeaderOrFollower), checkMarker(v, m)); code != codeNone {
				answer(code)
				continue
			}
			x.abortTransaction(transactions[m.ProducerID], int32(m.ProducerEpoch), answer)
		}
	})
}

// checkMarker refuses a commit, and a marker with an unknown partition or with none.
func checkMarker(v *view, m kmsg.WriteTxnMarkersRequestMarker) (code int16) {
	partitions := 0
	for _, t := range m.Topics {
		for _, number := range t.Partitions {
			_, unknown := v.groupPartition(t.Topic, number)
			code, partitions = cmp.Or(code, unknown), partitions+1
		}
	}
	if m.Committed || partitions == 0 {
		return codeInvalidRequest
	}
	return code
}

// transactionsByProducer asks all coordinators, because a marker names no transactional id.
func (x *exchange) transactionsByProducer(done func(map[int64]*api.TransactionInfo, *api.Error)) {
	var failed *api.Error
	found := make(map[int64]*api.TransactionInfo)
	add := func(r *api.Response) {
		failed = cmp.Or(failed, r.GetError())
		for _, t := range r.GetListTransactions().GetTransactions() {
			found[t.ProducerId] = t
		}
	}
	list := func(leaders []*api.NodeInfo) {
		for shard := range max(int32(len(leaders)), 1) { // without shards, the node says why
			x.relay(transactionsOf(shard), add)
		}
	}
	x.checkCluster(api.Acl_ALTER, func(denied *api.Error) {
		if failed = denied; denied == nil {
			x.shards(allLed, func(_ *view, leaders []*api.NodeInfo) { list(leaders) })
		}
	})
	x.then(func() { done(found, failed) })
}

// abortTransaction aborts a producer's transaction of the given epoch. t is nil for an unknown producer.
func (x *exchange) abortTransaction(t *api.TransactionInfo, epoch int32, done func(code int16)) {
	// An abort raises the epoch, so a repeated request names the one before.
	aborted := t.GetState() == "PrepareAbort" || t.GetState() == "CompleteAbort"
	switch {
	case t == nil:
		done(codeInvalidProducerIDMapping)
	case t.Epoch == epoch, aborted && t.Epoch == epoch+1:
		abort := &api.AbortTransactionRequest{Shard: groupsRef, TransactionalId: t.TransactionalId, Number: t.Number}
		x.relay(abort, func(r *api.Response) { done(errorCodeOr(r.GetError(), codeNotLeaderOrFollower)) })
	default:
		done(codeInvalidProducerEpoch)
	}
}

func markerAnswer(m kmsg.WriteTxnMarkersRequestMarker, code int16) kmsg.WriteTxnMarkersResponseMarker {
	out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
	for _, t := range m.Topics {
		topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: number, ErrorCode: code})
		}
		out.Topics = append(out.Topics, topic)
	}
	return out
}
