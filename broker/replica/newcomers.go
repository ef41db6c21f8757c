package replica

import (
	"slices"

	"go.etcd.io/raft/v3/tracker"

	"github.com/reprise-mq/reprise/broker/api"
)

// newcomer is a follower that copies this leader's log. It stays one from its first request for a file until
// it has the entries that were appended during the copy, even if the copy has to start over in between. Each
// pass of compaction removes all older files, so passes wait for newcomers.
type newcomer struct {
	id api.ReplicaID
	// silent counts the ticks since the follower's last answer to an append or a heartbeat.
	silent int
	// age counts all ticks. idle counts those since the follower last asked for a file, or took entries.
	age, idle int
	// match is the last entry that the follower is known to have.
	match uint64
	// After its copy, the follower catches up in rounds. goal is the entry that ends the present round, and
	// lag is how many entries the follower lacked when that round began. Both are 0 before the first round.
	goal, lag uint64
}

// HasNewcomer reports whether a follower is copying this replica's log, or catching up after a copy.
func (r *Replica) HasNewcomer() bool { return len(r.snapshots.newcomers) > 0 }

func (r *Replica) newcomerOf(id api.ReplicaID) *newcomer {
	for _, n := range r.snapshots.newcomers {
		if n.id == id {
			return n
		}
	}
	return nil
}

// noteFileRequest notes that a follower has asked for a file of its snapshot.
func (r *Replica) noteFileRequest(id api.ReplicaID) {
	n := r.newcomerOf(id)
	if n == nil {
		n = &newcomer{id: id}
		r.snapshots.newcomers = append(r.snapshots.newcomers, n)
	}
	n.silent = 0
	n.idle = 0
	n.goal = 0
	n.lag = 0
}

// noteAnswer notes that a follower is alive.
func (r *Replica) noteAnswer(id api.ReplicaID) {
	if n := r.newcomerOf(id); n != nil {
		n.silent = 0
	}
}

// tickNewcomers forgets the newcomers that have caught up, and those that will not.
func (r *Replica) tickNewcomers() {
	r.snapshots.newcomers = slices.DeleteFunc(r.snapshots.newcomers, func(n *newcomer) bool {
		progress, isMember := r.progressOf(uint64(n.id), uint64(r.role.Term))
		return !isMember || !n.tick(progress, uint64(r.image.Last()))
	})
}

// tick takes raft's view of the follower and the leader's last entry. It reports whether the follower is
// still worth waiting for.
func (n *newcomer) tick(p tracker.Progress, last uint64) bool {
	n.age++
	n.silent++
	n.idle++
	if p.Match > n.match {
		n.match = p.Match
		n.idle = 0
	}

	// A follower asks for nothing while it waits for a new snapshot, and while it syncs and checks a finished
	// copy. The check reads the whole copy, so it may take as long as the copy did.
	worked := n.age - n.idle
	if n.silent >= snapshotPatienceTicks || n.idle >= offerPatienceTicks+worked {
		return false
	}
	if p.State != tracker.StateReplicate || p.Match < n.goal {
		return true
	}

	// A follower that gains nothing in a round is as close as it gets, or is slower than the producers.
	lag := last - p.Match
	gains := n.lag == 0 || lag < n.lag
	n.goal = last
	n.lag = lag
	return lag > 0 && gains
}
