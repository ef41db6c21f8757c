package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// initProducerID gives out a new producer id, whatever id the request names.
func initProducerID(x *exchange, q *kmsg.InitProducerIDRequest, out *kmsg.InitProducerIDResponse) {
	out.ProducerEpoch = -1
	switch {
	case (q.ProducerID == -1) != (q.ProducerEpoch == -1), q.TransactionalID != nil && *q.TransactionalID == "":
		out.ErrorCode = codeInvalidRequest
		return
	case q.TransactionalID != nil:
		// Transactions are not served. All clients give up at once on this code, and retry the others.
		out.ErrorCode = codeTransactionalIDAuthorizationFailed
		return
	}
	request := api.NewRequest(&api.InitProducerRequest{})
	request.Relay = true
	x.repeat(request, func(r *api.Response) {
		switch out.ErrorCode = errorCodeOr(r.GetError(), codeCoordinatorLoadInProgress); out.ErrorCode {
		case codeNone:
			out.ProducerID, out.ProducerEpoch = r.GetInitProducer().GetProducerId(), int16(r.GetInitProducer().GetEpoch())
		case codeTopicAuthorizationFailed:
			out.ErrorCode = codeClusterAuthorizationFailed
		}
	})
}
