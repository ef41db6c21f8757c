package availability

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
)

// This file judges who leads while disks are slow. Leadership must stay if all disks are alike, and must leave
// a disk that is clearly worse than the others.

// Names of the failures of leadership on slow disks.
const (
	// Deposed: a leader has lost its place, although all disks were equally slow and nothing else was wrong.
	Deposed oracle.Name = "deposed"
	// SlowLeader: the one node with a slow disk has kept a group beyond the bound, or has got it back.
	SlowLeader oracle.Name = "slow-leader"
)

const (
	// From these delays on, a disk is clearly worse than one without a lag.
	clearlySlowSyncs = 250 * env.Millisecond
	clearlySlowReads = env.Second
	// reliefTime is for how long a node may lead while calls of such a disk are under way.
	reliefTime = 15 * env.Second
)

// reign is a group's leader in one term.
type reign struct {
	host env.Endpoint
	term api.Term
}

// seat is what the looks have seen of a group's leadership.
type seat struct {
	reign
	// settledAt is when the last handover to the preferred leader must be over.
	settledAt env.Time
	// burden is for how long the present leader has led on the one slow disk, while that was busy.
	burden env.Time
	// relieved is the node with the one slow disk, once it has given the group up.
	relieved env.Endpoint
}

// diskJudge judges leadership on slow disks.
type diskJudge struct {
	*Judge
	seats map[api.GroupID]*seat
	// troubled: at some time, something else was wrong than that all disks were equally slow.
	troubled bool
	// slowed: at some time, a disk was slow.
	slowed bool
	// busy is for how long the one slow disk has had calls under way, since the world last changed.
	busy env.Time
}

// look is called after each update of the nodes' health.
func (j *diskJudge) look(groups []api.GroupID) {
	nodes := j.health.nodes
	lagging := j.health.where(func(m *machine) bool { return m.lag != disk.Lag{} })
	alike := !slices.ContainsFunc(nodes, func(m machine) bool { return m.lag != nodes[0].lag })
	j.slowed = j.slowed || lagging != 0
	j.troubled = j.troubled || !alike || !j.health.isWhole() || j.hasStruck(plan.Kind.Troubles)

	slow := j.soleSlowNode(lagging)
	if slow < 0 || j.health.changed == j.now() {
		j.busy = 0
	} else if j.cluster.Nodes[slow].Host.Disk.Lagging() {
		j.busy += lookEvery
	}

	for _, id := range groups {
		if j.seats[id] == nil {
			j.seats[id] = &seat{}
		}
		s, present := j.seats[id], reign{}
		present.host, present.term, _ = j.run.Oracle.Leader(id)
		if !j.troubled {
			j.judgeSteadiness(id, s, present)
		}
		j.judgeRelief(id, s, present, slow)
		s.reign = present
	}
}

// hasStruck reports whether a fault of certain kinds has fired.
func (j *diskJudge) hasStruck(is func(plan.Kind) bool) bool {
	kinds := slices.Sorted(maps.Keys(j.run.Counts.Faults))
	return slices.ContainsFunc(kinds, func(kind string) bool { return is(plan.Kind(kind)) })
}

// judgeSteadiness checks that a group keeps its leader, unless it is on its way to the preferred one.
func (j *diskJudge) judgeSteadiness(id api.GroupID, s *seat, present reign) {
	if s.host == "" && present.host != "" && !j.slowed {
		s.reign = present // the first look, or a new group on quick disks
	}
	if !j.isPreferred(id, s.host) || j.run.Healed() {
		s.settledAt = j.now() + j.run.Allow(failoverTicks*j.tick, failoverSyncs)
	}
	if !j.slowed || j.now() < s.settledAt {
		return
	}

	about := oracle.About(oracle.Votes).On(s.host).In(id)
	lag := j.run.Plan.DiskDelay()
	switch {
	case present != s.reign:
		j.run.FailAbout(Deposed, about, "%s has replaced %s as the leader of group %d in term %d, although the only fault is that all disks take up to %d ms",
			present.host, s.host, id, present.term, lag)
	case !j.leads(s.host, id):
		j.run.FailAbout(Deposed, about, "%s has stopped leading group %d, although the only fault is that all disks take up to %d ms", s.host, id, lag)
	}
}

// isPreferred reports whether meta is content with a node as the leader of a group.
func (j *diskJudge) isPreferred(id api.GroupID, host env.Endpoint) bool {
	if host == "" {
		return false
	}
	p := j.run.Oracle.Meta().PartitionOf(id)
	return id == api.MetaGroup || !p.Changing() && p.Replicas[0].Node == j.cluster.Named(host).MemberID()
}

// leads reports whether a node, which must be up, takes itself for the leader of a group.
func (j *diskJudge) leads(host env.Endpoint, id api.GroupID) bool {
	views := j.cluster.Named(host).Broker().Replicas()
	return slices.ContainsFunc(views, func(v broker.ReplicaView) bool { return v.Group == id && v.Role == "leader" })
}

// soleSlowNode returns the node whose disk is clearly slow, if all else is well, and otherwise -1. An operator's
// choice of leaders may leave the node no successor, and an older release knows nothing of its peers' disks.
func (j *diskJudge) soleSlowNode(lagging nodeSet) int {
	slow := slices.IndexFunc(j.health.nodes, func(m machine) bool {
		return m.lag.Syncs >= clearlySlowSyncs || m.lag.Reads >= clearlySlowReads
	})
	if slow < 0 || lagging != 1<<slow || j.run.Plan.Config.Older {
		return -1
	}
	byOperator := func(k plan.Kind) bool { return k.Family() == "membership" }
	others := j.health.all() &^ lagging
	peersAreWell := slices.ContainsFunc(j.health.cliques, func(clique nodeSet) bool { return clique&others == others })
	node := &j.health.nodes[slow]
	onlySlow := (node.condition == healthy || node.condition == hanging) && node.good == j.health.all()
	if !peersAreWell || !onlySlow || j.hasStruck(byOperator) {
		return -1
	}
	return slow
}

// judgeRelief checks that the sole slow node gives a group up in time, and for as long as it stays slow.
func (j *diskJudge) judgeRelief(id api.GroupID, s *seat, present reign, slow int) {
	if j.busy == 0 {
		s.burden = 0
		s.relieved = ""
		return
	}
	node := j.cluster.Nodes[slow]
	host := node.Host.Name
	if present.host != host {
		s.burden = 0
		if s.host == host {
			s.relieved = host
		}
		return
	}
	standing := j.standingOf(id)
	if !standing.hasMajority(j.health.all() &^ (1 << slow)) {
		s.burden = 0
		return
	}
	if node.Host.Disk.Lagging() {
		s.burden += lookEvery
	}

	// A node whose disk is mostly idle cannot know that the disk is still slow.
	knowsItIsSlow := 2*j.busy >= j.now()-j.health.changed
	about, lag := oracle.About(oracle.Votes).On(host).In(id), j.health.nodes[slow].lag
	switch {
	case s.relieved == host && knowsItIsSlow:
		j.run.FailAbout(SlowLeader, about, "%s has given group %d up, and leads it again, although its syncs still take %d ms and its reads %d ms. The other disks are quick",
			host, id, lag.Syncs/env.Millisecond, lag.Reads/env.Millisecond)
	case s.burden > reliefTime:
		j.run.FailAbout(SlowLeader, about, "%s still leads group %d, and has waited for its disk for %d ms: its syncs take %d ms and its reads %d ms. The other disks are quick",
			host, id, s.burden/env.Millisecond, lag.Syncs/env.Millisecond, lag.Reads/env.Millisecond)
	}
}
