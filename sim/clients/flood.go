package clients

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/kafkaclient"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// newFlooder returns a producer of a plan.Overload. It skips the operations that it has not begun when the load ends.
func (c *Clients) newFlooder(one *Client) application {
	o, ops := &c.run.Plan.Overload, c.run.Plan.Flood(one.Index)
	lasts := func() bool { return c.run.World.Agenda.Now() < c.run.At(o.Length) && !c.run.Healed() }
	if one.FloodsWithKafka() {
		return kafkaclient.NewFlooder(one.kafkaConfig(), ops, lasts)
	}
	return &worker{Client: one, runner: runner.New(runner.Config{
		Log: c.logOf(one.Host), Ops: ops, Window: o.Window, Timeout: timeout, Done: one.finish,
		There: func(string, api.Partition) bool { return lasts() },
	})}
}
