package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// writeTxnMarkers serves an operator's abort (KIP-664). A marker in the named partitions alone would
// tear the transaction, so its coordinator aborts all of it.
func writeTxnMarkers(x *exchange, q *kmsg.WriteTxnMarkersRequest, out *kmsg.WriteTxnMarkersResponse) {
	codes := make([]int16, len(q.Markers))
	x.transactionsByProducer(func(transactions map[int64]*api.TransactionInfo, e *api.Error) {
		for i, m := range q.Markers {
			if codes[i] = errorCodeOr(e, codeNotLeaderOrFollower); e == nil {
				x.abortTransaction(m, transactions[m.ProducerID], &codes[i])
			}
		}
		x.then(func() {
			for i, m := range q.Markers {
				out.Markers = append(out.Markers, markerAnswer(m, codes[i]))
			}
		})
	})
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
			x.shards(allLed, list)
		}
	})
	x.then(func() { done(found, failed) })
}

// abortTransaction aborts the transaction of the marker's producer. t is nil if there is no such producer.
func (x *exchange) abortTransaction(m kmsg.WriteTxnMarkersRequestMarker, t *api.TransactionInfo, code *int16) {
	switch {
	case m.Committed:
		*code = codeInvalidRequest
	case t == nil:
		*code = codeInvalidProducerIDMapping
	case t.Epoch == int32(m.ProducerEpoch)+1 && (t.State == "PrepareAbort" || t.State == "CompleteAbort"):
		// The request is a repeat, and the abort has raised the epoch.
	case t.Epoch != int32(m.ProducerEpoch):
		*code = codeInvalidProducerEpoch
	default:
		abort := &api.AbortTransactionRequest{Shard: groupsRef, TransactionalId: t.TransactionalId, Number: t.Number}
		x.relay(abort, func(r *api.Response) { *code = errorCodeOr(r.GetError(), codeNotLeaderOrFollower) })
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
