package verify

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// startProducers writes records at a rate. Each goroutine waits for its records, and several share a client, so
// their records share batches. Those of one partition go on while another has no leader. The goroutines of the
// second client save records up, so that some batches are large.
func (r *Run) startProducers(t *topic, rate float64) {
	const ratePerGoroutine, mostGoroutines, mostBytes = 20, 2000, 64 << 20
	const longestPause = 2 * time.Second
	clients := [...]*kgo.Client{r.newProducer(t), r.newProducer(t)}
	count := min(int(rate/ratePerGoroutine), mostGoroutines, mostBytes/r.config.RecordBytes)
	count = max(count, len(clients)*len(t.partitions))
	every := interval(rate / float64(count))
	largestBurst := max(1, min(int(longestPause/every), mostBytes/count/r.config.RecordBytes))
	for i := range count {
		which := i / len(t.partitions) % len(clients)
		p := t.partitions[i%len(t.partitions)]
		r.workers.Go(func() {
			select {
			case <-time.After(rand.N(every)):
			case <-r.load.Done():
			}
			saved, burst := 0, 1
			r.repeat(every, func() bool {
				saved++
				if saved < burst {
					return true
				}
				r.produceBurst(clients[which], p, saved)
				saved = 0
				if which > 0 {
					burst = 1 + rand.N(1+rand.N(largestBurst))
				}
				return true
			})
		})
	}
}

// produceBurst writes records at once. Each is an operation of its own, because the client decides where a batch ends.
func (r *Run) produceBurst(client *kgo.Client, p *partition, records int) {
	var writers sync.WaitGroup
	for range records {
		writers.Go(func() {
			if _, err := r.produce(client, p, p.call(histories.Produce)); err == nil {
				p.acknowledged.Add(1)
			}
		})
	}
	writers.Wait()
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
	record := r.nextRecord(p, &call)
	return r.send(client, call, record)
}

// send writes the record of a call, and returns its offset.
func (r *Run) send(client *kgo.Client, call histories.Call, record *kgo.Record) (api.Offset, error) {
	complete := r.Invoke(call)
	err := client.ProduceSync(r.alive, record).FirstErr()
	r.codecs.learn(err)
	if err == nil && record.Offset < 0 {
		err = errors.New("the acknowledgement has no offset") // old brokers answer a retry so
	}
	complete(histories.Answer{Offset: api.Offset(record.Offset), LogStart: histories.NoOffset}, err)
	return api.Offset(record.Offset), err
}
