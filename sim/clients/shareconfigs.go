package clients

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// shareBounds lets share groups have configs that fit into a run of seconds.
var shareBounds = []*api.TopicConfig{
	{Name: "group.share.min.record.lock.duration.ms", Value: "100"},
	{Name: "group.share.min.session.timeout.ms", Value: "1000"},
	{Name: "group.share.min.heartbeat.interval.ms", Value: "100"},
	{Name: "group.share.min.delivery.count.limit", Value: "1"},
	{Name: "group.share.min.partition.max.record.locks", Value: "1"},
}

// capShares sets the plan's limit on the members of a share group.
func (a *Admin) capShares(done func()) {
	if size := a.run.Plan.ShareSize(); size > 0 {
		a.setSetting("group.share.max.size", fmt.Sprint(size), done)
		return
	}
	done()
}

// configureShares sets the configs of the share groups from an index on, and retries until it succeeds. It comes
// before their topics are created, so that no leader can know a topic and lack the configs.
func (a *Admin) configureShares(index int, done func()) {
	groups := a.run.Plan.ShareGroups()
	if index == len(groups) {
		done()
		return
	}
	q := &api.AlterGroupConfigsRequest{Group: plan.ShareGroupName(index), Set: shareConfigs(groups[index].Configs)}
	next := func() { a.configureShares(index+1, done) }
	configured := next
	if d := groups[index].DeadLetters; d.Used() && !a.run.Plan.Config.Older {
		configured = func() { a.prepareLetters(q.Group, d, next) }
	}
	if q.Set == nil {
		configured()
		return
	}
	a.insist(func(c *core.Client, then func(core.Result)) {
		c.AlterSettings(&api.AlterSettingsRequest{Set: shareBounds}, testbed.AdminTimeout, func(core.Result) {
			c.AlterGroupConfigs(q, testbed.AdminTimeout, then) // it fails if it needs bounds that are not set
		})
	}, configured)
}

func shareConfigs(c plan.ShareConfigs) (list []*api.TopicConfig) {
	set := func(name, value string) {
		if value != "" && value != "0" {
			list = append(list, &api.TopicConfig{Name: name, Value: value})
		}
	}
	set("share.record.lock.duration.ms", fmt.Sprint(c.Lock))
	set("share.session.timeout.ms", fmt.Sprint(c.Session))
	set("share.heartbeat.interval.ms", fmt.Sprint(c.Session/5))
	set("share.delivery.count.limit", fmt.Sprint(c.Deliveries))
	set("share.partition.max.record.locks", fmt.Sprint(c.InFlight))
	set("share.auto.offset.reset", c.Start)
	if c.ReadCommitted {
		set("share.isolation.level", "read_committed")
	}
	return list
}
