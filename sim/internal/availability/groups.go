package availability

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// The parts of the bound, in ticks of the slowest node. They repeat docs/reference/guarantees.md and not the
// broker's constants, so that a change of those is noticed.
const (
	// roundTicks is the longest election timeout.
	roundTicks = 20
	// failoverTicks covers two timeouts. One is enough for a busy group, but a quiescent one notices
	// later, and nodes whose ticks differ may refuse the first candidate.
	failoverTicks = 2 * roundTicks
	// stallTicks is how long a leader waits for its disk before it hands over. If that fails, it waits
	// as long again, and then falls silent.
	stallTicks = 40
	// maxSetbacks limits the further rounds that bad luck may explain.
	maxSetbacks = 3
)

// What slow disks add to the bound, in syncs of the slowest disk. A write may wait for a sync that is under way
// before its own begins, so each step takes two.
const (
	// failoverSyncs covers five steps: the votes of the candidate and of a voter, the new leader's first entry, a
	// client's record, and one to spare.
	failoverSyncs = 10
	// roundSyncs is what a further round of an election takes: two votes, and a timeout that has backed off.
	roundSyncs = 8
	// stallSyncs is how long a leader may take its stalled disk for one that is as slow as the others.
	stallSyncs = 10
)

// standing is the state of a raft group in the world.
type standing struct {
	// quorums are the sets of voters that each need a majority, as indexes of nodes. A voter that has
	// no log, or has an excuse, is -1.
	quorums [][]int
	// unexcused is what quorums would be without the excuses.
	unexcused [][]int
	excuses   []excuse.Case
	// leader is the node that led last, or -1.
	leader int
}

func (j *Judge) standingOf(id api.GroupID) standing {
	leader, _, _ := j.run.Oracle.Leader(id)
	s := standing{leader: j.health.index(leader), unexcused: j.quorumsOf(id)}
	for _, all := range s.unexcused {
		voters := slices.Clone(all)
		for i, node := range all {
			if node < 0 {
				continue
			}
			if name := j.excuseOf(replica{id, j.health.nodes[node].name}); name != "" {
				voters[i] = -1
				s.excuses = append(s.excuses, name)
			}
		}
		s.quorums = append(s.quorums, voters)
	}
	return s
}

// quorumsOf returns standing.unexcused.
func (j *Judge) quorumsOf(id api.GroupID) (quorums [][]int) {
	running := j.health.running()
	for _, hosts := range j.run.Oracle.Quorums(id, func(host env.Endpoint) bool { return running.has(j.health.index(host)) }) {
		voters := make([]int, len(hosts))
		for i, host := range hosts {
			voters[i] = j.health.index(host)
		}
		quorums = append(quorums, voters)
	}
	return quorums
}

// count returns how many of the voters are in a set.
func count(voters []int, in nodeSet) (n int) {
	for _, voter := range voters {
		if in.has(voter) {
			n++
		}
	}
	return n
}

func (s *standing) hasMajority(in nodeSet) bool {
	return len(s.quorums) > 0 && !slices.ContainsFunc(s.quorums, func(voters []int) bool { return count(voters, in) <= len(voters)/2 })
}

func (s *standing) hasAll(in nodeSet) bool {
	return !slices.ContainsFunc(s.quorums, func(voters []int) bool { return count(voters, in) < len(voters) })
}

// keepsLeader reports whether the last leader runs and is in touch with a majority, so that raft has
// no reason to replace it.
func (s *standing) keepsLeader(h *health) bool {
	return s.leader >= 0 && h.nodes[s.leader].runs() && s.hasMajority(h.reach(s.leader))
}

// ticks returns how long the group may take to serve through a clique, which has its majority. It
// returns false if the group has no bound, because it keeps a leader that is impaired, has poor links,
// or is not among the nodes that the client reaches.
func (s *standing) ticks(h *health, clique, reached nodeSet, setbacks int) (int, bool) {
	ticks := failoverTicks + min(setbacks, maxSetbacks)*roundTicks
	if s.leader < 0 || !h.nodes[s.leader].runs() {
		return ticks, true
	}
	leader := &h.nodes[s.leader]
	switch kept := s.keepsLeader(h); {
	case leader.condition == impaired || leader.condition == hanging:
		return 0, false
	case kept && (!reached.has(s.leader) || !s.hasMajority(leader.good&(clique|1<<s.leader))):
		return 0, false
	case leader.condition == stalled && (setbacks > 0 || !s.hasAll(leader.good&(clique|1<<s.leader))):
		return ticks + 2*stallTicks, true
	case leader.condition == stalled:
		return stallTicks + roundTicks, true
	case !kept && leader.heard&clique != 0:
		return ticks + roundTicks, true // its heartbeats delay the election until it steps down
	}
	return ticks, true
}

// syncs returns how many syncs the group may wait for, beside its ticks.
func (s *standing) syncs(h *health, setbacks int) int {
	syncs := failoverSyncs + min(setbacks, maxSetbacks)*roundSyncs
	if s.leader >= 0 && h.nodes[s.leader].condition == stalled {
		syncs += stallSyncs
	}
	return syncs
}
