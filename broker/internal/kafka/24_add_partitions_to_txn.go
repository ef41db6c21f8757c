package kafka

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// addPartitionsToTxn adds all of the partitions to a transaction, or none.
func addPartitionsToTxn(x *exchange, q *kmsg.AddPartitionsToTxnRequest, out *kmsg.AddPartitionsToTxnResponse) {
	var names []string
	for _, t := range q.Topics {
		names = append(names, t.Topic)
	}
	x.withAllowedTopics(api.Acl_WRITE, names, func(v *view) {
		partitions, valid := partitionsToAdd(v, q, out)
		if valid {
			add := &api.AddToTransactionRequest{Shard: groupsRef, Transactor: x.transactor(q.TransactionalID, q.ProducerID, q.ProducerEpoch), Partitions: partitions}
			x.askTransaction(add, func(_ *api.Response, code int16) { setAddCode(out, code) })
			return
		}
		// The ACLs of the transactional id go before the errors of partitions.
		check := &api.AuthorizeRequest{Resource: api.Acl_TRANSACTIONAL_ID, Names: []string{clipName(q.TransactionalID)}, Operation: api.Acl_WRITE}
		x.askTransaction(check, func(_ *api.Response, code int16) { setAddCode(out, cmp.Or(code, codeOperationNotAttempted)) })
	})
}

// partitionsToAdd looks up the request's partitions, and puts them into the answer with their errors.
func partitionsToAdd(v *view, q *kmsg.AddPartitionsToTxnRequest, out *kmsg.AddPartitionsToTxnResponse) (list []*api.GroupPartition, valid bool) {
	valid = true
	for _, t := range q.Topics {
		topic := kmsg.AddPartitionsToTxnResponseTopic{Topic: t.Topic}
		for _, number := range t.Partitions {
			at, code := v.groupPartition(t.Topic, number)
			if topicRef(t.Topic).Name == api.GroupsTopic {
				code = codeTopicAuthorizationFailed // as in Kafka
			}
			list, valid = append(list, at), valid && code == codeNone
			topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: number, ErrorCode: code})
		}
		out.Topics = append(out.Topics, topic)
	}
	return list, valid
}

func setAddCode(out *kmsg.AddPartitionsToTxnResponse, code int16) {
	for _, t := range out.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.ErrorCode == codeNone || code == codeTransactionalIDAuthorizationFailed {
				p.ErrorCode = code
			}
		}
	}
}
