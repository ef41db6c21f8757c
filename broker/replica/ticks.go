package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/journal"
)

// deferredTicks saves work in idle groups. On a follower, ticks only drive the election clock, and
// each heartbeat resets this clock. So a follower holds its ticks back until the next heartbeat,
// and then drops them. If the heartbeat is late, or if anything else happens first, raft gets the
// ticks after all.
type deferredTicks struct {
	// afterHeartbeat: the last input of raft was a heartbeat from the leader.
	afterHeartbeat bool
	ticks          int
}

// maxDeferredTicks is how many ticks a follower may hold back: just over two heartbeat intervals.
// That is below the election timeout, so deferring never delays an election.
const maxDeferredTicks = 2*heartbeatTicks + 1

// cacheTicks is the interval between checks for an idle log. If the log was not used for a whole
// interval, its caches are dropped.
const cacheTicks = 600

// Tick tells the replica that a number of ticks have passed.
func (r *Replica) Tick(ticks int) {
	deferred := r.deferredTicks.afterHeartbeat && r.deferredTicks.ticks+ticks <= maxDeferredTicks
	if deferred {
		r.deferredTicks.ticks += ticks
	} else {
		r.runDeferredTicks()
	}
	if r.role.State == raft.StateLeader {
		r.sampleCommit(ticks)
		r.sendHeldCommits()
	}
	for range ticks {
		if !deferred {
			r.raft.Tick()
		}
		r.reads.expireReads()
		r.expireSnapshots()
		r.expireCopy()
	}
	if !deferred {
		r.pumpIfReady()
	}
	if r.cacheAge += ticks; r.cacheAge >= cacheTicks {
		r.cacheAge = 0
		r.dropCaches()
	}
}

// TickSlowly is Tick for a quiescent group. It moves raft's clock on by just one heartbeat interval,
// however many ticks have passed. So a leader sends one heartbeat.
func (r *Replica) TickSlowly(ticks int) {
	r.cacheAge += ticks - heartbeatTicks
	r.Tick(heartbeatTicks)
}

// dropCaches drops the caches of a log that was not used since the last call.
func (r *Replica) dropCaches() {
	if r.store != nil {
		r.store.DropCaches()
	}
	if !r.entryCache.loading && !r.entryCache.used {
		r.entryCache.entries = nil
	}
	r.entryCache.used = false
}

// runDeferredTicks gives raft the deferred ticks. Call it before anything that depends on raft's
// election clock or that may change the replica's role.
func (r *Replica) runDeferredTicks() {
	for range r.deferredTicks.ticks {
		r.raft.Tick()
	}
	r.deferredTicks = deferredTicks{}
}

// step hands a message to raft. It ignores raft's errors: they only say that raft dropped the
// message.
func (r *Replica) step(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeat && api.Index(m.GetCommit()) > r.image.Last() && api.Term(m.GetTerm()) >= r.image.Hard.Term {
		// A heartbeat's commit index never exceeds what this follower has acknowledged. So a
		// journal that ends before that index has lost data.
		r.cfg.Host.Fail(fmt.Errorf("group %d: its leader counts on entry %d here, and the journal ends with %d: an older copy of the data folder? %w",
			r.cfg.Group, m.GetCommit(), r.image.Last(), journal.ErrDamaged))
		return
	}
	beat := r.isLeaderHeartbeat(m)
	if !beat {
		r.runDeferredTicks()
	}
	_ = r.raft.Step(m)
	if beat {
		r.deferredTicks = deferredTicks{afterHeartbeat: true}
	}
	r.pumpIfReady()
}

// isLeaderHeartbeat reports whether a message is a heartbeat from this replica's leader. It returns
// false while raft may have an unprocessed Ready (r.dirty), because r.role may be outdated then.
func (r *Replica) isLeaderHeartbeat(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgHeartbeat && !r.dirty &&
		r.role == Role{raft.StateFollower, api.Term(m.GetTerm()), api.ReplicaID(m.GetFrom())}
}
