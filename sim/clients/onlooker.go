package clients

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads/runner"
)

// onlookerPause is the interval between reads by the extra client that reads other clients' topics;
// see startOnlooker.
const onlookerPause = 100 * env.Millisecond

// startOnlooker starts the onlooker, an extra client that reads private topics while they are
// deleted and recreated. A private topic (Op.Own) belongs to one client of the workload.
func (c *Clients) startOnlooker() {
	known, places := map[runner.Place]bool{}, []runner.Place(nil)
	for i := range c.run.Plan.Operations {
		op := &c.run.Plan.Operations[i]
		if at := (runner.Place{Topic: op.Topic, Partition: op.Partition}); op.Own && !known[at] {
			known[at] = true
			places = append(places, at)
		}
	}
	if len(places) == 0 {
		return
	}
	o := runner.NewOnlooker(runner.OnlookerConfig{
		Log: c.log(), Places: places, Recorded: c.ownTopic, Pause: onlookerPause,
		Until: histories.Time(c.run.Plan.Safety) * histories.Time(env.Millisecond),
	})
	host := c.run.ClientHost("onlooker")
	c.startCore(host, longAttempt)
	host.Do(func(p env.Process) { o.Start(p.(*core.Client)) })
}

// ownTopic returns the history's name for a topic that a client of the workload created for itself.
// It returns "" until that client has learned that the creation succeeded.
func (c *Clients) ownTopic(id api.TopicID) string {
	for _, w := range c.workers {
		if name := w.runner.Recorded(id); name != "" {
			return name
		}
	}
	return ""
}

// StartOther starts one more client, with its own bootstrap addresses. The client asks for metadata
// once.
func (c *Clients) StartOther(name string, bootstrap []env.Endpoint) {
	host := c.run.ClientHost(name)
	c.startCoreAt(host, bootstrap, shortAttempt)
	host.Do(func(p env.Process) {
		p.(*core.Client).Metadata(&api.MetadataRequest{}, timeout, func(core.Result) {})
	})
}
