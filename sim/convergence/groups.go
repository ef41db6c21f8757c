package convergence

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// wantedGroups returns the meta group and the raft groups of all existing topics.
func (c *Check) wantedGroups() []api.GroupID {
	groups := []api.GroupID{api.MetaGroup}
	if m := c.run.Oracle.Meta(); m != nil {
		for _, t := range m.Topics() {
			for _, p := range t.Partitions {
				groups = append(groups, p.Group)
			}
		}
	}
	return groups
}

// missingInGroups names a condition that a raft group does not meet yet, if there is one.
func (c *Check) missingInGroups() testbed.Unmet {
	all := c.replicas()
	for _, id := range c.wantedGroups() {
		if what := c.missingInGroup(id, all[id]); what.Exists() {
			return what
		}
		if what := c.run.Oracle.PendingRetention(id); what != "" && id != api.MetaGroup {
			return testbed.Unmet{About: oracle.About(oracle.Retention).In(id), Text: what}
		}
		if what := c.run.Oracle.PendingCompaction(id); what != "" {
			return testbed.Unmet{About: oracle.About(oracle.Compaction).In(id), Text: what}
		}
		for _, r := range all[id] {
			if what := c.run.Oracle.PendingRemoval(id, oracle.Place{Host: r.node.Host.Name, Folder: r.Folder}); what != "" {
				return testbed.Unmet{About: oracle.About(oracle.Retention).In(id).On(r.node.Host.Name).File(r.Folder), Text: what}
			}
		}
	}
	if what := c.strayReplica(all); what.Exists() {
		return what
	}
	return c.strayLog()
}

// strayLog describes a log that a member still keeps, although every partition is complete.
func (c *Check) strayLog() testbed.Unmet {
	for _, n := range c.cluster.Nodes {
		if !n.Host.Up() || n.Expelled() {
			continue
		}
		if what := c.run.Oracle.Leftover(n.Host.Name); what != "" {
			return testbed.Unmet{About: oracle.About(oracle.Replicas).On(n.Host.Name), Text: what}
		}
	}
	return testbed.Unmet{}
}

// strayReplica describes a replica that still runs, although it has moved or its topic is deleted.
func (c *Check) strayReplica(all map[api.GroupID][]replica) testbed.Unmet {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		for _, r := range all[id] {
			if p := c.run.Oracle.Meta().PartitionOf(id); id != api.MetaGroup && (p == nil || p.NodeOf(r.Replica) != r.node.MemberID()) {
				return testbed.NotYet(oracle.About(oracle.Replicas).In(id).On(r.node.Host.Name), "group %d: %s still runs replica %d, which meta does not list there", id, r.node.Host.Name, r.Replica)
			}
		}
	}
	return testbed.Unmet{}
}

func (c *Check) missingInGroup(id api.GroupID, replicas []replica) testbed.Unmet {
	conf, last, ok := c.run.Oracle.Conf(id)
	if !ok {
		return testbed.NotYet(oracle.About(oracle.Replicas).In(id), "group %d has no log yet", id)
	}
	if what := c.wrongMembers(id, conf, replicas); what.Exists() {
		return what
	}
	if have, want := c.run.Oracle.Level(id), c.cluster.Level(); have != want {
		return testbed.NotYet(oracle.About(oracle.Levels).In(id), "group %d has level %d, although all nodes support level %d", id, have, want)
	}
	hasLeader := false
	for _, member := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
		at := indexOf(replicas, member) // wrongMembers has found each
		if r := replicas[at]; r.Applied != last {
			return testbed.NotYet(oracle.About(oracle.Replicas).In(id).On(r.node.Host.Name), "group %d: replica %d on %s has applied %d of %d entries", id, member, r.node.Host.Name, r.Applied, last)
		}
		hasLeader = hasLeader || replicas[at].Leads
	}
	if !hasLeader {
		return testbed.NotYet(oracle.About(oracle.Votes).In(id), "group %d has no leader", id)
	}
	return testbed.Unmet{}
}

// wrongMembers describes a change of a group's replicas that has not ended, or a member that does not run.
func (c *Check) wrongMembers(id api.GroupID, conf *raftpb.ConfState, replicas []replica) testbed.Unmet {
	about := oracle.About(oracle.Replicas).In(id)
	if what := c.wrongConf(id, conf); what != "" {
		return testbed.NotYet(about, "group %d: %s", id, what)
	}
	for _, member := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
		if indexOf(replicas, member) < 0 {
			return testbed.NotYet(about, "group %d: replica %d runs nowhere", id, member)
		}
	}
	return testbed.Unmet{}
}

func indexOf(replicas []replica, member uint64) int {
	return slices.IndexFunc(replicas, func(r replica) bool { return r.Replica == api.ReplicaID(member) })
}

// wrongConf compares a raft configuration with the configuration that meta wants. It describes a
// difference, and returns "" if they are equal.
func (c *Check) wrongConf(id api.GroupID, conf *raftpb.ConfState) string {
	if len(conf.GetVotersOutgoing()) > 0 {
		return "a change of its voters has begun and not ended (a joint configuration)"
	}
	m := c.run.Oracle.Meta()
	var voters, learners []api.ReplicaID
	if id == api.MetaGroup {
		voters, learners = m.MetaConfig()
	} else {
		voters = m.PartitionOf(id).Wanted()
	}
	for _, kind := range []struct {
		name string
		have []uint64
		want []api.ReplicaID
	}{{"voters", conf.GetVoters(), voters}, {"learners", conf.GetLearners(), learners}} {
		have, want := slices.Sorted(slices.Values(kind.have)), numbers(kind.want)
		if !slices.Equal(have, want) {
			return "its " + kind.name + " are not those that meta wants"
		}
	}
	if id != api.MetaGroup && m.PartitionOf(id).Changing() {
		return "meta has not heard that its replicas have changed"
	}
	if id != api.MetaGroup && m.PartitionOf(id).LostReplicas() > 0 && len(voters) < len(m.Nodes()) {
		return "it has not got the replicas that a recovery has removed, or that it lacked at its creation"
	}
	return ""
}

func numbers(ids []api.ReplicaID) []uint64 {
	var out []uint64
	for _, id := range ids {
		out = append(out, uint64(id))
	}
	slices.Sort(out)
	return out
}
