package kafka

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
)

// produce appends one batch to each partition. Whatever the acks, a batch counts only when a majority
// has synced it. With acks=0 the gateway waits for that too, so that the client cannot outrun the
// node.
func produce(x *exchange, q *kmsg.ProduceRequest, out *kmsg.ProduceResponse) {
	if q.TransactionID != nil && x.renegotiate() {
		return
	}
	if !x.usesTopicIDs() {
		x.produceBatches(q, out)
		return
	}
	x.withTopicIDs(mapped(q.Topics, func(t kmsg.ProduceRequestTopic) [16]byte { return t.TopicID }), func() { x.produceBatches(q, out) })
}

func (x *exchange) produceBatches(q *kmsg.ProduceRequest, out *kmsg.ProduceResponse) {
	named := make(map[partitionKey]int)
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			named[partitionKey{topicKey{t.Topic, t.TopicID}, p.Partition}]++
		}
	}
	out.Topics = defaults[kmsg.ProduceResponseTopic](len(q.Topics))
	for i, t := range q.Topics {
		topic, answers := x.topicOf(t.Topic, t.TopicID), defaults[kmsg.ProduceResponseTopicPartition](len(t.Partitions))
		out.Topics[i].Topic, out.Topics[i].TopicID, out.Topics[i].Partitions = t.Topic, t.TopicID, answers
		for j, p := range t.Partitions {
			answer := &answers[j]
			answer.Partition, answer.BaseOffset = p.Partition, -1
			answer.ErrorCode, answer.ErrorMessage = checkProduce(q, topic, named[partitionKey{topic.topicKey, p.Partition}], p.Records)
			at := placeOf(topic.topicKey, p.Partition, p.Records)
			if precedence := x.conn.pipelines.received(at); answer.ErrorCode == codeNone {
				request := &api.ProduceRequest{Topic: topic.ref, Partition: p.Partition, Batch: p.Records, KafkaRules: true, Precedence: precedence}
				request.Unacknowledged = q.Acks == 0
				request.Transactor = x.senderOf(q.TransactionID, p.Records)
				x.ask(request, func(r *api.Response) { x.produced(r, request, topic, at, answer) })
			}
		}
	}
	if c := x.conn; c.admission.resumeAt > c.now {
		x.then(func() { out.ThrottleMillis = c.millisUntil(c.admission.resumeAt) })
	}
	if q.Acks == 0 {
		x.then(func() { x.withholdAnswer(out) })
	}
}

// checkProduce returns the error of a batch that need not reach the node. The request names the
// batch's partition the given number of times.
func checkProduce(q *kmsg.ProduceRequest, topic *namedTopic, times int, records []byte) (int16, *string) {
	switch {
	case q.Acks < -1 || q.Acks > 1:
		return codeInvalidRequiredAcks, new("acks is -1, 0 or 1")
	case q.TransactionID == nil && isTransactional(records):
		return codeTransactionalIDAuthorizationFailed, new("the batch belongs to a transaction, but the request has no transactional id")
	case topic.ref == nil:
		return topic.refusal, new("the node finds no topic with this id; refresh the metadata")
	case topic.ref.Name == api.GroupsTopic:
		return codeInvalidTopic, new("the topic is internal, and takes no records")
	case times > 1:
		return codeInvalidRequest, new("the request names the partition more than once; send one batch for each")
	}
	return checkBatch(records, q.Version)
}

func (x *exchange) produced(r *api.Response, q *api.ProduceRequest, topic *namedTopic, at place, out *kmsg.ProduceResponseTopicPartition) {
	e := r.GetError()
	out.ErrorCode, out.ErrorMessage = topic.code(q.Partition, produceCode(e, x.request.GetVersion())), errorMessage(e)
	if q.Transactor != nil && (out.ErrorCode == codeInvalidProducerEpoch || out.ErrorCode == codeInvalidTxnState || out.ErrorCode == codePolicyViolation) {
		out.ErrorCode = transactionCode(x.request, e, out.ErrorCode)
		return // the transaction is over, whatever the log holds
	}
	for _, index := range e.GetRefusedRecords() {
		out.ErrorRecords = append(out.ErrorRecords, kmsg.ProduceResponseTopicPartitionErrorRecord{RelativeOffset: index})
	}
	switch out.ErrorCode {
	case codeNotLeaderOrFollower:
		if e.LeaderId != 0 && x.request.GetVersion() >= produceHintsFrom {
			x.redirectProducer(q.Topic, out)
		}
	case codeNone:
		x.conn.pipelines.acknowledged(at)
		out.BaseOffset, out.LogStartOffset = r.GetProduce().GetBaseOffset(), r.GetProduce().GetLogStart()
		out.LogAppendTime = cmp.Or(r.GetProduce().GetAppendTime(), -1)
	case codeUnknownProducerID, codeOutOfOrderSequenceNumber, codeInvalidProducerEpoch, codeInvalidTxnState, codeInvalidRecord, codeInvalidTimestamp:
		// The log start tells a producer whether retention has taken its records. It is 0 if the node
		// cannot say, because with -1 Java's client repeats the batch until it times out.
		x.ask(&api.ListOffsetsRequest{Topic: q.Topic, Partition: out.Partition, Spec: api.OffsetSpec_EARLIEST}, func(r *api.Response) {
			out.LogStartOffset = r.GetListOffsets().GetOffset()
		})
	}
}

func (x *exchange) redirectProducer(topic *api.TopicRef, out *kmsg.ProduceResponseTopicPartition) {
	x.hintLeader(topic, out.Partition, func(leader, epoch int32) {
		out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = leader, epoch
		x.response.(*kmsg.ProduceResponse).Brokers = mapped(x.hints.nodes, func(b kmsg.MetadataResponseBroker) kmsg.ProduceResponseBroker {
			return kmsg.ProduceResponseBroker(b)
		})
	})
}

// produceCode keeps apart what was certainly not appended, and what may have been: only the latter
// is REQUEST_TIMED_OUT.
func produceCode(e *api.Error, version int16) int16 {
	switch code := e.GetCode(); {
	case !code.Definite():
		return errorCodeOr(e, codeRequestTimedOut)
	case code == api.Code_OVERLOADED, code == api.Code_COORDINATOR_UNAVAILABLE, code == api.Code_STORAGE_FULL && version < 4:
		return codeNotEnoughReplicas
	}
	return errorCodeOr(e, codeNotLeaderOrFollower)
}

// withholdAnswer ends a produce with acks=0. An error closes the connection, because nothing else
// makes the client refresh its metadata.
func (x *exchange) withholdAnswer(out *kmsg.ProduceResponse) {
	x.response = nil
	for _, t := range out.Topics {
		for _, p := range t.Partitions {
			if p.ErrorMessage != nil {
				x.hangUp(errors.New("a batch with acks=0 has failed: " + *p.ErrorMessage))
				return
			}
		}
	}
}
