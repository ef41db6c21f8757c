package verify

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

// probeFailovers writes a record to each new leader of a partition, and then asks the former one for the end.
// The other clients seldom do that in time, because they still wait for the former leader.
func (r *Run) probeFailovers(p *partition) {
	former := p.leader.Load()
	r.repeat(r.config.pollInterval(), func() bool {
		if leader := p.leader.Load(); leader != former && r.produceAt(p, leader) == nil {
			_ = r.readEnd(p, former) // the history has the error
			former = leader
		}
		return true
	})
}

// produceAt sends a new record to one broker, without retries.
func (r *Run) produceAt(p *partition, broker int32) error {
	call := p.call(histories.Produce)
	data, err := encodeBatch([]*kgo.Record{r.nextRecord(p, &call)}, batch.NoProducer)
	if err != nil {
		return err
	}
	return r.sendBatch(p, broker, call, data)
}

// sendBatch sends the batch of a call to one broker, without retries.
func (r *Run) sendBatch(p *partition, broker int32, call histories.Call, data []byte) (err error) {
	answer := histories.Answer{LogStart: histories.NoOffset}
	complete := r.Invoke(call)
	defer func() { complete(answer, err) }()
	q := kmsg.NewPtrProduceRequest()
	q.Acks = -1
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: p.name, TopicID: *p.id.Load(), Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.number, Records: data}}}}
	response, err := q.RequestWith(r.alive, r.client.Broker(int(broker)))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return cmp.Or(err, errNoAnswer)
	}
	got := response.Topics[0].Partitions[0]
	answer.Offset = api.Offset(got.BaseOffset)
	return kerr.ErrorForCode(got.ErrorCode)
}
