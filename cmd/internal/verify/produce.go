package verify

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// startProducers writes records at a rate. Each goroutine waits for its record, and several share a client, so
// their records share batches. Those of one partition go on while another has no leader.
func (r *Run) startProducers(t *topic, rate float64) {
	const ratePerGoroutine, mostGoroutines, mostBytes = 20, 2000, 64 << 20
	clients := [...]*kgo.Client{r.newProducer(t), r.newProducer(t)}
	count := min(int(rate/ratePerGoroutine), mostGoroutines, mostBytes/r.config.RecordBytes)
	count = max(count, len(clients)*len(t.partitions))
	every := interval(rate / float64(count))
	for i := range count {
		client, p := clients[i/len(t.partitions)%len(clients)], t.partitions[i%len(t.partitions)]
		r.workers.Go(func() {
			select {
			case <-time.After(rand.N(every)):
			case <-r.load.Done():
			}
			r.repeat(every, func() bool {
				if _, err := r.produce(client, p, p.call(histories.Produce)); err == nil {
					p.acknowledged.Add(1)
				}
				return true
			})
		})
	}
}

func (r *Run) newProducer(t *topic) *kgo.Client {
	var options []kgo.Opt
	if t.plain {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	if t.leaderAck {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()))
	}
	client, _ := r.connect(options...)
	return client
}

// produce writes a new record, and returns its offset.
func (r *Run) produce(client *kgo.Client, p *partition, call histories.Call) (api.Offset, error) {
	call.Values = []histories.Value{r.newValue()}
	record := &kgo.Record{Topic: p.name, Partition: p.number, Value: histories.Payload(call.Values[0], r.config.RecordBytes)}
	complete := r.Invoke(call)
	err := client.ProduceSync(r.alive, record).FirstErr()
	if err == nil && record.Offset < 0 {
		err = errors.New("the acknowledgement has no offset") // old brokers answer a retry so
	}
	complete(histories.Answer{Offset: api.Offset(record.Offset), LogStart: histories.NoOffset}, err)
	return api.Offset(record.Offset), err
}
