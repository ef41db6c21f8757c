// Package pipeline runs the workloads of transactions and compaction: chained steps that read, process and
// write, readers of what they commit, and an operator who interferes. See plan.Pipeline.
//
// The package records their operations, and decides when all work is done. It owns no machine, and
// leaves what a history shows to the checker.
package pipeline

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads"
)

// Pipeline has the workers and readers of a run, and what they share.
type Pipeline struct {
	run   *testbed.Run
	admin func(func(*core.Client))
	// history has the operations of the administrator's client, which never crashes.
	history history
	workers []*worker
	// opens counts the attempts to take each transactional id.
	opens map[string]int
	// last is the latest value that was produced.
	last histories.Value
	// deleted has, for each partition of the last topic, the offset below which records may be deleted.
	deleted []api.Offset
	// errands counts the administrator's writes and transactions that are under way.
	errands int
	// drained is the number of steps whose output is complete and processed; -1 until the heal.
	drained int
	missing testbed.Unmet
}

// New returns the pipeline of a run. admin runs a function on the administrator's client.
func New(run *testbed.Run, admin func(func(*core.Client))) *Pipeline {
	return &Pipeline{
		run: run, admin: admin, history: history{run: run}, drained: -1,
		opens: make(map[string]int), deleted: make([]api.Offset, run.Plan.Pipeline.Width()),
	}
}

// Add makes a worker or a reader, and reports whether its Library has to speak Kafka's protocol. done is
// called when it has ended its work.
func (p *Pipeline) Add(who plan.Client, done func()) (app Application, kafka bool) {
	l, name := &p.run.Plan.Pipeline, who.Name()
	common := process{Pipeline: p, name: name, random: p.stream(name), history: history{run: p.run}, done: done}
	if who.Kind == plan.PipelineReader {
		r := &reader{process: common, kafka: who.Index >= l.Readers}
		return r, r.kafka
	}
	step, number := 0, who.Index
	for ; number >= l.Steps[step].Workers+l.Steps[step].Rivals; step++ {
		number -= l.Steps[step].Workers + l.Steps[step].Rivals
	}
	w := newWorker(common, step, number)
	p.workers = append(p.workers, w)
	return w, w.job.Kafka > 0
}

// Start notes the compacted topic in the history and starts the bystander, if the plan has them.
func (p *Pipeline) Start() {
	l := &p.run.Plan.Pipeline
	if l.Compacts() {
		p.run.Recorder.Note(p.run.Now(), histories.Note{Op: histories.Compaction, Topic: l.LastTopic(), DeleteRetention: tombstoneTime(p.run.Plan)})
	}
	switch {
	case l.Bystander && l.Compacts():
		p.overwrite(p.stream("bystander"))
	case l.Bystander:
		p.standBy(p.stream("bystander"))
	}
}

func (p *Pipeline) stream(purpose string) *prng.Stream {
	return prng.New(p.run.Plan.Seed).Split("pipeline " + purpose)
}

func (p *Pipeline) isServed() bool { return p.run.Oracle.Level(api.MetaGroup) >= api.TransactionLevel }

func (p *Pipeline) lastTopic() string { return p.run.Plan.Pipeline.LastTopic() }

func (p *Pipeline) anyPartition(s *prng.Stream) api.Partition {
	return api.Partition(s.Below(int64(p.run.Plan.Pipeline.Width())))
}

// logEnd is the true end of a partition, with markers and open transactions.
func (p *Pipeline) logEnd(topic string, partition api.Partition) api.Offset {
	return p.run.Oracle.LogEnd(p.groupOf(topic, partition))
}

func (p *Pipeline) groupOf(topic string, partition api.Partition) api.GroupID {
	return p.run.Partition(plan.Target{Topic: topic, Partition: int32(partition)}).Group
}

// newBatch returns a produce of new values to some partition of a topic, and their records.
func (p *Pipeline) newBatch(s *prng.Stream, topic string, count int) (call histories.Call, records []batch.Record) {
	call, records = p.newKeylessBatch(s, topic, count)
	if p.run.Plan.Pipeline.IsCompacted(topic) {
		p.addKeys(s, &call, records)
	}
	if p.run.Plan.Habits.Headers {
		workloads.AddHeaders(records)
	}
	return call, records
}

func (p *Pipeline) newKeylessBatch(s *prng.Stream, topic string, count int) (call histories.Call, records []batch.Record) {
	call = histories.Call{Op: histories.Produce, Topic: topic, Partition: p.anyPartition(s)}
	if topic == p.run.Plan.SideTopic() {
		call.Partition %= plan.SidePartitions
	}
	for i := range count {
		size := s.Below(300)
		if i == 0 && !p.run.Plan.Pipeline.Compacts() && s.Chance(1, 2) {
			size *= 5 // so that many transactions cross the end of a segment
		}
		p.last++
		call.Values, records = append(call.Values, p.last), append(records, batch.Record{Value: histories.Payload(p.last, int(size))})
	}
	return call, records
}

// process is what workers and readers have in common.
type process struct {
	*Pipeline
	name    string
	random  *prng.Stream
	library Library
	history history
	done    func()
}

// Crashed implements Application.
func (p *process) Crashed() { p.history.abandon() }

// pause waits between low and high milliseconds. Once the faults are over, it waits the least.
func (p *process) pause(low, high int64, then func()) {
	if p.run.Healed() {
		high = low
	}
	p.library.After(p.hurried(millis(p.random, low, high)), then)
}

// hurried shortens a pause by the plan's pace, until the heal.
func (p *Pipeline) hurried(pause env.Time) env.Time {
	if p.run.Healed() {
		return pause
	}
	return pause / env.Time(max(p.run.Plan.Pipeline.Pace, 1))
}

func millis(s *prng.Stream, low, high int64) env.Time {
	return env.Time(s.Between(low, high)) * env.Millisecond
}
