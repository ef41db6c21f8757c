package nemesis

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// DroppedPrefix begins the names of the topics of plan.DropTopic. Their records are not in the history.
const DroppedPrefix = "dropped-"

// busyTopic is a topic that is deleted while writes, a long poll and a move of its replicas are under way. The
// workload deletes only topics with which it is done.
type busyTopic struct {
	*administration
	name    string
	written histories.Value
}

// A busyTopic gets a write every busyPause, from busyLead before its deletion until as long after.
const busyPause, busyLead = 2 * env.Millisecond, 40 * env.Millisecond

func (a *administration) dropTopic(f *plan.Fault) bool {
	t := &busyTopic{administration: a, name: fmt.Sprint(DroppedPrefix, f.Number)}
	q := &api.CreateTopicRequest{Name: t.name, Partitions: 1, SegmentBytes: 4 << 10, ReplicationFactor: int32(a.run.Plan.ReplicationFactor()), Configs: a.run.Plan.KeepAll()}
	if !a.run.Plan.Config.Older { // so that each write waits for a worker
		q.Configs = append(q.Configs, &api.TopicConfig{Name: "compression.type", Value: "snappy"})
	}
	a.run.LogFault(f, t.name, histories.Point)
	a.admin.Do(func(c *core.Client) {
		c.CreateTopic(q, testbed.AdminTimeout, func(result core.Result) {
			if result.Err == nil {
				t.write(c)
				t.drop(f)
			}
		})
	})
	return true
}

func (t *busyTopic) drop(f *plan.Fault) {
	later := func(delay env.Time, do func(*core.Client)) {
		t.run.BeforeHeal(max(delay, 0), func() { t.admin.Do(do) })
	}
	end := env.Time(f.Length) * env.Millisecond
	for at := end - busyLead; at < end+busyLead; at += busyPause {
		later(at, t.write)
	}
	t.run.BeforeHeal(end-env.Time(draw(t.run, f, drawTarget, int64(end/2)+1)), func() {
		t.reassign(&plan.Fault{Number: f.Number, Kind: plan.Reassign, Target: plan.Target{Topic: t.name}})
	})
	later(end-busyLead, func(c *core.Client) {
		c.Fetch(t.name, 0, 0, core.FetchOptions{MinBytes: 1 << 20, MaxWait: env.Second, Timeout: 2 * env.Second}, t.track())
	})
	later(end, func(c *core.Client) { c.DeleteTopic(t.name, testbed.AdminTimeout, t.track()) })
}

func (t *busyTopic) write(c *core.Client) {
	t.written++
	c.Produce(t.name, 0, []batch.Record{{Value: histories.Payload(t.written, 600)}}, core.ProduceOptions{Timeout: env.Second}, t.track())
}
