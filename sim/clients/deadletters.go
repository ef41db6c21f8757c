package clients

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/shares"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// This file sets dead-letter topics up, as an operator would.

const (
	takesLetters = "errors.deadletterqueue.group.enable"
	// levelPause is the time between two looks at the level of a cluster that is being upgraded.
	levelPause = 20 * env.Millisecond
)

// prepareLetters names a group's dead-letter topic, and creates it unless it is to be missing.
func (a *Admin) prepareLetters(name string, d plan.DeadLetters, done func()) {
	p := a.run.Plan
	configs := &api.AlterGroupConfigsRequest{Group: name, Set: []*api.TopicConfig{
		{Name: api.DeadLetterTopicConfig, Value: p.DeadLetterTopic(name)},
		{Name: "errors.deadletterqueue.copy.record.enable", Value: fmt.Sprint(d.Copy)},
	}}
	create := func() {
		if d.Closed == plan.Missing || d.Closed == plan.Automatic {
			done()
			return
		}
		a.createLetterTopic(name, d, d.Closed != plan.Disabled, done)
	}
	configure := func() {
		a.insist(func(c *core.Client, then func(core.Result)) { c.AlterGroupConfigs(configs, testbed.AdminTimeout, then) }, create)
	}
	if !p.Kafka.OtherPrefix {
		configure()
		return
	}
	a.setSetting("errors.deadletterqueue.topic.name.prefix", p.DeadLetterPrefix(), configure)
}

// openLetters ends what keeps a dead-letter topic closed.
func (a *Admin) openLetters(name string, d plan.DeadLetters, done func()) {
	switch d.Closed {
	case plan.Missing:
		a.createLetterTopic(name, d, true, done)
	case plan.Disabled:
		a.enableLetters(name, done)
	case plan.Automatic:
		a.setSetting("errors.deadletterqueue.auto.create.topics.enable", "true", done)
	default:
		done()
	}
}

func (a *Admin) createLetterTopic(name string, d plan.DeadLetters, enabled bool, done func()) {
	q := &api.CreateTopicRequest{Name: a.run.Plan.DeadLetterTopic(name), Partitions: int32(d.Partitions), Configs: a.run.Plan.KeepAll()}
	if enabled {
		q.Configs = append(q.Configs, &api.TopicConfig{Name: takesLetters, Value: "true"})
	}
	if d.MaxBytes > 0 {
		q.Configs = append(q.Configs, &api.TopicConfig{Name: testbed.MessageBytes, Value: fmt.Sprint(d.MaxBytes)})
	}
	a.create([]*api.CreateTopicRequest{q}, done)
}

func (a *Admin) enableLetters(name string, done func()) {
	a.insist(func(c *core.Client, then func(core.Result)) {
		q := &api.AlterTopicRequest{Set: []*api.TopicConfig{{Name: takesLetters, Value: "true"}}}
		c.AlterTopic(a.run.Plan.DeadLetterTopic(name), q, testbed.AdminTimeout, then)
	}, done)
}

func (a *Admin) setSetting(name, value string, done func()) {
	q := &api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: name, Value: value}}}
	a.insist(func(c *core.Client, then func(core.Result)) { c.AlterSettings(q, testbed.AdminTimeout, then) }, done)
}

// insist repeats a request until it succeeds.
func (a *Admin) insist(send func(*core.Client, func(core.Result)), done func()) {
	a.Do(func(c *core.Client) {
		send(c, func(result core.Result) {
			if result.Err == nil {
				done()
				return
			}
			a.run.World.Agenda.After(adminPause, func() { a.insist(send, done) })
		})
	})
}

// finishLetters does the part of a group's setup that happens while its members work.
func (a *Admin) finishLetters(g *shares.Group) {
	agenda := a.run.World.Agenda
	open := func() {
		wait := a.run.At(min(g.DeadLetters.Opens, a.run.Plan.Safety)) - agenda.Now()
		agenda.After(max(wait, 0), func() {
			a.openLetters(g.Name, g.DeadLetters, func() { g.Unready = false })
		})
	}
	switch {
	case !a.run.Plan.Config.Older:
		g.Unready = true
		open()
	case a.run.Oracle.Level(api.MetaGroup) >= api.ProductionLevel:
		g.Unready = true
		a.prepareLetters(g.Name, g.DeadLetters, open)
	default:
		a.run.BeforeHeal(levelPause, func() { a.finishLetters(g) })
	}
}
