package clients

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// askForSpare asks for two replicas as a Kafka client does, if that must give the plan's three. After a
// recovery it need not, because nodes are still joining.
func (a *Admin) askForSpare(q *api.CreateTopicRequest) {
	if p := a.run.Plan; p.Config.SpareReplicas && !p.Config.Older && p.ReplicationFactor() == plan.SturdyVoters && a.run.Former == nil {
		q.ReplicationFactor, q.Spare = 2, true
	}
}

// throttle sets the plan's throttled rates, and lists all replicas of a topic that is yet to be created. So
// a node that knows the topic knows the rates.
func (a *Admin) throttle(topic *api.CreateTopicRequest, done func()) {
	c, q := &a.run.Plan.Config, &api.AlterSettingsRequest{}
	add := func(side string, rate int64) {
		if rate > 0 && !c.Older {
			q.Set = append(q.Set, &api.TopicConfig{Name: side + ".replication.throttled.rate", Value: fmt.Sprint(rate)})
			topic.Configs = append(topic.Configs, &api.TopicConfig{Name: side + ".replication.throttled.replicas", Value: "*"})
		}
	}
	add("leader", c.LeaderThrottle)
	add("follower", c.FollowerThrottle)
	a.setRates(q, done)
}

func (a *Admin) setRates(q *api.AlterSettingsRequest, done func()) {
	if len(q.Set) == 0 {
		done()
		return
	}
	a.Do(func(c *core.Client) {
		c.AlterSettings(q, testbed.AdminTimeout, func(result core.Result) {
			if result.Err == nil {
				done()
				return
			}
			a.run.World.Agenda.After(adminPause, func() { a.setRates(q, done) })
		})
	})
}
