package broker

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/trace"
)

// diskStall gives up the leadership of raft groups when the node's disk hangs. Otherwise these
// groups would be blocked: the leader could make no new entry durable, but its heartbeats would
// continue, so no other leader would be elected.
type diskStall struct {
	*self
	local *localGroups
	// batch is the journal's oldest batch that is not synced yet.
	batch uint64
	// ticks is how long that batch has waited for its sync.
	ticks int
	// frozen are the raft groups that this node led and could not hand over. For them the node acts as
	// if it were dead: no ticks and no messages. So the other replicas elect a leader.
	frozen map[api.GroupID]bool
}

// handoverTicks is how long the node looks for a successor. One look is not enough, because raft regularly
// takes all followers for inactive until they answer its next heartbeat.
const handoverTicks = 2 * tickEvery

// watch is called once a tick. When a sync has taken StallTicks, the node hands over the leadership
// of all its groups. After twice that time it stops the ticks and messages of the groups that it
// still leads, so that the other replicas elect a new leader.
func (s *diskStall) watch() {
	batch, waiting := s.journal.Oldest()
	if !waiting || batch != s.batch {
		s.batch, s.ticks = batch, 0
		s.thaw()
		return
	}
	s.ticks++
	if s.ticks < s.cfg.StallTicks {
		return
	}
	handsOver := s.ticks < s.cfg.StallTicks+handoverTicks
	for _, g := range s.local.order {
		if g.replica == nil || !g.replica.Leads() {
			continue
		}
		if to, ok := g.successor(anyReplica); handsOver && ok {
			g.replica.Transfer(to)
		}
		if s.ticks == 2*s.cfg.StallTicks {
			s.freeze(g)
		}
	}
	if s.ticks == s.cfg.StallTicks {
		s.trace(trace.Event{Level: trace.Warn, Name: "journal sync stalled, leadership handed over"})
	}
}

func (s *diskStall) freeze(g *group) {
	if s.frozen == nil {
		s.frozen = make(map[api.GroupID]bool)
	}
	s.frozen[g.id] = true
	g.replica.FailReads()
	g.stepDown()
	s.trace(trace.Event{Level: trace.Warn, Name: "journal sync stalled, group frozen", Group: g.id})
}

// thaw lets the frozen groups run again. A replica may still lead in the same term, as a sole voter
// always does. No change of role tells its coordinator so, which freeze has made step down.
func (s *diskStall) thaw() {
	if s.frozen == nil {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(s.frozen)) {
		if g := s.local.groups[id]; g != nil && g.leads {
			g.machine.lead()
		}
	}
	s.frozen = nil
}
