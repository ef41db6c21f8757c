package cluster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// ReadyEarly: a node calls itself ready while a raft group counts on a voter whose address the node has taken.
const ReadyEarly oracle.Name = "ready-early"

const (
	// probePause is the time between two looks at the node that has the address of a lost volume.
	probePause = 100 * env.Millisecond
	// setbackProbes is the most probes between the beginning of a replacement and the setback of plan.VolumeLostTwice or plan.VolumeReturns.
	setbackProbes = 4
)

// lostVolume is one plan.LostVolume. Each volume at the address is a Node with a machine of its own.
type lostVolume struct {
	cluster *Cluster
	variant int64
	// current has the address now, and lost had it before.
	current *Node
	lost    []*Node
	// probes counts the probes while a setback waits.
	probes int
	// catchUp belongs to the process with the number life on the current node.
	catchUp *broker.CatchUp
	life    uint64
}

// MayLoseVolume reports whether the run keeps addresses and a majority, which the judges of a lost volume rely on.
func (c *Cluster) MayLoseVolume() bool {
	return !c.run.Plan.Unrestricted && !c.canChangeAddresses() && !c.plans(plan.LostMajority)
}

// LoseVolume carries out a plan.LostVolume of the given strength. The empty node starts after a pause.
func (n *Node) LoseVolume(variant int64, pause env.Time) {
	if variant == plan.VolumeRefuse {
		n.unmount(n.cluster.presentNodes(), unmountedTime)
		return
	}
	v := &lostVolume{cluster: n.cluster, variant: variant, current: n}
	v.loseCurrent()
	n.run.World.Agenda.After(pause, func() {
		v.startEmpty()
		v.watch()
	})
}

// loseCurrent destroys the volume that is in use. Its node has to leave the cluster, but no operator acts.
func (v *lostVolume) loseCurrent() {
	n := v.current
	n.Retire()
	n.beginDecommission(true)
	v.lost = append(v.lost, n)
}

// startEmpty starts a node with an empty disk at the address, which replaces the node that was there.
func (v *lostVolume) startEmpty() {
	old := v.current
	n := old.addSuccessor()
	n.emptyFolder = broker.EmptyFolderReplace
	// The first pod of a StatefulSet may found a cluster, too.
	n.mayFound = old.Number == 1 || old.mayFound
	v.current = n
	v.catchUp = nil
	n.Boot()
}

// addSuccessor adds a machine with an empty disk at the node's address.
func (n *Node) addSuccessor() *Node {
	next := n.cluster.Add()
	next.Host.MoveTo(n.Host.Address)
	next.firstAddress = n.Host.Address
	next.Rack = n.Rack
	n.run.LogEvent(string(next.Host.Name), "starts with an empty disk at %s, the address of %s", next.Host.Address, n.Host.Name)
	return next
}

// mount starts a node on its own volume again.
func (n *Node) mount() {
	n.Host.MoveTo(n.Host.Address)
	n.run.LogEvent(string(n.Host.Name), "has its volume again")
	n.Boot()
}

// watch probes the current node, and takes the fault's later steps, until the lost nodes are out of the cluster.
func (v *lostVolume) watch() {
	if !slices.ContainsFunc(v.lost, func(n *Node) bool { return !n.Decommissioned() }) {
		return
	}
	run := v.cluster.run
	run.World.Agenda.After(probePause, v.watch)
	v.probe()
	if !v.current.Joined {
		return
	}

	first := v.lost[0]
	known := run.Oracle.Meta().Node(first.lastID)
	// A setback waits until the replacement has begun, because only then does a node take its place back by itself.
	if known == nil || !known.Draining {
		return
	}
	v.probes++
	setbackAt := 1 + int(prng.Scale(prng.Hash(run.Plan.Seed, prng.HashString("setback"), uint64(first.Number)), setbackProbes))
	hasSetback := v.probes >= setbackAt && !run.Healed() && v.survivesSetback()
	switch {
	case v.variant == plan.VolumeLostTwice && hasSetback:
		run.LogEvent(string(v.current.Host.Name), "loses its volume, too")
		v.variant = plan.VolumeReplace
		v.loseCurrent()
		v.startEmpty()
	case v.variant == plan.VolumeReturns && hasSetback:
		v.variant = plan.VolumeReplace
		v.loseCurrent()
		v.lost = v.lost[1:]
		first.cancelDecommission()
		first.Host.Disk.Restore(first.lastDisk)
		first.retired = false
		first.emptyFolder = broker.EmptyFolderReplace
		v.current = first
		v.catchUp = nil
		first.mount()
	}
}

// survivesSetback reports whether the replacement is under way, and every raft group keeps a majority without
// the current node.
func (v *lostVolume) survivesSetback() bool {
	o := v.cluster.run.Oracle
	lost, current := v.lost[0].MemberID(), v.current.MemberID()
	if len(o.Meta().ReplicasOn(lost)) == 0 || o.HasVitalVoter() {
		return false
	}
	for _, p := range o.Meta().ReplicasOn(lost) {
		old, _ := p.ReplicaOn(lost)
		if _, onBoth := p.ReplicaOn(current); onBoth && !old.Removing {
			return false
		}
	}
	for _, id := range o.Groups() {
		for _, voters := range o.Quorums(id, func(env.Endpoint) bool { return true }) {
			left := slices.DeleteFunc(slices.Clone(voters), func(host env.Endpoint) bool { return host == "" || host == v.current.Host.Name })
			if len(left) <= len(voters)/2 && (id == api.MetaGroup || o.Meta().PartitionOf(id) != nil) {
				return false
			}
		}
	}
	return true
}

// probe asks the current node whether it is ready, as /readyz does.
func (v *lostVolume) probe() {
	n := v.current
	if !n.Host.Up() || n.Host.Paused() || !n.broker.Serves() {
		return
	}
	if v.catchUp == nil || v.life != n.Host.Life() {
		v.catchUp = &broker.CatchUp{}
		v.life = n.Host.Life()
	}

	// The answer holds for some moment between the question and itself, so a group counts only if it is exposed at both.
	before := v.exposedGroups()
	node, catchUp := n.broker, v.catchUp
	n.Host.Do(func(env.Process) {
		node.AskMeta(func(err error) {
			if err != nil || catchUp.Check(node) != nil {
				return
			}
			for _, id := range v.exposedGroups() {
				if slices.Contains(before, id) {
					n.run.FailAbout(ReadyEarly, oracle.About(oracle.Replicas, oracle.Addresses).On(n.Host.Name).In(id),
						"%s calls itself ready, but group %d still has a voter on a lost volume at its address %s",
						n.Host.Name, id, n.Host.Address)
					return
				}
			}
		})
	})
}

// exposedGroups returns the raft groups whose committed configuration has a voter on a lost volume. Each survives
// one failure fewer than it should.
func (v *lostVolume) exposedGroups() (groups []api.GroupID) {
	o := v.cluster.run.Oracle
	isExposed := func(id api.GroupID, lost api.ReplicaID) bool {
		conf, _, _ := o.Conf(id)
		return slices.Contains(slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()), uint64(lost))
	}
	for _, n := range v.lost {
		if isExposed(api.MetaGroup, api.ReplicaID(n.lastID)) {
			groups = append(groups, api.MetaGroup)
		}
		for _, p := range o.Meta().ReplicasOn(n.lastID) {
			if r, _ := p.ReplicaOn(n.lastID); isExposed(p.Group, r.ID) {
				groups = append(groups, p.Group)
			}
		}
	}
	return groups
}

// lacksNodes reports whether a partition with a replica on a lost node is to have more replicas than there are
// nodes to take them. An operator's command can cause that, and then the operator has to add a node.
func lacksNodes(m *meta.State, lost api.NodeID) bool {
	takers := 0
	for _, n := range m.Nodes() {
		if n.ID != lost && !n.Draining && !n.Removing {
			takers++
		}
	}
	return slices.ContainsFunc(m.ReplicasOn(lost), func(p *meta.Partition) bool { return len(p.Wanted()) > takers })
}
