package plan

import "github.com/reprise-mq/reprise/broker/prng"

// Commands by which an operator changes the replicas of partitions, besides Move. The cluster may
// refuse each of them.
const (
	// AddReplica: a partition gets one more replica.
	AddReplica Kind = "add-replica"
	// DropReplica: a partition loses one replica.
	DropReplica Kind = "drop-replica"
	// RenewReplica: a replica of a partition is replaced by an empty one on the same node.
	RenewReplica Kind = "renew-replica"
	// CancelMove: a change of a partition's replicas is taken back while it is under way.
	CancelMove Kind = "cancel-move"
	// SetReplicas: Strength becomes a topic's replication factor.
	SetReplicas Kind = "set-replicas"
	// Reassign: a partition gets a new list of replicas, on any nodes. With a Strength above 0,
	// the reassignment that is under way is cancelled instead.
	Reassign Kind = "reassign"
)

// addCommands adds an operator who changes replicas, takes changes back, and picks bad moments.
func (g *generator) addCommands() {
	f, play := &g.plan.Families, script{g}
	g.maybeAddScenario("second thoughts", f.Membership, play.secondThoughts)
	g.maybeAddScenario("bad moment", f.Membership && (f.Process || f.Network), play.badMoment)
	g.maybeAddScenario("removal at a bad moment", f.Membership && f.Process, play.removalAtBadMoment)
	g.maybeAddScenario("reassignments", f.Membership, play.reassignments)
}

// command draws a command that changes the replicas of the target partition.
func (g script) command(s *prng.Stream, at Milliseconds, target Target) Fault {
	kinds := []Kind{AddReplica, SetReplicas}
	if g.fewestReplicas() == 1 {
		kinds = append(kinds, SetReplicas, DropReplica, DropReplica, RenewReplica)
	}
	f := Fault{Kind: kinds[s.Below(int64(len(kinds)))], At: at, Target: target}
	if f.Kind == SetReplicas {
		f.Strength = g.drawReplicas(s)
	}
	return f
}

// secondThoughts moves a replica of a partition, and later gives another command for it. It cancels
// each at any of its steps, and sometimes cancels the cancellation, too.
func (g script) secondThoughts(s *prng.Stream, at Milliseconds) {
	g.joinNode()
	target := g.partition(s)
	at = max(at, g.scaled(12_000))
	for _, f := range []Fault{{Kind: Move, At: at, Target: target}, g.command(s, at+4_000, target)} {
		g.schedule(f)
		for range s.Between(1, 3) {
			f.At += between(s, 150, 600)
			g.schedule(Fault{Kind: CancelMove, At: f.At, Target: target})
		}
	}
}

// reassignments gives a partition new replicas, and replaces or cancels that at any of its steps.
func (g script) reassignments(s *prng.Stream, at Milliseconds) {
	g.joinNode()
	f := Fault{Kind: Reassign, At: max(at, g.scaled(12_000)), Target: g.partition(s)}
	for range s.Between(1, 5) {
		if f.Replicas = 0; f.Strength == 0 && s.Chance(1, 2) {
			f.Replicas = int(g.drawReplicas(s))
		}
		g.schedule(f)
		f.At, f.Strength = f.At+between(s, 50, 900), s.Below(2)
	}
}

// badMoment takes a follower away, and then gives commands for its partition: the first before the
// cluster can have noticed, the others while the follower is known to be away.
func (g script) badMoment(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	away := Fault{Kind: Isolate, At: at, Length: between(s, 5_000, 8_000), Target: target}
	away.Target.Role, away.Target.Nth = Follower, int(s.Below(2))
	if f := g.plan.Families; f.Process && (!f.Network || s.Chance(2, 3)) {
		away.Kind = []Kind{Kill, Pause}[s.Below(2)]
	}
	g.schedule(away)
	for _, latest := range []int64{300, 2_000, 4_000} {
		g.schedule(g.command(s, at+between(s, 1, latest), target))
	}
}

// removalAtBadMoment lets nodes join until their number is odd. Then it kills a minority, and
// removes one of the new nodes, which runs. The meta group gets fewer voters, and must not choose
// the dead ones. This happens only once in a plan, because it counts on the initial nodes.
func (g script) removalAtBadMoment(s *prng.Stream, at Milliseconds) {
	if g.hasFault(Leave) || g.plan.Nodes > 5 {
		return
	}
	nodes := (g.plan.Nodes + 1) | 1
	for range nodes - g.plan.Nodes {
		g.schedule(Fault{Kind: Join, At: quiet})
	}
	at = max(at, g.scaled(8_000))
	for node := range min(nodes, 5) / 2 { // the meta group has five voters at most
		g.schedule(Fault{Kind: Kill, At: at, Length: between(s, 5_000, 8_000), Target: Target{Node: node + 1}})
	}
	g.schedule(Fault{Kind: Leave, At: at + between(s, 1, 3_000), Target: Target{Node: nodes}})
}
