package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// endTxn commits or aborts a transaction. Unlike Kafka's, its answer waits for the markers, so the next
// transaction never gets CONCURRENT_TRANSACTIONS.
func endTxn(x *exchange, q *kmsg.EndTxnRequest, out *kmsg.EndTxnResponse) {
	end := &api.EndTransactionRequest{Shard: groupsRef, Transactor: x.transactor(q.TransactionalID, q.ProducerID, q.ProducerEpoch), Commit: q.Commit}
	x.askTransaction(end, func(r *api.Response, code int16) {
		if out.ErrorCode = code; code == codeNone {
			out.ProducerID, out.ProducerEpoch = r.GetEndTransaction().GetProducerId(), int16(r.GetEndTransaction().GetEpoch())
		}
	})
}
