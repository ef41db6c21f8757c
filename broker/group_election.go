package broker

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/diskspeed"
	"github.com/reprise-mq/reprise/broker/replica"
)

// This file decides who leads next: which follower calls an election when a leader is lost, and to which
// replica a leader hands over.

// turnPause is the time between the turns of two followers to call an election. It is a few round
// trips in a data center. On a slower network two elections may overlap, which can split the votes.
const turnPause = 5 * env.Millisecond

// standInPause is how long a follower waits for each one before it, which may have died unnoticed. It
// is longer than a round trip between data centers, so that the votes are not split.
// saturatedStandInPause replaces it while messages wait in queues.
const (
	standInPause          = 60 * env.Millisecond
	saturatedStandInPause = 400 * env.Millisecond
)

// succession is a replica's part in replacing a leader without waiting for raft's election timeout.
// The followers call elections one at a time, so that the votes are not split.
type succession struct {
	// leader is the last leader that the replica knew, and term is that leader's term. After a
	// restart, leader is 0 and term is the stored term.
	leader api.ReplicaID
	term   api.Term
	// awaitsTurn: the replica will call an election when its turn comes; see campaignAfter.
	awaitsTurn bool
	// asked: a candidate has asked for a pre-vote since the link to the leader broke.
	asked bool
}

// note remembers the leader of a role, or the term of the first role.
func (s *succession) note(role replica.Role) {
	if role.Leader != 0 || s.term == 0 {
		*s = succession{leader: role.Leader, term: role.Term}
	}
}

// leaderLost is called when the link to a group's leader breaks. Usually the leader's process has
// ended, so the first follower calls an election immediately. If no candidate asks, the next follower
// stands in for the first.
func (h *groupHost) leaderLost(g *group) {
	order := g.successors(g.replica.Role().Leader)
	g.replica.ForgetLeader()
	g.succession.asked = false

	campaign := func() {
		g.campaigns = lossCampaigns
		g.replica.Campaign()
		// The other followers refuse their votes while they still hear the leader. They may learn of its
		// end a moment later, so this replica asks again after their turns.
		h.campaignAfter(g, len(order))
	}

	place := slices.Index(order, g.replica.ID())
	switch {
	case place == 0:
		campaign()
	case place > 0:
		pause := standInPause
		if h.outbox.Strained() {
			pause = saturatedStandInPause
		}
		h.clock.callAfter(env.Time(place)*pause, func() {
			if h.needsLeader(g) && !g.succession.asked {
				campaign()
			}
		})
	}
}

// preVoteAnswered is called with a replica's answer to a pre-vote. A replica that grants the pre-vote gives
// its turn up, and one that refuses it prepares an election of its own.
func (h *groupHost) preVoteAnswered(g *group, answer *raftpb.Message) {
	g.succession.asked = true
	if !answer.GetReject() {
		g.succession.awaitsTurn = false
		return
	}

	// A replica without a leader refuses only if it is ahead of the candidate, so it is the better candidate.
	g.succession.note(g.replica.Role()) // the role may not have changed since a restart
	order := g.successors(g.succession.leader, api.ReplicaID(answer.GetTo()))
	place := slices.Index(order, g.replica.ID())
	switch {
	case place < 0:
	case len(order) == 1:
		h.campaignAfter(g, 0)
	default:
		// The replica waits for its turn, because the candidate may win without it, and other voters may
		// have refused, too.
		h.campaignAfter(g, place+1)
	}
}

// campaignAfter calls an election after some turns, if the group still needs one then.
func (h *groupHost) campaignAfter(g *group, turns int) {
	if g.succession.awaitsTurn {
		return
	}
	g.succession.awaitsTurn = true
	h.clock.callAfter(env.Time(turns)*turnPause, func() {
		due := g.succession.awaitsTurn
		g.succession.awaitsTurn = false
		if due && h.needsLeader(g) {
			g.replica.Campaign()
		}
	})
}

// hurryElection repeats the first election of a replica that was just opened. The other replicas are opened at
// about the same time, and drop what arrives earlier.
func (h *groupHost) hurryElection(g *group) {
	opened := g.replica
	g.succession.note(opened.Role()) // raft refuses an election until the log is applied, so the role may not change
	h.hurry(func() (done bool) {
		if g.replica != opened || !h.needsLeader(g) {
			return true
		}
		g.replica.Campaign()
		return false
	})
}

// needsLeader reports whether a group is still on this node after a pause, and still has no leader.
func (h *groupHost) needsLeader(g *group) bool { return h.local.groups[g.id] == g && g.vacant() }

// vacant reports whether the group has lost its leader, and no candidate has passed the pre-vote.
func (g *group) vacant() bool {
	role := g.replica.Role()
	return role.Leader == 0 && role.Term == g.succession.term
}

// successors returns the voters in the order of their turns, without the given replicas and those on
// nodes that are known to be down.
func (g *group) successors(except ...api.ReplicaID) (ids []api.ReplicaID) {
	conf, _ := g.replica.Conf()
	for _, id := range slices.Sorted(slices.Values(conf.GetVoters())) {
		node, _ := g.host.directory.nodeOf(g.id, api.ReplicaID(id))
		if !slices.Contains(except, api.ReplicaID(id)) && !g.host.outbox.roster.isDown(node) {
			ids = append(ids, api.ReplicaID(id))
		}
	}
	return moveLast(moveLast(ids, g.isOutclassed), g.isDemoted)
}

// prefer notes which replica should lead. Followers note it, too, because each of them may become
// the leader.
func (g *group) prefer(to api.ReplicaID) {
	if g.preferred != to {
		g.transferNow = g.preferred != 0
		g.preferred = to
		g.preferredLed = false
	}
	if g.replica.Role().Leader == to {
		g.transferNow = false
	}
}

// successor returns the best suitable voter that can take over leadership now, if there is one.
func (g *group) successor(suitable func(api.ReplicaID) bool) (api.ReplicaID, bool) {
	for rank := range ranks {
		fits := func(id api.ReplicaID) bool { return g.rankOf(id) == rank && suitable(id) && !g.isUnconfirmed(id) }
		if to, ok := g.replica.Successor(fits); ok {
			return to, true
		}
	}
	return 0, false
}

// withSuccessors keeps a leader that loses its vote from handing over to a demoted, slow, flapping or unconfirmed
// node, while another can lead.
func (g *group) withSuccessors(want replica.Membership) replica.Membership {
	if !slices.Contains(want.Voters, g.replica.ID()) {
		avoided := func(id api.ReplicaID) bool { return g.rankOf(id) > ordinaryRank || g.isUnconfirmed(id) }
		want.Successors = slices.DeleteFunc(slices.Clone(want.Voters), avoided)
	}
	return want
}

// rank orders the successors of a leader, the best first.
type rank int

const (
	preferredRank rank = iota
	ordinaryRank
	probationRank
	slowRank
	demotedRank
	ranks
)

func (g *group) rankOf(id api.ReplicaID) rank {
	node, _ := g.host.directory.nodeOf(g.id, id)
	switch {
	case g.isDemoted(id):
		return demotedRank
	case g.hasWorseDisk(id):
		return slowRank
	case g.host.probation.holds(node):
		return probationRank
	case id == g.preferred:
		return preferredRank
	}
	return ordinaryRank
}

func (g *group) isDemoted(id api.ReplicaID) bool {
	node, _ := g.host.directory.nodeOf(g.id, id)
	return g.host.meta.state.Demotions().Has(node)
}

// isUnconfirmed reports whether a replica is on a node that serves no client; see roster.isUnconfirmed.
func (g *group) isUnconfirmed(id api.ReplicaID) bool {
	node, _ := g.host.directory.nodeOf(g.id, id)
	return g.host.outbox.roster.isUnconfirmed(node)
}

// hasWorseDisk reports whether a replica is on a disk that is worse than this node's, or lately was.
func (g *group) hasWorseDisk(id api.ReplicaID) bool {
	node, _ := g.host.directory.nodeOf(g.id, id)
	return g.host.speeds.isWorse(node)
}

// isOutclassed reports whether a majority of the voters syncs clearly quicker than a replica. Unlike with
// hasWorseDisk, all nodes come to the same answer, as they must for their turns.
func (g *group) isOutclassed(id api.ReplicaID) bool {
	node, _ := g.host.directory.nodeOf(g.id, id)
	speed, _ := g.host.speeds.present(node)
	return speed.Slow() && diskspeed.Speed{Sync: g.majoritySync(g.host.speeds.present)}.Beats(speed)
}

// moveLast moves some replicas to the end of a list.
func moveLast(ids []api.ReplicaID, isLast func(api.ReplicaID) bool) []api.ReplicaID {
	others := slices.DeleteFunc(slices.Clone(ids), isLast)
	return append(others, slices.DeleteFunc(ids, func(id api.ReplicaID) bool { return !isLast(id) })...)
}

// mayHandOver reports whether this node leads the group, and hears the node of another voter.
func (g *group) mayHandOver() bool {
	if g.replica == nil || !g.replica.Leads() {
		return false
	}
	return slices.ContainsFunc(g.successors(g.replica.ID()), func(id api.ReplicaID) bool {
		node, _ := g.host.directory.nodeOf(g.id, id)
		// The voter need not be able to lead right now, because raft forgets every ten ticks which
		// followers are active.
		return g.replica.CanLead(id) || g.host.clock.ticks-g.host.directory.sightings[node].tick < shutdownTicks
	})
}
