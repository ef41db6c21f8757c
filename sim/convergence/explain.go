package convergence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Look notes what the raft groups wait for, so that Explain can tell which waits last. Call it regularly
// once the faults have ended.
func (c *Check) Look() { c.looks = c.looks.with(c.waits()) }

// Explain says why the cluster has not recovered. It returns the deepest cause that the state of the nodes
// shows, and as its symptoms what else is missing. It is meant for a run that has failed.
func (c *Check) Explain() testbed.Unmet {
	missing := c.Missing()
	missing.Text += c.cluster.ExplainLeaving()
	cause := c.Cause()
	if !cause.Exists() {
		return c.withGroup(missing)
	}
	if missing.About.Has(oracle.Addresses) && !cause.About.Has(oracle.Addresses) {
		cause.About = cause.About.With(oracle.Addresses) // so the story tells who has announced which address
	}
	return cause.WithSymptom(missing)
}

// Cause returns the deepest cause of the waits that last, if there are any.
func (c *Check) Cause() testbed.Unmet {
	waits := c.looks.with(c.waits()).lasting()
	if len(waits) == 0 {
		return testbed.Unmet{}
	}
	// A fault of a whole node explains what its replicas wait for. But a node cannot join, or have its
	// address recorded, while the meta group commits nothing.
	cause := c.Damage()
	if !waits[0].stopsMeta() {
		cause = cause.Or(c.absentNode()).Or(c.cluster.Misplaced())
	}
	cause = c.withGroup(cause.Or(waits[0].Unmet))
	const mostWaits = 4
	for _, w := range waits[:min(len(waits), mostWaits)] {
		cause = cause.WithSymptom(w.Unmet)
	}
	return cause
}

// AtNodes adds to something that a client waits for what its raft group waits for at this moment. That helps
// if no wait lasts, as when each commit takes long but ends.
func (c *Check) AtNodes(u testbed.Unmet) testbed.Unmet {
	for _, w := range (looks{c.waits()}).lasting() {
		if slices.Contains(u.About.Groups, w.key.group) {
			u.Text += ". At this moment, " + w.Text
			break
		}
	}
	return c.withGroup(u)
}

// withGroup adds the state of the raft group that a condition is about, if there is one.
func (c *Check) withGroup(u testbed.Unmet) testbed.Unmet {
	if len(u.About.Groups) == 0 {
		return u
	}
	id := u.About.Groups[0]
	_, _, known := c.run.Oracle.Conf(id)
	if !known || !slices.Contains(c.wantedGroups(), id) {
		return u
	}
	for _, host := range c.hostsOf(id) {
		if !slices.Contains(u.About.Hosts, host) {
			u.About = u.About.On(host)
		}
	}
	u.Text += fmt.Sprintf(". The group has %s. %s. %s", c.run.Oracle.DescribeConf(id), c.wanted(id), progress(c.replicas()[id]))
	return u
}

// waits returns what all raft groups wait for at this moment.
func (c *Check) waits() (all []wait) {
	replicas, members := c.replicas(), c.members()
	names := c.run.GroupNames()
	for _, id := range c.wantedGroups() {
		conf, _, known := c.run.Oracle.Conf(id)
		if !known {
			continue
		}
		g := group{id: id, name: names[id]}
		voters := slices.Compact(slices.Sorted(slices.Values(slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()))))
		g.absentVoters = len(voters)
		for _, m := range members[id] {
			m.votes = slices.Contains(voters, uint64(m.Replica))
			if m.votes {
				g.absentVoters--
			}
			if m.votes || slices.Contains(conf.GetLearners(), uint64(m.Replica)) {
				g.members = append(g.members, m)
			}
		}
		all = append(all, g.waits()...)
		if what := c.wrongMembers(id, conf, replicas[id]); what.Exists() {
			all = append(all, g.unfinished(what))
		}
	}
	return all
}

// members returns the state of the replicas on all nodes, by raft group.
func (c *Check) members() map[api.GroupID][]member {
	all := make(map[api.GroupID][]member)
	for _, n := range c.cluster.Members() {
		files := n.Broker().Inspect() // has the same replicas as Replicas, in the same order
		for i, v := range n.Broker().Replicas() {
			all[v.Group] = append(all[v.Group], member{
				host: n.Host.Name, State: c.cluster.StateOf(n.Host.Name, v), proposals: v.Proposals, reads: v.Reads,
				empty: files[i].Folder == "", copied: files[i].Copied, copyBytes: files[i].CopyBytes,
			})
		}
	}
	return all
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
