package disaster

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/plan"
)

// checkMetadata compares the first state of the new meta group with the survivors' best. former is the last
// committed state of the lost cluster.
func (d *Disaster) checkMetadata(former *meta.State) {
	was, now := d.remains.Meta, d.run.Oracle.Meta()
	switch {
	case now == nil:
		d.fail(NotRecovered, api.MetaGroup, "after the recovery and a power failure, no survivor has a log of the meta group")
		return
	case now.Cluster() == was.Cluster():
		d.fail(NotFenced, api.MetaGroup, "the recovered cluster has the former one's id, %s", now.Cluster())
	case now.LastTopic() < former.LastTopic() || now.LastGroup() < former.LastGroup():
		d.fail(NotFenced, api.MetaGroup, "the recovered cluster will reuse the ids of topics or raft groups that the survivors have not heard of")
	case now.Cluster() != d.preview.Cluster:
		d.fail(FalsePreview, api.MetaGroup, "the recovered cluster has the id %s, but the preview said %s", now.Cluster(), d.preview.Cluster)
	case !slices.Equal(was.Quotas(), now.Quotas()):
		d.fail(NotRecovered, api.MetaGroup, "the recovered cluster has other quotas than the survivors had")
	case !slices.EqualFunc(was.Settings(0), now.Settings(0), func(a, b *api.Setting) bool { return a.Name == b.Name && a.Value == b.Value }):
		d.fail(NotRecovered, api.MetaGroup, "the recovered cluster has other settings than the survivors had")
	case !slices.Equal(was.Access().Users, now.Access().Users) || !slices.Equal(was.Access().Rules, now.Access().Rules):
		d.fail(NotRecovered, api.MetaGroup, "the recovered cluster has other users or ACLs than the survivors had")
	}
	for _, n := range now.Nodes() {
		if old := was.Node(n.ID); n.Draining || n.Removing || old != nil && old.Rack != n.Rack {
			d.fail(NotRecovered, api.MetaGroup, "the survivor with node id %d has lost its rack, or may take no replicas", n.ID)
		}
	}
	d.checkTopics(was, now)
}

func (d *Disaster) checkTopics(was, now *meta.State) {
	for _, t := range was.Topics() {
		if before, after := describeTopic(was, t.Name), describeTopic(now, t.Name); before != after {
			d.fail(NotRecovered, api.MetaGroup, "the survivors had %s, but the recovered cluster has %s", before, after)
		} else if d.remains.Confirms(t) && now.TopicByName(t.Name).ID != t.ID {
			d.fail(NotRecovered, api.MetaGroup, "topic %s has a new id, although the survivors know that its creation was committed", t.Name)
		}
	}
	for _, former := range d.run.Oracle.Topics() {
		if t := now.TopicByID(former.ID); t != nil && t.Name != former.Name {
			d.fail(NotFenced, api.MetaGroup, "topic %s has the id that the former cluster gave to topic %s", t.Name, former.Name)
		}
	}
}

// describeTopic lists what a recovery must not change of a topic.
func describeTopic(m *meta.State, name string) string {
	t := m.TopicByName(name)
	if t == nil {
		return "no such topic"
	}
	text := fmt.Sprintf("topic %s with %d partitions", t.Name, len(t.Partitions))
	for _, c := range m.Configs(t) {
		text += fmt.Sprintf(", %s=%s", c.GetName(), c.GetValue())
	}
	return text
}

// checkReplicas checks that the inherited partitions have got their replicas back, unless an operator
// may have asked for fewer in their topic.
func (d *Disaster) checkReplicas() {
	lowers := []plan.Kind{plan.DropReplica, plan.SetReplicas, plan.Reassign, plan.CancelMove}
	for _, p := range d.partitions() {
		if slices.ContainsFunc(d.run.Plan.Faults, func(f plan.Fault) bool { return f.Target.Topic == p.Topic.Name && slices.Contains(lowers, f.Alias()) }) {
			continue
		}
		want := min(len(p.Wanted()), d.run.Plan.ReplicationFactor())
		if conf, _, _ := d.run.Oracle.Conf(p.Group); len(conf.GetVoters()) < want {
			d.fail(NotRecovered, p.Group, "%s had %d replicas before the disaster, and has only %d although new nodes have joined", p, len(p.Wanted()), len(conf.GetVoters()))
		}
	}
}
