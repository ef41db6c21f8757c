package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// addOffsetsToTxn adds the shard of a group to a transaction.
func addOffsetsToTxn(x *exchange, q *kmsg.AddOffsetsToTxnRequest, out *kmsg.AddOffsetsToTxnResponse) {
	add := &api.AddToTransactionRequest{Shard: groupsRef, Transactor: x.transactor(q.TransactionalID, q.ProducerID, q.ProducerEpoch), Group: q.Group}
	x.askGroup(add, func(r *api.Response, code int16) { out.ErrorCode = transactionCode(q, r.GetError(), code) })
}
