package convergence

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Explain says why the cluster has not recovered. It returns c.Missing, followed by the state of the
// first raft group that has not recovered. It is slower than c.Missing, so it is meant for a run
// that has failed.
func (c *Check) Explain() testbed.Unmet {
	missing, all := c.Missing(), c.replicas()
	missing.Text += c.cluster.ExplainLeaving()
	for _, id := range c.wantedGroups() {
		what := c.missingInGroup(id, all[id])
		if _, _, known := c.run.Oracle.Conf(id); !what.Exists() || !known {
			continue
		}
		if what.Text != missing.Text {
			missing.Text += "; " + what.Text
			missing.About = missing.About.With(what.About.Aspects...).In(id)
		}
		return testbed.NotYet(missing.About.On(c.hostsOf(id)...),
			"%s. It has %s. %s. %s", missing.Text, c.run.Oracle.DescribeConf(id), c.wanted(id), progress(all[id]))
	}
	return missing
}

// hostsOf returns the hosts on which replicas of a raft group run.
func (c *Check) hostsOf(id api.GroupID) (hosts []env.Endpoint) {
	for _, r := range c.replicas()[id] {
		hosts = append(hosts, r.node.Host.Name)
	}
	return hosts
}

// wanted describes the target replica set that the meta group has recorded for a raft group.
func (c *Check) wanted(id api.GroupID) string {
	m := c.run.Oracle.Meta()
	var wishes []string
	if id == api.MetaGroup {
		voters, learners := m.MetaConfig()
		for _, r := range voters {
			wishes = append(wishes, c.cluster.NameOf(api.NodeID(r))+" as a voter")
		}
		for _, r := range learners {
			wishes = append(wishes, c.cluster.NameOf(api.NodeID(r))+" as a learner")
		}
		return "Meta wants " + strings.Join(wishes, ", ")
	}
	for _, r := range m.PartitionOf(id).Replicas {
		switch name := c.cluster.NameOf(r.Node); {
		case r.Removing:
			wishes = append(wishes, fmt.Sprintf("remove %s (replica %d)", name, r.ID))
		case r.Adding:
			wishes = append(wishes, fmt.Sprintf("add %s (replica %d)", name, r.ID))
		default:
			wishes = append(wishes, "keep "+name)
		}
	}
	return "Meta wants to " + strings.Join(wishes, ", ") + c.droppedVoters(id)
}

// droppedVoters returns a remark for each voter of a partition that meta no longer lists.
func (c *Check) droppedVoters(id api.GroupID) (text string) {
	conf, _, _ := c.run.Oracle.Conf(id)
	for _, voter := range conf.GetVoters() {
		if c.run.Oracle.Meta().PartitionOf(id).NodeOf(api.ReplicaID(voter)) == 0 {
			text += fmt.Sprintf(". Meta has already recorded replica %d as removed, which makes its node delete it, although it is still a voter", voter)
		}
	}
	return text
}

// progress says which of a group's running replicas is the leader, and how far each has come.
func progress(replicas []replica) string {
	if len(replicas) == 0 {
		return "No replica runs"
	}
	var all []string
	for _, r := range replicas {
		text := fmt.Sprintf("%d on %s", r.Applied, r.node.Host.Name)
		switch {
		case r.Leads:
			text += fmt.Sprintf(" (the leader in term %d)", r.Term)
		case r.CopyBytes > 0:
			text += fmt.Sprintf(" (has copied %d of a snapshot's %d bytes)", r.Copied, r.CopyBytes)
		case r.Folder == "":
			text += " (waits for a snapshot)"
		}
		all = append(all, text)
	}
	return "Entries applied: " + strings.Join(all, ", ")
}

// leaderKnows says whether a partition's leader has the two facts that it needs for a hand-over:
// which replica meta prefers, and that this replica has caught up.
func (c *Check) leaderKnows(p *meta.Partition) string {
	host, _, ok := c.run.Oracle.Leader(p.Group)
	if !ok || !c.cluster.Named(host).Host.Up() {
		return ""
	}
	var own, newest api.Index
	for _, r := range c.replicas()[api.MetaGroup] {
		if newest = max(newest, r.Applied); r.node.Host.Name == host {
			own = r.Applied
		}
	}
	if own < newest {
		return fmt.Sprintf(". %s may not know that: it has applied only %d of meta's %d entries", host, own, newest)
	}
	for _, v := range c.cluster.Named(host).Broker().Partitions() {
		if v.Topic == p.Topic.Name && v.Partition == p.Number && v.Behind > 0 {
			return fmt.Sprintf(". %s has that in its metadata, but sees a follower %d entries behind", host, v.Behind)
		}
	}
	return fmt.Sprintf(". %s has that in its metadata, and sees that all followers have caught up, so it has to hand over", host)
}

// Leaders says how many partitions prefer each node as their leader, and how many it leads.
func (c *Check) Leaders() string {
	m := c.run.Oracle.Meta()
	var all []string
	for _, n := range m.Nodes() {
		held, preferred, led := m.ReplicasOn(n.ID), 0, 0
		for _, p := range held {
			if p.Replicas[0].Node == n.ID {
				preferred++
			}
			if host, _, ok := c.run.Oracle.Leader(p.Group); len(p.Replicas) == 1 || ok && c.cluster.Named(host).MemberID() == n.ID {
				led++
			}
		}
		all = append(all, fmt.Sprintf("%s is preferred in %d and leader in %d of %d", c.cluster.NameOf(n.ID), preferred, led, len(held)))
	}
	return "Partitions by node: " + strings.Join(all, "; ")
}
