package kafkaclient

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
)

const (
	sessionConfig   = "consumer.session.timeout.ms"
	heartbeatConfig = "consumer.heartbeat.interval.ms"
)

// withSilentMember returns the steps of a member by KIP-848 that joins a group with a short session, and falls silent.
func (d *drill) withSilentMember() []func() {
	timeout, interval := int32(d.random.Between(1_000, 3_000)), int32(d.random.Between(1_000, 1_200))
	return []func(){
		d.configure(kmsg.ConfigResourceTypeBroker, "", "group.consumer.min.session.timeout.ms", 1_000),
		d.configure(kmsg.ConfigResourceTypeGroupConfig, d.name, heartbeatConfig, interval),
		d.configure(kmsg.ConfigResourceTypeGroupConfig, d.name, sessionConfig, timeout),
		func() { d.joinConfigured(timeout, interval) },
	}
}

func (d *drill) configure(kind kmsg.ConfigResourceType, resource, name string, value int32) func() {
	return func() {
		q := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: new(words(value))}},
		}}}
		once(d, q, func(c *conn, a *kmsg.IncrementalAlterConfigsResponse) {
			if exactly(c, 1, a.Resources)[0].ErrorCode != 0 {
				d.end()
			}
			d.next()
		})
	}
}

// joinConfigured first reads the configs on the same connection, so that the coordinator is sure to know them.
func (d *drill) joinConfigured(timeout, interval int32) {
	read := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: d.name, ConfigNames: []string{sessionConfig, heartbeatConfig},
	}}}
	join := &kmsg.ConsumerGroupHeartbeatRequest{Group: d.name, MemberID: "silent", SubscribedTopicNames: d.topics, Topics: d.ownedTopics(nil)}
	once(d, read, func(c *conn, a *kmsg.DescribeConfigsResponse) {
		r := exactly(c, 1, a.Resources)[0]
		if r.ErrorCode != 0 {
			d.end()
			return
		}
		shown := mapped(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) string { return text(c.Value) })
		d.deadline = d.Run.World.Agenda.Now() + env.Time(timeout)*env.Millisecond
		d.steps = slices.Insert(d.steps, 0, d.awaitExpiry)
		onceBy(d, c, join, func(_ *conn, a *kmsg.ConsumerGroupHeartbeatResponse) {
			if d.gets(join, a.ErrorCode, none) {
				d.compare(join, words("interval", a.HeartbeatIntervalMillis, "for", shown), words("interval", min(interval, timeout/2), "for", []int32{timeout, interval}))
			}
		})
	})
}

// awaitExpiry waits until the group is empty, which it must not be before the deadline. The default session would
// outlast the run.
func (d *drill) awaitExpiry() {
	q := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{d.name}}
	once(d, q, func(c *conn, a *kmsg.ConsumerGroupDescribeResponse) {
		switch g := exactly(c, 1, a.Groups)[0]; {
		case !d.gets(q, g.ErrorCode, none):
		case len(g.Members) > 0:
			d.lastError = "group " + d.name + " keeps a silent member beyond its " + sessionConfig
			d.after(d.drawMillis(300, 900), d.awaitExpiry)
		case d.Run.World.Agenda.Now() < d.deadline:
			d.compare(q, "no member", "one whose session still lasts")
		default:
			d.deadline = 0
			d.next()
		}
	})
}
