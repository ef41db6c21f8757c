package pipeline

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// drainEvery is the time between two looks at what is left to do.
const drainEvery = 200 * env.Millisecond

// Drain is called at the heal. It stops the first step, and then each further one that has processed
// all its input. It asks the cluster as an operator would.
func (p *Pipeline) Drain() {
	if p.drained = 0; !p.isServed() {
		p.drained = len(p.run.Plan.Pipeline.Steps)
	}
	if p.drained < len(p.run.Plan.Pipeline.Steps) {
		p.await(testbed.NotYet(oracle.About(oracle.Clients), "the pipeline's administrator has got no answer"))
	}
}

// Missing describes what Drain waits for, if anything.
func (p *Pipeline) Missing() testbed.Unmet { return p.missing }

func (p *Pipeline) await(missing testbed.Unmet) {
	p.missing = missing
	p.run.World.Agenda.After(drainEvery, func() { p.admin(p.look) })
}

func (p *Pipeline) look(c *core.Client) {
	if p.run.Plan.Unrestricted { // a step's input may be unreadable, so all stop at once
		p.drained = len(p.run.Plan.Pipeline.Steps)
	}
	busy := slices.IndexFunc(p.workers, func(w *worker) bool { return w.isOver() && !w.stopped })
	switch {
	case busy >= 0:
		w := p.workers[busy]
		p.await(testbed.NotYet(oracle.About(oracle.Clients).On(env.Endpoint(w.name)), "worker %s of %s still waits for a call; its last error: %v", w.name, w.job.ID, w.lastError))
	case p.errands > 0:
		p.await(p.missing)
	case p.drained < len(p.run.Plan.Pipeline.Steps):
		p.lookAtPartition(c, 0)
	default:
		p.lookAtTransactions(c)
	}
}

// ask returns a callback that passes an answer on. After an error, it looks again later.
func (p *Pipeline) ask(what string, about oracle.Subject, then func(*api.Response)) func(core.Result) {
	return func(r core.Result) {
		if r.Err != nil {
			p.await(testbed.NotYet(about, "%s cannot be read: %v", what, r.Err))
			return
		}
		then(r.Response)
	}
}

// lookAtPartition goes through the output of the step that was stopped last, from a partition on.
func (p *Pipeline) lookAtPartition(c *core.Client, partition api.Partition) {
	if int(partition) == p.run.Plan.Pipeline.Width() {
		p.drained++
		p.look(c)
		return
	}
	topic := plan.StepName(p.drained)
	about, end := p.run.AboutPartition(topic, partition), p.logEnd(topic, partition)
	c.Fetch(topic, partition, end, core.FetchOptions{}, p.ask("topic "+topic, about, func(r *api.Response) {
		switch stable := api.Offset(r.GetFetch().GetHighWatermark()); {
		case stable < end:
			p.await(testbed.NotYet(about, "a transaction hangs in %s/%d: the stable offset is %d, and the log ends at %d", topic, partition, stable, end))
		case topic == p.lastTopic():
			p.lookAtPartition(c, partition+1)
		default:
			p.lookAtOffset(c, histories.GroupOffset{Topic: topic, Partition: partition})
		}
	}))
}

// lookAtOffset goes on if the next step has committed the last record of a partition.
func (p *Pipeline) lookAtOffset(c *core.Client, at histories.GroupOffset) {
	group, about := plan.StepName(p.drained+1), p.run.AboutPartition(at.Topic, at.Partition, oracle.Consumers)
	c.ListOffsets(at.Topic, at.Partition, api.OffsetSpec_LATEST, 0, p.ask("topic "+at.Topic, about, func(r *api.Response) {
		latest := api.Offset(r.GetListOffsets().GetOffset())
		p.fetchOffset(c, group, at, p.ask("the offsets of group "+group, about, func(r *api.Response) {
			if committed := max(offsetIn(r), 0); committed < latest {
				w := p.workers[slices.IndexFunc(p.workers, func(w *worker) bool { return w.job.Group == group })]
				p.await(testbed.NotYet(about, "group %s has processed %s/%d up to offset %d of %d; the last error of its worker %s: %v",
					group, at.Topic, at.Partition, committed, latest, w.name, w.lastError))
				return
			}
			p.lookAtPartition(c, at.Partition+1)
		}))
	}))
}

func (p *Pipeline) lookAtTransactions(c *core.Client) {
	c.ListTransactions(0, p.ask("the list of transactions", oracle.About(), func(r *api.Response) {
		all := r.GetListTransactions().GetTransactions()
		p.missing = testbed.Unmet{}
		if i := slices.IndexFunc(all, isOpen); i >= 0 {
			p.await(testbed.NotYet(oracle.About(), "transaction %d of %s hangs in the state %s", all[i].GetNumber(), all[i].GetTransactionalId(), all[i].GetState()))
		}
	}))
}

func isOpen(t *api.TransactionInfo) bool {
	return !slices.Contains([]string{"Empty", "CompleteCommit", "CompleteAbort"}, t.GetState())
}

// ReadOffsets adds the committed offsets of all steps to the history.
func (p *Pipeline) ReadOffsets(c *core.Client) {
	for step := 1; step < len(p.run.Plan.Pipeline.Steps); step++ {
		for partition := range p.run.Plan.Pipeline.Width() {
			p.fetchOffset(c, plan.StepName(step), histories.GroupOffset{Topic: plan.StepName(step - 1), Partition: api.Partition(partition)}, ignore)
		}
	}
}

func ignore(core.Result) {}

// fetchOffset reads a group's committed offset in a partition, and records it.
func (p *Pipeline) fetchOffset(c *core.Client, group string, at histories.GroupOffset, done func(core.Result)) {
	ended := p.history.invoke(histories.Call{Op: histories.FetchOffset, Group: group, Topic: at.Topic, Partition: at.Partition})
	c.FetchOffsets(group, []*api.GroupPartition{p.partitionOf(at)}, 0, func(r core.Result) {
		ended(histories.Answer{Offset: offsetIn(r.Response)}, Outcome{Code: r.Err.GetCode()})
		done(r)
	})
}

func (p *Pipeline) partitionOf(at histories.GroupOffset) *api.GroupPartition {
	return &api.GroupPartition{TopicId: uint64(p.run.Oracle.Meta().TopicByName(at.Topic).ID), Partition: int32(at.Partition)}
}

func offsetIn(r *api.Response) api.Offset {
	if all := r.GetFetchOffsets().GetOffsets(); len(all) > 0 {
		return api.Offset(all[0].GetOffset())
	}
	return histories.NoOffset
}
