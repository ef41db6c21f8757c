package convergence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// step is what a raft group waits for. Each step needs those before it, so the lowest is the deepest cause.
type step int

const (
	election step = iota
	commit
	apply
	catchUp
	answer
	reconfigure
)

// wait is something that has not happened yet in a raft group.
type wait struct {
	key waitKey
	testbed.Unmet
}

// waitKey stays the same for as long as a wait makes no progress.
type waitKey struct {
	step     step
	group    api.GroupID
	host     env.Endpoint
	position int64
}

// member is a voter or learner of a raft group that runs, with what its node and its disk show.
type member struct {
	host  env.Endpoint
	votes bool
	recording.State
	// proposals and reads count the requests that wait at the replica.
	proposals, reads int
	// empty: the replica has no log yet. copied and copyBytes are as in broker.GroupView.
	empty             bool
	copied, copyBytes int64
}

func (m *member) node() string { return recording.Name(m.host) }

// group is the state of a raft group at one moment.
type group struct {
	id      api.GroupID
	name    string
	members []member
	// absentVoters counts the voters that run on no node.
	absentVoters int
}

// waits returns everything that the group waits for at this moment. Most of that is normal, and over
// within milliseconds.
func (g *group) waits() (all []wait) {
	leader := g.leader()
	if leader == nil {
		return []wait{g.leaderless()}
	}
	if g.hasUncommitted(leader) {
		all = append(all, g.uncommitted(leader))
	}
	for i := range g.members {
		m := &g.members[i]
		switch {
		case m.Applied < min(m.Committed, m.Written) && m.copyBytes == 0:
			all = append(all, g.waitAt(m, apply, oracle.Applies, int64(m.Applied),
				"entry %d of %s is committed, and waits on %s to be applied", m.Applied+1, g.name, m.node()))
		case m.Applied < leader.Committed:
			all = append(all, g.behind(m, leader))
		}
		if m.proposals > 0 {
			all = append(all, g.waitAt(m, answer, oracle.Proposals, int64(m.Applied),
				"%s for %s on %s to be written to the log, committed and answered", waiting(m.proposals, "write"), g.name, m.node()))
		}
		if m.reads > 0 {
			// Reads time out and are sent again, so no position tells one from the next.
			all = append(all, g.waitAt(m, answer, oracle.Reads, -1,
				"%s for %s on %s until a majority confirms that %s still leads", waiting(m.reads, "read"), g.name, m.node(), leader.node()))
		}
	}
	return all
}

func waiting(count int, request string) string {
	if count == 1 {
		return "1 " + request + " waits"
	}
	return fmt.Sprintf("%d %ss wait", count, request)
}

// leader returns the member that leads in the highest term, or nil.
func (g *group) leader() (leader *member) {
	for i := range g.members {
		m := &g.members[i]
		if m.Role == "leader" && (leader == nil || m.Term > leader.Term) {
			leader = m
		}
	}
	return leader
}

func (g *group) waitAt(m *member, s step, aspect oracle.Aspect, position int64, format string, args ...any) wait {
	return wait{waitKey{s, g.id, m.host, position}, testbed.NotYet(oracle.About(aspect).In(g.id).On(m.host), format, args...)}
}

func (g *group) leaderless() wait {
	about := oracle.About(oracle.Votes).In(g.id)
	var voters []string
	for _, m := range g.members {
		if m.votes {
			about = about.On(m.host)
			voters = append(voters, m.node())
		}
	}
	return wait{waitKey{step: election, group: g.id}, testbed.NotYet(about, "%s has no leader, and waits for an election among its voters: %s%s",
		g.name, cmp.Or(strings.Join(voters, ", "), "none runs"), g.absent())}
}

func (g *group) absent() string {
	if g.absentVoters == 0 {
		return ""
	}
	return fmt.Sprintf("; voters that run on no node: %d", g.absentVoters)
}

// hasUncommitted reports whether the leader's log goes beyond its commit index. The leader sends an entry
// while it writes it, so the entry may be on the disk of a follower alone.
func (g *group) hasUncommitted(leader *member) bool {
	return slices.ContainsFunc(g.members, func(m member) bool {
		return m.Term == leader.Term && m.Committed == leader.Committed && m.Written > m.Committed
	})
}

func (g *group) uncommitted(leader *member) wait {
	entry := leader.Committed + 1
	var voters []string
	for _, m := range g.members {
		switch {
		case !m.votes:
		case m.Written < entry:
			voters = append(voters, m.node()+" lacks it")
		case m.Term != leader.Term:
			voters = append(voters, fmt.Sprintf("%s is in term %d, and not in the leader's term %d", m.node(), m.Term, leader.Term))
		case m.Synced < entry:
			voters = append(voters, m.node()+" has written it, but not synced it")
		default:
			voters = append(voters, m.node()+" has synced it")
		}
	}
	w := g.waitAt(leader, commit, oracle.Commits, int64(entry), "entry %d of %s waits on its leader %s to be committed: %s%s",
		entry, g.name, leader.node(), strings.Join(voters, "; "), g.absent())
	w.About = w.About.At(entry)
	return w
}

// behind says what a member waits for that has not applied all that the leader has committed.
func (g *group) behind(m, leader *member) wait {
	aspect, what := oracle.Followers, ""
	switch {
	case m.copyBytes > 0:
		aspect, what = oracle.Snapshots, fmt.Sprintf("the rest of a snapshot, of which it has copied %d of %d bytes", m.copied, m.copyBytes)
	case m.empty:
		aspect, what = oracle.Snapshots, "its first snapshot"
	case m.Written <= m.Applied:
		what = fmt.Sprintf("entry %d", m.Applied+1)
	default:
		what = fmt.Sprintf("word that entry %d is committed", m.Applied+1)
	}
	w := g.waitAt(m, catchUp, aspect, int64(m.Applied)+m.copied, "the replica of %s on %s waits for %s; its leader %s has committed %d entries",
		g.name, m.node(), what, leader.node(), leader.Committed)
	w.About = w.About.With(oracle.Replicas).On(leader.host)
	return w
}

// unfinished turns a difference between the group's replicas and those that meta wants into a wait. The leader
// makes such changes.
func (g *group) unfinished(what testbed.Unmet) wait {
	if leader := g.leader(); leader != nil {
		return g.waitAt(leader, reconfigure, oracle.Replicas, 0, "%s waits on its leader %s for a change of its replicas (%s)", g.name, leader.node(), what.Text)
	}
	return wait{waitKey{step: reconfigure, group: g.id}, what}
}

// keptLooks is how many of the latest looks at the cluster decide whether a wait lasts.
const keptLooks = 10

// looks holds the waits that were seen at each of the latest looks, the oldest first.
type looks [][]wait

func (l looks) with(now []wait) looks {
	return append(slices.Clone(l[max(0, len(l)+1-keptLooks):]), now)
}

// lasting returns the waits that most looks have seen, each as it was seen last. The deepest cause comes first.
// A single look would blame whichever entry happens to be under way.
func (l looks) lasting() (found []wait) {
	seen := make(map[waitKey]int)
	for _, w := range slices.Concat(l...) {
		seen[w.key]++
	}
	for _, look := range slices.Backward(l) {
		for _, w := range look {
			if 2*seen[w.key] > len(l) {
				found = append(found, w)
				delete(seen, w.key)
			}
		}
	}
	slices.SortStableFunc(found, func(a, b wait) int { return cmp.Compare(a.depth(), b.depth()) })
	return found
}

// depth orders waits. Those of the meta group's log come first, because a node learns from that log which
// replicas to run.
func (w wait) depth() int {
	if w.key.group == api.MetaGroup && w.key.step <= catchUp {
		return int(w.key.step - catchUp - 1)
	}
	return int(w.key.step)
}

// stopsMeta reports whether the wait keeps the cluster from changing any of its metadata.
func (w wait) stopsMeta() bool { return w.key.group == api.MetaGroup && w.key.step <= commit }
