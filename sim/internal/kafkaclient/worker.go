package kafkaclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// window is how many operations a worker has under way. It is above maxInflight, so that a burst of
// operations fills a partition's pipeline.
const window = 12

// NewWorker returns a client that carries out operations of a workload.
func NewWorker(c Config, ops []workloads.Op) *Client {
	return &Client{config: c, launch: func(p *process) application {
		r := newRouter(p, c.Run.Plan.Subscription()...)
		w := &worker{router: r, producer: newProducer(r), consumer: newConsumer(r), left: &ops}
		for _, partition := range c.Run.PartitionsOf(r.topics[1:]...) {
			w.others = append(w.others, &cursor{partition: partition})
		}
		w.alarm.Do = w.step
		return w
	}}
}

type worker struct {
	*router
	producer *producer
	consumer *consumer
	// left are the operations that no process of the client has begun.
	left *[]workloads.Op
	// running are the operations under way, oldest first.
	running []*workloads.Op
	alarm   timers.Timer
	// cursors has the position of workloads.Poll in each partition of the main topic, by its number. others
	// has those in the other topics.
	cursors, others []*cursor
}

// main returns a partition of the workload's main topic.
func (w *worker) main(number api.Partition) place { return place{Topic: w.topics[0], Number: number} }

// step begins the operations that are due.
func (w *worker) step() {
	for len(*w.left) > 0 && len(w.running) < window {
		op := &(*w.left)[0]
		if pause := env.Time(op.At - w.Run.Now()); pause > 0 {
			w.timers.Set(&w.alarm, w.clock.Now()+pause)
			return
		}
		*w.left, w.running = (*w.left)[1:], append(w.running, op)
		w.begin(op, func() { w.end(op) })
	}
	if len(w.running) == 0 {
		w.Done()
	}
}

func (w *worker) end(op *workloads.Op) {
	if len(w.running) == window || len(*w.left) == 0 {
		w.timers.Set(&w.alarm, w.clock.Now())
	}
	w.running = slices.DeleteFunc(w.running, func(other *workloads.Op) bool { return other == op })
}

func (w *worker) begin(op *workloads.Op, done func()) {
	partition := w.main(op.Partition)
	if !isServed(w.Run) || w.Run.GroupOf(partition) == 0 {
		w.router.refresh(func() {}) // a real client would ask, too
		done()
		return
	}
	switch op.Action {
	case workloads.Produce, workloads.ProducePlain, workloads.ProduceNone:
		if w.Run.Plan.Habits.Restless && len(w.running) == 1 && w.random.Chance(1, 8) {
			w.producer.dropID()
		}
		w.producer.produce(op, done)
	case workloads.Init, workloads.Renew:
		w.producer.repeat(done)
	case workloads.Poll:
		w.poll(op, done)
	case workloads.Tail:
		w.tail(op, done)
	case workloads.Reread, workloads.Beyond:
		w.consumer.fetch(&cursor{partition: partition, offset: w.offsetOf(op), guessed: op.Action == workloads.Beyond}, nil, op.Wait, done)
	case workloads.Earliest:
		w.consumer.list(partition, api.OffsetSpec_EARLIEST, func(api.Offset) { done() })
	case workloads.Latest:
		w.consumer.list(partition, api.OffsetSpec_LATEST, func(api.Offset) { done() })
	case workloads.AtTime:
		w.consumer.seek(partition, op.Stamp, done)
	case workloads.Trim, workloads.TrimAll:
		w.router.withLeader(partition, func(l leader) { w.trim(w.connTo(l.address, kmsg.Metadata), op, done) })
	default:
		panic(fmt.Sprintf("kafkaclient: unknown action %q", op.Action))
	}
}

// poll reads on in all partitions that have the same leader as the operation's.
func (w *worker) poll(op *workloads.Op, done func()) {
	for int(op.Partition) >= len(w.cursors) {
		w.cursors = append(w.cursors, &cursor{partition: w.main(api.Partition(len(w.cursors)))})
	}
	if at := w.cursors[op.Partition]; !at.busy {
		w.consumer.fetch(at, slices.Concat(w.others, w.cursors), op.Wait, done)
		return
	}
	done()
}

// tail fetches at the ends of the logs. They come from the newest replicas, as if another application
// had passed them on. So the node that this client takes for the leader may not have got so far.
func (w *worker) tail(op *workloads.Op, done func()) {
	var ends []*cursor
	for _, partition := range w.Run.PartitionsOf(w.topics[0]) {
		_, end := w.Cluster.LogBounds(partition.Number)
		ends = append(ends, &cursor{partition: partition, offset: end})
	}
	w.consumer.fetch(ends[op.Partition], ends, op.Wait, done)
}

// offsetOf returns the offset that an operation names.
func (w *worker) offsetOf(op *workloads.Op) api.Offset {
	start, end := w.Cluster.LogBounds(op.Partition)
	switch op.Action {
	case workloads.Beyond:
		return end + api.Offset(op.Count)
	case workloads.TrimAll:
		return -1
	}
	return start + (end-start)*api.Offset(min(op.Part, 1000))/1000
}

func (w *worker) trim(c *conn, op *workloads.Op, done func()) {
	partition, before := w.main(op.Partition), w.offsetOf(op)
	sent := w.Run.World.Agenda.Now()
	recorded := w.history.invokeOn(partition, histories.Call{Op: histories.DeleteRecords, Offset: before})
	q := &kmsg.DeleteRecordsRequest{TimeoutMillis: int32(w.timeout / env.Millisecond), Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: partition.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: int32(op.Partition), Offset: int64(before)}},
	}}}
	ask(c, q, func(a *kmsg.DeleteRecordsResponse) {
		p := kmsg.DeleteRecordsResponseTopicPartition{ErrorCode: int16(networkException)}
		if a != nil {
			p = only(c, only(c, a.Topics).Partitions)
		}
		switch e := code(p.ErrorCode); {
		case e == none:
			w.history.ok(recorded, histories.Answer{LogStart: api.Offset(p.LowWatermark)})
		case e == policyViolation && slices.ContainsFunc(w.Run.Plan.Faults, func(f plan.Fault) bool { return f.Alias() == plan.CleanupPolicy || f.Name == plan.DefaultPolicy }):
			w.history.fail(recorded, e.recorded())
		case e == offsetOutOfRange && w.Run.Oracle.IsBeyondARecoveredLog(w.Run.GroupOf(partition), before, sent):
			w.history.fail(recorded, e.recorded())
		default:
			w.router.failed(kmsg.DeleteRecords, partition, e)
			w.history.info(recorded, e.recorded())
		}
		done()
	})
}

// check repeats the last batches, and finds the leader of each partition.
func (w *worker) check(done func()) {
	all := w.all()
	each := countdown(len(all)+1, done)
	w.producer.repeat(each)
	for _, partition := range all {
		w.consumer.list(partition, api.OffsetSpec_LATEST, func(api.Offset) { each() })
	}
}

func (w *worker) crashed() { w.running = nil }

func (w *worker) missing() testbed.Unmet {
	if len(w.running) == 0 {
		return testbed.NotYet(oracle.About(oracle.Clients), "it waits for the answers of its last check, or for the time of %d operations", len(*w.left))
	}
	op := w.running[0]
	return testbed.NotYet(w.about(w.main(op.Partition), oracle.Clients), "its operation %d, %s in %v, has not ended, and %d have not begun",
		op.Number, op.Action, w.main(op.Partition), len(*w.left))
}
