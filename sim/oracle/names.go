package oracle

import (
	"fmt"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/journal"
)

// noteInstall remembers that a replica is on a host.
func (o *Oracle) noteInstall(h *host, id api.GroupID, in *journal.Install) {
	if g := o.groups[id]; g != nil {
		g.homes[in.Replica] = h.name
	}
}

// Installed is called when a node has installed a snapshot of a group.
func (o *Oracle) Installed(name env.Endpoint, id api.GroupID) {
	o.hosts.byName[name].installed[id] = o.world.Now()
}

// replicaName names a replica with its host, if a host has ever had it: "n3:9092 (replica 6)".
func (g *group) replicaName(id api.ReplicaID) string {
	if host, ok := g.homes[id]; ok {
		return fmt.Sprintf("%s (replica %d)", host, id)
	}
	return fmt.Sprintf("replica %d", id)
}

func (g *group) replicaNames(ids []uint64) string {
	var names []string
	for _, id := range sorted(ids) {
		names = append(names, g.replicaName(api.ReplicaID(id)))
	}
	return "[" + strings.Join(names, ", ") + "]"
}

// confNames describes a configuration of the group for people.
func (g *group) confNames(c *raftpb.ConfState) string {
	text := "voters " + g.replicaNames(c.GetVoters())
	if ids := c.GetVotersOutgoing(); len(ids) > 0 {
		text += ", outgoing voters " + g.replicaNames(ids)
	}
	if c.GetAutoLeave() {
		text += " (which leave automatically)"
	}
	if ids := c.GetLearnersNext(); len(ids) > 0 {
		text += ", future learners " + g.replicaNames(ids)
	}
	if ids := c.GetLearners(); len(ids) > 0 {
		return text + " and learners " + g.replicaNames(ids)
	}
	return text + " and no learner"
}

// DescribeConf describes a group's last committed raft configuration. The group must be known to
// the oracle, which callers can check with o.Conf.
func (o *Oracle) DescribeConf(id api.GroupID) string {
	g := o.groups[id]
	return g.confNames(g.conf(g.last()))
}

// origin says whether a host has loaded a group's state, after a restart or from a snapshot. If it
// has, a wrong state may come from saving or restoring, and not from applying entries.
func (l *logs) origin(h *host, id api.GroupID) string {
	text := fmt.Sprintf("%s has never restarted", h.name)
	if h.restarted {
		text = fmt.Sprintf("%s restarted %d ms ago", h.name, millis(l.world.Now()-h.started))
	}
	if at, ok := h.installed[id]; ok {
		return fmt.Sprintf("%s, and restored this state from a snapshot %d ms ago", text, millis(l.world.Now()-at))
	}
	return text
}

func millis(t env.Time) int64 { return int64(t / env.Millisecond) }
