package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// describeTransactions describes transactional ids that this node coordinates. An id that is named
// twice is answered once, because its list of partitions may be long.
func describeTransactions(x *exchange, q *kmsg.DescribeTransactionsRequest, out *kmsg.DescribeTransactionsResponse) {
	ids := distinct(q.TransactionalIDs)
	out.TransactionStates = defaults[kmsg.DescribeTransactionsResponseTransactionState](len(ids))
	for i, id := range ids {
		x.askTransaction(&api.DescribeTransactionRequest{Shard: groupsRef, TransactionalId: id}, func(r *api.Response, code int16) {
			state := &out.TransactionStates[i]
			switch state.TransactionalID, state.ErrorCode = id, code; code {
			case codeNone:
				x.fillTransaction(state, r.GetDescribeTransaction().GetTransaction())
			case codeInvalidProducerIDMapping:
				state.ErrorCode = codeTransactionalIDNotFound
			}
		})
	}
}

func (x *exchange) fillTransaction(out *kmsg.DescribeTransactionsResponseTransactionState, t *api.TransactionInfo) {
	out.State, out.TimeoutMillis, out.StartTimestamp = t.GetState(), t.GetTimeoutMs(), cmp.Or(t.GetBegan(), -1)
	out.ProducerID, out.ProducerEpoch = t.GetProducerId(), int16(t.GetEpoch())
	for _, topic := range x.assignedTopics(t.GetPartitions()) {
		out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic.Topic, Partitions: topic.Partitions})
	}
}
