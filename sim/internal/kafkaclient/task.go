package kafkaclient

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

// Manner is how a client behaves under a quota.
type Manner struct {
	// Timeout is how long it waits for an answer before it repeats the request on a new connection.
	Timeout env.Time
	// Obeys: it pauses for the throttle time. Reconnects: it opens a connection for each produce.
	Obeys, Reconnects bool
}

// Task makes one request at a time of a topic's first partition, and repeats it until it succeeds. It
// records no history. Call its methods in events of its host.
type Task struct {
	*router
	manner    Manner
	partition place
	resumeAt  env.Time
	timedOut  func()
}

// StartTask starts a task's process. timedOut is called for each request that gets no answer in time.
func StartTask(c Config, topic string, m Manner, timedOut func()) *Task {
	t := &Task{manner: m, partition: placeOf(topic, 0), timedOut: timedOut}
	c.Host.Start(func(place world.Place) env.Process {
		t.router = newRouter(newProcess(c, place), topic)
		t.timeout, t.floors[kmsg.Produce] = m.Timeout, 3 // the first version with batches
		return t.process
	})
	return t
}

// Produce writes a record.
func (t *Task) Produce(value []byte, done func()) {
	data, _ := batch.Encode([]batch.Record{{Value: value, Timestamp: api.Milliseconds(t.clock.Wall())}}, batch.NoProducer, batch.Plain{}) // the record is valid
	q := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(t.timeout / env.Millisecond), Topics: []kmsg.ProduceRequestTopic{{
		Topic: t.partition.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: data}},
	}}}
	t.repeat(q, done, func(c *conn, r kmsg.Response) (code, bool) {
		if t.manner.Reconnects {
			c.hangUp()
		}
		return code(only(c, only(c, r.(*kmsg.ProduceResponse).Topics).Partitions).ErrorCode), true
	})
}

// Fetch reads the first batch.
func (t *Task) Fetch(done func()) {
	q, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	q.ReplicaID, q.MaxWaitMillis, q.MinBytes, p.PartitionMaxBytes = -1, 500, 1, 1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: t.partition.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	t.repeat(q, done, func(c *conn, r kmsg.Response) (code, bool) {
		got := only(c, only(c, r.(*kmsg.FetchResponse).Topics).Partitions)
		return code(got.ErrorCode), len(got.RecordBatches) > 0
	})
}

func (t *Task) repeat(q kmsg.Request, done func(), outcome func(*conn, kmsg.Response) (c code, served bool)) {
	send := func(l leader) {
		c, sentAt := t.connTo(l.address, kmsg.Key(q.Key())), t.clock.Now()
		ask(c, q, func(r kmsg.Response) {
			failure, served := networkException, false
			if r != nil {
				failure, served = outcome(c, r)
				if millis, _ := r.(kmsg.ThrottleResponse).Throttle(); t.manner.Obeys {
					t.resumeAt = t.clock.Now() + env.Time(millis)*env.Millisecond
				}
			} else if t.clock.Now() >= sentAt+t.timeout {
				t.timedOut()
			}
			if failure != none {
				t.failed(kmsg.Key(q.Key()), t.partition, failure)
			} else if served {
				done()
				return
			}
			t.repeat(q, done, outcome)
		})
	}
	t.after(max(t.resumeAt-t.clock.Now(), 0), func() { t.withLeader(t.partition, send) })
}
