package clients

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// Answered reports whether all clients are done, and no operation is under way.
func (c *Clients) Answered() bool {
	return !slices.ContainsFunc(c.All, func(one *Client) bool { return !one.done }) && c.run.Pending() == 0 && !c.Pipeline.Missing().Exists()
}

// isProducingDone reports whether the main topic's producers are done, and the pipeline is drained.
func (c *Clients) isProducingDone() bool {
	return !slices.ContainsFunc(c.All, func(one *Client) bool { return one.produces() && !one.done }) && !c.Pipeline.Missing().Exists()
}

func (c *Client) produces() bool { return c.Kind == plan.WorkloadClient || c.Kind == plan.KafkaConsole }

// Missing describes what the clients still have to do, if anything.
func (c *Clients) Missing() testbed.Unmet {
	for _, one := range c.All {
		if !one.done && (one.produces() || c.isProducingDone()) {
			return one.app.Missing()
		}
	}
	return c.Pipeline.Missing()
}

// Measure adds the backlogs of the clients to p: the plan's operations, and the records that groups have to process.
func (c *Clients) Measure(p testbed.Positions) {
	for _, one := range c.All {
		operations := testbed.Backlog{What: "operations", Whose: one.Name()}
		switch app := one.app.(type) {
		case *worker:
			if !app.givesUp {
				p[operations] = -int64(app.runner.Left())
			}
		case *kafkaclient.Client:
			p[operations] = -int64(app.Left())
		}
	}
	// The group of a pipeline's step has the name of the topic that it writes.
	for _, name := range append(c.run.Plan.Pipeline.Topics(), plan.GroupName, plan.KafkaGroupName) {
		for _, o := range c.run.Oracle.CommittedOffsets(name) {
			if t := c.run.Oracle.Meta().TopicByID(o.Partition.Topic); t != nil {
				c.run.MeasureGroup(p, name, testbed.TopicPartition{Topic: t.Name, Number: o.Partition.Number}, o.Offset)
			}
		}
	}
	c.Shares.Measure(p)
}

// watchTimeouts returns a log that also sets givesUp. Kafka's clients need none, because they retry without end.
func (w *worker) watchTimeouts(log runner.Log) runner.Log {
	run, judge := w.clients.run, log.Watch
	log.Watch = func(o runner.Operation) func(core.Result) {
		ended := judge(o)
		return func(r core.Result) {
			if r.Err != nil && r.Err.Code.Retriable() && run.World.Agenda.Now() > run.At(run.Plan.Safety)+run.Liveness()/2 {
				w.givesUp = true
			}
			ended(r)
		}
	}
	return log
}

// Unanswered describes the operation that has waited longest for its answer.
func (c *Clients) Unanswered() testbed.Unmet {
	oldest, later := testbed.NotYet(oracle.About(), "no operation waits for an answer"), make(map[histories.Process]bool)
	for _, e := range slices.Backward(c.run.Recorded.Events) {
		if e.Kind == histories.Noted {
			continue
		}
		if e.Kind == histories.Invoke && !later[e.Process] {
			what := fmt.Sprint(e.Op)
			if e.Op == histories.Produce || e.Op == histories.Fetch {
				what += fmt.Sprintf(" in partition %d of %s", e.Call.Partition, e.Call.Topic)
			}
			about := c.run.AboutPartition(e.Call.Topic, e.Call.Partition, oracle.Clients).ShownBy(e.Index)
			oldest = testbed.NotYet(about, "the oldest operation without an answer (of %d) began %d ms ago: %s",
				c.run.Pending(), env.Time(c.run.Now()-e.Time)/env.Millisecond, what)
		}
		later[e.Process] = true
	}
	return oldest
}

// GiveUp crashes every client that has not finished, and marks it as done.
func (c *Clients) GiveUp() {
	for _, one := range c.All {
		if !one.done {
			one.Crash()
			one.done = true
		}
	}
}
