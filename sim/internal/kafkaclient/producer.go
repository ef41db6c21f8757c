package kafkaclient

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// maxInflight is how many batches of a partition an idempotent producer has in flight.
const maxInflight = 5

// producer writes batches. A request has one batch for each of several partitions.
type producer struct {
	*router
	// transactor is nil unless the batches are transactional. The producer then lasts for one epoch.
	transactor *transactor
	codec      batch.Codec
	// id is 0 until InitProducerId has given one. initializing: that request has been begun.
	id           api.ProducerID
	initializing bool
	// writers are sorted by partition.
	writers []*writer
	linger  env.Time
	flusher timers.Timer
	// maxBatches limits the batches in a request, unless it is 0.
	maxBatches int
}

// attempt is one batch in a request.
type attempt struct {
	partition place
	data      []byte
	done      func(code, histories.Answer)
}

func newProducer(p *router) *producer {
	codecs := []batch.Codec{batch.Plain{}, testbed.Codec(batch.Gzip), testbed.Codec(batch.Snappy), testbed.Codec(batch.LZ4)}
	r := &producer{router: p, codec: pick(p.random, codecs), linger: p.drawMillis(0, 5)}
	r.flusher.Do = r.flush
	p.floors[kmsg.Produce] = max(3, p.floors[kmsg.Produce]) // like Kafka, the gateway advertises older versions than it serves
	const zstdVersion = 7
	if v, drawn := p.versions[kmsg.Produce]; (!drawn || v >= zstdVersion) && p.varies(1, 5) {
		r.codec, p.floors[kmsg.Produce] = testbed.Codec(batch.Zstd), max(zstdVersion, p.floors[kmsg.Produce])
	}
	return r
}

// produce writes the records of an operation as one batch. With a side topic, the last one often goes there.
func (r *producer) produce(op *workloads.Op, done func()) {
	count := op.Count
	if r.Run.Plan.Habits.SeveralTopics && count > 1 && r.random.Chance(1, 2) {
		count, done = count-1, countdown(2, done)
		r.producePart(placeOf(r.Run.Plan.SideTopic(), int32(r.random.Below(plan.SidePartitions))), op, [2]int{count, op.Count}, done)
	}
	r.producePart(placeOf(r.topics[0], int32(op.Partition)), op, [2]int{0, count}, done)
}

// producePart writes the records of an operation from span[0] up to span[1].
func (r *producer) producePart(partition place, op *workloads.Op, span [2]int, done func()) {
	b, call := &pending{done: done, offset: histories.NoOffset}, histories.Call{Op: histories.Produce}
	call.MayStamp = r.Run.Plan.SetsConfig("message.timestamp.type")
	for i := span[0]; i < span[1]; i++ {
		stamp := cmp.Or(op.Time(i), api.Milliseconds(r.clock.Wall()))
		b.records = append(b.records, batch.Record{Key: []byte{}, Value: op.Payload(i), Timestamp: stamp})
		if r.Run.Plan.NeedsKeys() {
			b.records[i-span[0]].Key = op.Key(i)
		}
		call.Values, call.Times = append(call.Values, op.Value(i)), append(call.Times, int64(stamp))
	}
	if r.Run.Plan.Habits.Headers && !op.Forged {
		workloads.AddHeaders(b.records)
	}
	if op.Action == workloads.ProduceNone {
		call.Acks = api.Acks_NONE
	}
	b.op = r.history.invokeOn(partition, call)
	switch op.Action {
	case workloads.ProduceNone:
		r.produceOnce(partition, b, 0)
	case workloads.ProducePlain:
		r.produceOnce(partition, b, 1)
	default:
		r.writer(partition).add(b)
	}
}

// produceOnce sends a batch without a producer id, and so without retries.
func (r *producer) produceOnce(partition place, b *pending, acks int16) {
	once := attempt{partition, r.encode(b, batch.Producer{}), func(c code, a histories.Answer) {
		switch {
		case c == none:
			r.history.ok(b.op, a)
		case r.refusesBatch(c):
			r.history.fail(b.op, c.recorded())
		case acks == 0:
			r.history.info(b.op, api.Code_TIMED_OUT)
		case c == notLeaderOrFollower || c == notEnoughReplicas: // unlike Kafka's, ours mean "not written"
			r.router.failed(kmsg.Produce, partition, c)
			r.history.fail(b.op, api.Code_NOT_LEADER)
		default:
			r.router.failed(kmsg.Produce, partition, c)
			r.history.info(b.op, c.recorded())
		}
		b.done()
	}}
	r.router.withLeader(partition, func(l leader) { r.send(r.connTo(l.address, kmsg.Produce), acks, []attempt{once}) })
}

// refusesBatch reports whether an error is about a batch's contents. Plans lower the limit of batches,
// and set clocks wrong.
func (p *process) refusesBatch(c code) bool {
	return c == messageTooLarge || c == invalidTimestamp || c == invalidRecord && p.Run.Plan.SetsConfig(plan.RecordBytes)
}

func (r *producer) writer(partition place) *writer {
	i, found := slices.BinarySearchFunc(r.writers, partition, func(w *writer, p place) int { return comparePlaces(w.partition, p) })
	if !found {
		r.writers = slices.Insert(r.writers, i, &writer{producer: r, partition: partition})
	}
	return r.writers[i]
}

// firstSequence is where an epoch's sequences begin. Every other producer acts as one that all
// partitions have forgotten, because no run is long enough for that to happen. An overload has none,
// because the refusal of each first batch would take most of its few seconds.
func (r *producer) firstSequence(epoch api.Epoch) api.Sequence {
	if epoch > 0 || r.id%2 == 0 || r.Run.Plan.Config.Older || r.Run.Plan.Overload.Used() {
		return 0
	}
	return 1000
}

// dropID makes the next batch ask for a new producer id. No batch may be under way.
func (r *producer) dropID() { r.id, r.initializing, r.writers = 0, false, nil }

// repeat sends the last batches of each idle partition again, as if their answers had been lost.
func (r *producer) repeat(done func()) {
	each := countdown(len(r.writers)+1, done)
	for _, w := range r.writers {
		w.repeat(each)
	}
	each()
}

func (r *producer) flushSoon() { r.timers.Set(&r.flusher, r.clock.Now()+r.linger) }

// flush sends all batches that may be sent.
func (r *producer) flush() {
	if r.id == 0 {
		if !r.initializing {
			r.initializing = true
			r.initialize(r.history.invoke(histories.Call{Op: histories.InitProducer}))
		}
		return
	}
	for _, w := range r.writers {
		for c := w.nextConn(); c != nil; c = w.nextConn() {
			r.sendNext(c)
		}
	}
}

func (r *producer) initialize(op histories.Process) {
	ask(r.anyNode(), kmsg.NewPtrInitProducerIDRequest(), func(a *kmsg.InitProducerIDResponse) {
		a = cmp.Or(a, &kmsg.InitProducerIDResponse{ErrorCode: int16(networkException)})
		if a.ErrorCode != 0 {
			r.expect(kmsg.InitProducerID, code(a.ErrorCode), coordinatorErrors)
			r.after(r.backoff, func() { r.initialize(op) })
			return
		}
		r.id = api.ProducerID(a.ProducerID)
		r.history.ok(op, histories.Answer{Producer: r.id, Epoch: api.Epoch(a.ProducerEpoch)})
		r.flush()
	})
}

// sendNext sends the next batch of each partition that uses a connection. Now and then it hangs up
// before the answer, as a client does whose request times out. The retry then races with the original.
func (r *producer) sendNext(c *conn) {
	var attempts []attempt
	for _, w := range r.writers {
		if w.nextConn() == c && (r.maxBatches == 0 || len(attempts) < r.maxBatches) {
			attempts = append(attempts, w.take())
		}
	}
	r.send(c, -1, attempts)
	if !r.Run.Healed() && r.random.Chance(1, 50) {
		r.after(r.drawMillis(0, 3), c.hangUp)
	}
}

func (r *producer) send(c *conn, acks int16, attempts []attempt) {
	asked := mapped(attempts, func(a attempt) place { return a.partition })
	topics := nest(asked, func(name string, list []kmsg.ProduceRequestTopicPartition) kmsg.ProduceRequestTopic {
		return kmsg.ProduceRequestTopic{Topic: name, Partitions: list}
	}, func(i int, number int32) kmsg.ProduceRequestTopicPartition {
		return kmsg.ProduceRequestTopicPartition{Partition: number, Records: attempts[i].data}
	})
	q := &kmsg.ProduceRequest{Acks: acks, TimeoutMillis: int32(r.timeout / env.Millisecond), Topics: topics}
	if r.transactor != nil {
		q.TransactionID = &r.transactor.job.ID
		c.mayStraggle(atEnd)
	}
	ask(c, q, func(answer *kmsg.ProduceResponse) {
		entries := slices.Repeat([]kmsg.ProduceResponseTopicPartition{{ErrorCode: int16(networkException)}}, len(asked))
		if answer != nil {
			entries = match(c, asked, answer.Topics,
				func(t kmsg.ProduceResponseTopic) (string, []kmsg.ProduceResponseTopicPartition) {
					return t.Topic, t.Partitions
				},
				func(p kmsg.ProduceResponseTopicPartition) int32 { return p.Partition })
		}
		for i, p := range entries {
			old := r.leaders[asked[i]]
			attempts[i].done(code(p.ErrorCode), histories.Answer{Offset: api.Offset(p.BaseOffset), LogStart: api.Offset(p.LogStartOffset), Time: max(p.LogAppendTime, 0)})
			if l := p.CurrentLeader; l.LeaderID > 0 {
				r.followHint(c, hint{asked[i], l.LeaderID, l.LeaderEpoch}, old, mapped(answer.Brokers, brokerOf))
			}
		}
	})
}

func (r *producer) encode(b *pending, identity batch.Producer) []byte {
	identity.Transactional = r.transactor != nil
	data, err := batch.Encode(b.records, identity, r.codec)
	if err != nil {
		panic(fmt.Sprintf("kafkaclient: a batch of %d records cannot be encoded: %v", len(b.records), err))
	}
	return data
}
