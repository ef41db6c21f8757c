package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// initProducerID takes a transactional id over. Without one it gives out a new producer id, whatever id
// the request names.
func initProducerID(x *exchange, q *kmsg.InitProducerIDRequest, out *kmsg.InitProducerIDResponse) {
	out.ProducerEpoch = -1
	switch {
	case (q.ProducerID == -1) != (q.ProducerEpoch == -1), q.TransactionalID != nil && *q.TransactionalID == "":
		out.ErrorCode = codeInvalidRequest
		return
	case q.TransactionalID != nil:
		x.initTransactor(q, out)
		return
	}
	x.relay(&api.InitProducerRequest{}, func(r *api.Response) {
		switch out.ErrorCode = errorCodeOr(r.GetError(), codeCoordinatorLoadInProgress); out.ErrorCode {
		case codeNone:
			out.ProducerID, out.ProducerEpoch = r.GetInitProducer().GetProducerId(), int16(r.GetInitProducer().GetEpoch())
		case codeTopicAuthorizationFailed:
			out.ErrorCode = codeClusterAuthorizationFailed
		}
	})
}

func (x *exchange) initTransactor(q *kmsg.InitProducerIDRequest, out *kmsg.InitProducerIDResponse) {
	if isBelow(x.conn.cfg.Level(), api.TransactionLevel) {
		out.ErrorCode = codeTransactionalIDAuthorizationFailed // the only code on which all clients give up at once
		return
	}
	if x.renegotiate() {
		return
	}
	request := &api.InitTransactorRequest{
		Shard: groupsRef, Transactor: x.transactor(*q.TransactionalID, q.ProducerID, q.ProducerEpoch), TimeoutMs: q.TransactionTimeoutMillis,
	}
	x.askTransaction(request, func(r *api.Response, code int16) {
		if out.ErrorCode = code; code == codeNone {
			out.ProducerID, out.ProducerEpoch = r.GetInitTransactor().GetProducerId(), int16(r.GetInitTransactor().GetEpoch())
		}
	})
}
