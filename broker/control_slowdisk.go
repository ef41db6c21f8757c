package broker

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/diskspeed"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file moves leadership away from a disk that is slow or hangs. See docs/design/replication.md.

// slowDisk gives up the leadership of raft groups that would be clearly quicker under another leader.
// raft would never replace such a leader, because its heartbeats wait for no disk.
type slowDisk struct {
	*self
	directory *directory
	local     *localGroups
	space     *diskSpace
	speeds    *diskSpeeds
	// frozen are the raft groups that this node led and could not hand over while a sync hung. For them the
	// node acts as if it were dead: no ticks and no messages. So the other replicas elect a leader.
	frozen map[api.GroupID]bool
	// blocked has the tick since which the sync that hangs has blocked each group that could do without this node.
	blocked map[api.GroupID]uint64
	// hung: a call of the disk hung at the last tick.
	hung bool
	// warned has the tick of the last warning of each name, until the disk is quick again.
	warned map[string]uint64
}

// warnEvery is the least number of ticks between two equal warnings about a disk that stays slow.
const warnEvery = 1200

// watch is called once a tick.
func (s *slowDisk) watch() {
	own := s.speeds.own
	if !s.speeds.syncHangs() {
		s.thaw()
	}
	s.dismissReaders()
	if !own.Slow() && !own.Stalled {
		clear(s.warned)
		return
	}
	if own.SyncWait >= s.speeds.stallLimit() {
		s.warn(trace.Event{Level: trace.Warn, Name: "journal sync stalled"})
	}
	if !s.speeds.hangs() && !s.speeds.anyBetter() {
		return
	}

	for _, g := range s.local.order {
		if !g.leads || s.frozen[g.id] {
			continue
		}
		s.handOver(g)
		if s.speeds.syncHangs() {
			s.freezeIfBlocked(g)
		}
	}
}

// dismissReaders sends the readers of followers to the leaders, when the disk begins to hang.
func (s *slowDisk) dismissReaders() {
	hungBefore := s.hung
	s.hung = s.speeds.hangs()
	if !s.hung || hungBefore {
		return
	}
	for _, g := range s.local.order {
		g.dismissReaders()
	}
}

// handOver transfers the leadership of a group, if a successor would be clearly quicker.
func (s *slowDisk) handOver(g *group) {
	// The attempts are some time apart, because raft takes no proposals during a transfer.
	if s.clock.ticks < g.handOverAt {
		return
	}
	majority := g.majoritySync(s.speedOf)
	helps := func(id api.ReplicaID) bool { return s.helps(g, id, majority) }
	if !slices.ContainsFunc(g.replica.Members(), helps) {
		return
	}

	g.wake() // a quiescent leader learns too slowly who has caught up
	to, ok := g.successor(helps)
	if !ok {
		return
	}
	g.handOverAt = s.clock.ticks + s.speeds.stallTicks()
	g.replica.Transfer(to)

	if s.speeds.syncHangs() {
		s.warn(trace.Event{Level: trace.Warn, Name: "journal sync stalled, leadership handed over"})
		return
	}
	own := s.speeds.own
	s.warn(trace.Event{Level: trace.Warn, Name: "disk is slow, leadership handed over",
		Detail: fmt.Sprintf("a sync takes %d ms and a read %d ms, and other nodes have clearly better disks",
			own.SyncTime()/env.Millisecond, own.ReadTime()/env.Millisecond)})
}

// helps reports whether a group would be clearly quicker if a replica led it. majority is the time of a
// sync on the group's quickest majority.
func (s *slowDisk) helps(g *group, id api.ReplicaID, majority env.Time) bool {
	node, _ := s.directory.nodeOf(g.id, id)
	speed, known := s.speedOf(node)
	// No leader commits sooner than a majority has synced.
	speed.Sync = max(speed.Sync, majority)
	if !known || !speed.Beats(s.speeds.own) {
		return false
	}
	if s.speeds.hangs() {
		return true
	}

	// A successor that is demoted or short of space would hand the group back.
	keeps := !g.isDemoted(id) && (g.id == api.MetaGroup || s.space.hasRoom(g.id, id))
	return keeps && s.speeds.isBetter(node)
}

// speedOf returns the speed of a node's disk, for a comparison with this node's.
func (s *slowDisk) speedOf(node api.NodeID) (speed diskspeed.Speed, known bool) {
	speed, known = s.speeds.present(node)
	// A leader whose disk hangs has nothing to lose. So it takes a disk of which it knows nothing for quick: the
	// node may have an older release, or be cut off from this node alone.
	return speed, known || s.speeds.hangs()
}

// freezeIfBlocked freezes a group that a quicker majority could serve, if handing it over takes too long.
func (s *slowDisk) freezeIfBlocked(g *group) {
	majority := diskspeed.Speed{Sync: g.majoritySync(s.speedOf)}
	if !majority.Beats(diskspeed.Speed{SyncWait: s.speeds.own.SyncWait}) {
		delete(s.blocked, g.id)
		return
	}
	since, noted := s.blocked[g.id]
	if !noted {
		s.blocked[g.id] = s.clock.ticks
		return
	}
	if s.clock.ticks-since < s.speeds.stallTicks()+uint64(g.replica.HandoverTicks()) {
		return
	}

	s.frozen[g.id] = true
	g.replica.FailReads()
	g.stepDown()
	s.trace(trace.Event{Level: trace.Warn, Name: "journal sync stalled, group frozen", Group: g.id})
}

// thaw lets the frozen groups run again.
func (s *slowDisk) thaw() {
	clear(s.blocked)
	if len(s.frozen) == 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(s.frozen)) {
		// A replica may still lead in the same term, if no other was elected meanwhile. Its state machine
		// stepped down when it froze, and no change of role would tell it to lead again.
		if g := s.local.groups[id]; g != nil && g.leads {
			g.machine.lead()
		}
	}
	clear(s.frozen)
}

// warn logs an event, unless it has done so lately.
func (s *slowDisk) warn(e trace.Event) {
	last, warned := s.warned[e.Name]
	if warned && s.clock.ticks-last < warnEvery {
		return
	}
	s.warned[e.Name] = s.clock.ticks
	s.trace(e)
}
