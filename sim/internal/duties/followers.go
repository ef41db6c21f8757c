package duties

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Failures of a leader whose followers are in sync.
const (
	// RackIgnored: a reader is not served by the replica in its rack.
	RackIgnored oracle.Name = "rack-ignored"
	// NeverQuiescent: an idle group keeps its heartbeats at full speed.
	NeverQuiescent oracle.Name = "never-quiescent"
	// NoHandover: a node ends its shutdown as a leader, and has asked no follower to take over.
	NoHandover oracle.Name = "no-handover"
)

const (
	// beatTicks is the longest time between two heartbeats of a group that is awake.
	beatTicks ticks = 4
	// quiesceTicks covers 20 idle ticks, five further attempts that are 6 apart, an announcement of 8, and a heartbeat.
	quiesceTicks ticks = 20 + 5*6 + 8 + beatTicks
)

func (r replica) about(what string, node api.NodeID) fact {
	return fact{what: what, group: r.Group, numbers: [2]uint64{uint64(r.Term), uint64(node)}}
}

func (r replica) allInSync() fact              { return r.about("has all followers in sync", 0) }
func (r replica) readableAt(n api.NodeID) fact { return r.about("has a readable follower", n) }

func (r replica) refers(rack string) fact {
	return fact{what: "must refer readers", group: r.Group, name: rack, numbers: [2]uint64{uint64(r.Term)}}
}

// checkFollowers judges what a leader and its followers owe each other in a calm cluster.
func (p *process) checkFollowers(r replica, partition *meta.Partition) {
	if !p.calm() || partition.Changing() || partition.Recovery.Pending || partition.NodeOf(r.Replica) != p.id {
		return
	}
	var inSync []*process
	for _, other := range partition.Replicas {
		if other.Node == p.id {
			continue
		}
		f := p.followerInSync(r, other)
		if p.checkBehind(r, other, f != nil); f != nil {
			inSync = append(inSync, f)
			p.checkReaders(r, partition, f)
		}
	}
	if len(inSync) > 0 && len(inSync) == len(partition.Replicas)-1 {
		p.holds(r.allInSync())
		p.checkQuiescence(r, append(inSync, p))
	}
}

// followerInSync returns the process of a follower that has what was committed at the last look, or else nil.
func (p *process) followerInSync(r replica, other meta.Replica) *process {
	f := p.running(other.Node)
	if f == nil {
		return nil
	}
	_, synced := p.run.Oracle.LogEnds(f.node.Host.Name, r.Group)
	if its := f.replicas[r.Group]; !its.follows() || its.Replica != other.ID || its.Term != r.Term || synced < r.earlier {
		return nil
	}
	return f
}

// checkReaders checks that a follower serves the readers that come, and that the leader sends it those of its rack.
func (p *process) checkReaders(r replica, partition *meta.Partition, f *process) {
	m := p.run.Oracle.Meta()
	if on, _ := m.Setting(meta.FollowerReads); !p.run.Plan.Habits.Followers || on == 0 || m.Level() < api.SettingsLevel {
		return
	}
	if p.metaLeader() == nil || f.metaLeader() == nil || f.now < f.shunnedUntil {
		return
	}
	if !slices.Contains(f.of(r.Group).hint.GetBehind(), uint64(f.replicas[r.Group].Replica)) {
		p.checkRefusals(r, partition, f)
	}
	if rack := m.Node(f.id).Rack; rack != p.config.Rack && !partition.HasSpare() && !p.lowers("Routes") {
		p.checkReferrals(r, partition, f, rack)
	}
}

// checkReferrals is called at each look at which a follower in another rack could take the leader's readers.
func (p *process) checkReferrals(r replica, partition *meta.Partition, f *process, rack string) {
	if p.now > p.of(r.Group).keepsReadersUntil && p.holds(r.refers(rack)).isNeglected() {
		p.fail(RackIgnored, oracle.About(oracle.Clients).In(r.Group),
			"has served %d fetches of %s in a row to readers in rack %q, although %s is there and in sync", maxMisses, partition, rack, f.node.Host.Name)
	}
}

// noteRefusal is called when a follower reports that it has refused a fetch.
func (p *process) noteRefusal(id api.GroupID, follower api.NodeID) {
	t := p.of(id)
	t.keepsReadersUntil = p.now + ticks(p.limits.UnreadableTicks)
	if !slices.Contains(t.refusers, follower) {
		t.refusers = append(t.refusers, follower)
	}
}

// countRackRead counts a fetch of a reader that belongs to a follower. After each refusal in the reader's rack, the
// leader may keep its readers once, however late they return.
func (p *process) countRackRead(r replica, rack string, referred bool) {
	t := p.of(r.Group)
	inRack := func(id api.NodeID) bool {
		node := p.run.Oracle.Meta().Node(id)
		return node != nil && node.Rack == rack
	}
	if !referred && slices.ContainsFunc(t.refusers, inRack) {
		t.refusers = slices.DeleteFunc(t.refusers, inRack)
		t.keepsReadersUntil = p.now + ticks(p.limits.UnreadableTicks)
		return
	}
	p.present[r.refers(rack)].note(referred)
}

// checkRefusals is called at each look at which a follower must serve readers.
func (p *process) checkRefusals(r replica, partition *meta.Partition, f *process) {
	s := p.holds(r.readableAt(f.id))
	if s.isNeglected() || p.refusals.isNeglected(s, p.lastLook, env.Time(settleTicks)*p.config.Tick) {
		f.fail(RackIgnored, oracle.About(oracle.Clients).In(r.Group),
			"is in sync in %s, but has refused a fetch that any replica may answer; that makes %d refusals in a row", partition, maxMisses)
	}
}

// shunTicks is how long nodes may take to notice that a slow disk is as good as the others again.
const shunTicks ticks = 200

// noteWorseDisk exempts a process from serving readers as a follower, if another node's disk has less lag.
func (p *process) noteWorseDisk() {
	own := p.node.Host.Disk.Lag()
	for _, other := range p.processes { //detvet:allow maporder the result is the same in any order
		if its := other.node.Host.Disk.Lag(); its.Syncs < own.Syncs || its.Reads < own.Reads {
			p.shunnedUntil = p.now + shunTicks
		}
	}
}

// noteHungRead looks for a read that has reached the node's limit for a stall, and that the lag of reads does not
// explain. It may wait behind a slow sync of its file. A node keeps that opinion of its disk until its next tick.
func (p *process) noteHungRead() {
	d := p.node.Host.Disk
	if d.LoadWait() >= max(env.Time(p.config.StallTicks)*p.config.Tick, 2*d.Lag().Reads) {
		p.hungUntil = p.now + 2
	}
}

// noteFollowerRead is called when the process serves a fetch that any replica may answer, or refuses it at once.
func (p *process) noteFollowerRead(id api.GroupID, served bool) {
	r := p.replicas[id]
	if leader := p.leaderOf(id); leader != nil && leader.hasHeld(r.readableAt(p.id), settleTicks) {
		p.countFollowerRead(leader.present[r.readableAt(p.id)], served)
	}
}

// countFollowerRead counts a fetch that the process has had to serve.
func (p *process) countFollowerRead(duty *spell, served bool) {
	if served || !p.run.Excuses().Use(excuse.HungRead, p.now < p.hungUntil) {
		duty.note(served)
		p.refusals.note(served)
	}
}

// RackRead is testbed.Run.RackRead. It takes the client's view, so that the gateway is judged, too.
func (j *Judge) RackRead(node env.Endpoint, id api.GroupID, rack string, took env.Time, referred bool) {
	p := j.leaderOf(id)
	if p == nil || p.node.Host.Name != node {
		return
	}
	if r := p.replicas[id]; p.hasHeld(r.refers(rack), settleTicks+ticks(took/p.config.Tick)) {
		p.countRackRead(r, rack, referred)
	}
}

// MetaApplied is testbed.Run.MetaApplied, as of the last look.
func (j *Judge) MetaApplied(node env.Endpoint) api.Index {
	if p := j.running(j.ids[node]); p != nil {
		return p.replicas[api.MetaGroup].Applied
	}
	return 0
}

// checkQuiescence needs equal ticks, because a node takes the heartbeats of a slower one for silence.
func (p *process) checkQuiescence(r replica, all []*process) {
	t, unable := p.of(r.Group), func(n *process) bool {
		return n.config.QuiesceFrom == 0 || len(n.replicas) < n.config.QuiesceFrom || n.config.Tick != p.config.Tick || n.metaLeader() == nil
	}
	if slices.ContainsFunc(all, unable) || p.now-t.beatAt > beatTicks || !p.isAtRest(r) {
		return
	}
	s := p.holds(fact{what: "is idle and awake", group: r.Group, numbers: [2]uint64{uint64(t.busyAt)}})
	alone := p.holds(fact{what: "hears no removed replica", group: r.Group, numbers: [2]uint64{uint64(t.wokenAt)}})
	if s.age > quiesceTicks && !p.run.Excuses().Use(excuse.RemovedReplica, alone.age <= quiesceTicks) {
		p.fail(NeverQuiescent, oracle.About().In(r.Group), "has sent nothing but heartbeats in group %d for %d ticks, and has not slowed them down", r.Group, s.age)
	}
}

// checkShutdown is called when the broker is ready to exit.
func (p *process) checkShutdown() {
	for _, v := range p.broker.Replicas() {
		r, partition := replica{ReplicaView: v}, p.run.Oracle.Meta().PartitionOf(v.Group)
		if r.leads() && partition != nil && !partition.Changing() && p.hasHeld(r.allInSync(), settleTicks) && !p.of(r.Group).handedOver {
			p.fail(NoHandover, oracle.About(oracle.Votes).In(r.Group), "ends its shutdown as the leader of %s, although all followers are in sync", partition)
		}
	}
}
