package plan

import (
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
)

// script adds scenarios, which are fixed sequences of faults, to a plan. Each scenario is a method
// that takes its start time.
type script struct{ *generator }

// addScenarios adds sequences of faults that have found bugs in other systems. Faults drawn one by
// one would rarely form such a sequence. A scenario is played only if its families of faults are
// on.
func (g *generator) addScenarios() {
	f, play := &g.plan.Families, script{g}
	g.maybeAddScenario("minority behind", f.Process && f.Network, play.minorityBehind)
	g.maybeAddScenario("double failover", f.Process, play.doubleFailover)
	g.maybeAddScenario("long absence", f.Process, play.longAbsence)
	g.maybeAddScenario("move in trouble", f.Membership && (f.Process || f.Network), play.moveInTrouble)
	g.maybeAddScenario("stale source", f.Disk, play.staleSource)
	g.maybeAddScenario("dirty pages", f.Process, play.dirtyPages)
	g.maybeAddScenario("rotten absence", f.Process && f.Disk, play.rottenAbsence)
	g.maybeAddScenario("interrupted copy", f.Membership && f.Process && f.Network, play.interruptedCopy)
	// This scenario works only if the paused leader has a read in flight. That is rare, so it gets
	// three chances to be added. The names differ because they seed the random choices.
	for _, name := range []string{"deaf sleeper", "deaf sleeper again", "deaf sleeper once more"} {
		g.maybeAddScenario(name, f.Process && f.Network, play.deafSleeper)
	}
	g.maybeAddScenario("sync error in transfer", f.Process && f.Disk && f.Membership, play.syncErrorInTransfer)
	g.maybeAddScenario("heir behind", f.Process && f.Network && f.Membership, play.heirBehind)
	g.maybeAddScenario("voter in the dark", f.Process && f.Network, play.voterInTheDark)
	for _, name := range []string{"lone voter", "lone voter again"} {
		g.maybeAddScenario(name, f.Process && g.plan.ReplicationFactor() == 1, play.loneVoter)
	}
}

// maybeAddScenario adds a scenario to some of the plans that allow it. The parameter possible says
// whether this plan may contain the kinds of faults that the scenario needs.
func (g *generator) maybeAddScenario(name string, possible bool, play func(*prng.Stream, Milliseconds)) {
	s := g.seed.Split(name)
	if !possible {
		return
	}
	for range g.scenarioCount(s) {
		play(s, between(s, int64(quiet), int64(max(g.plan.Safety-20_000, g.plan.Safety/3))))
	}
}

// schedule adds one fault.
func (g *generator) schedule(f Fault) {
	f.Length = min(f.Length, max(0, g.plan.Safety-f.At))
	g.plan.Faults = append(g.plan.Faults, f)
}

// minorityBehind isolates a follower, and then cuts the power of the other two nodes. The next
// majority is the isolated follower, whose log is old, and a node that has just lost its unsynced
// data.
func (g script) minorityBehind(s *prng.Stream, at Milliseconds) {
	follower := g.partition(s)
	follower.Role = Follower
	leader, other := follower, follower
	leader.Role, other.Nth = Leader, 1
	length := between(s, 1_000, 5_000)
	g.schedule(Fault{Kind: Isolate, At: at, Length: length, Target: follower})
	g.schedule(Fault{Kind: Crash, At: at + length, Length: between(s, 10, 300), Target: other, Lose: 100, Moment: Syncing})
	g.schedule(Fault{Kind: Crash, At: at + length, Length: between(s, 3_000, 8_000), Target: leader, Lose: 100, Moment: Proposing})
}

// doubleFailover cuts the power of a leader, and soon after that the power of its successor.
// Sometimes a third power failure follows.
func (g script) doubleFailover(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	target.Role = Leader
	for range s.Between(2, 3) {
		f := Fault{Kind: Crash, At: at, Target: target, Moment: Proposing, Delay: s.Below(500)}
		drawCrash(s, &f)
		f.Length = between(s, 500, 3_000)
		g.schedule(f)
		at += between(s, 300, 1_500)
	}
}

// deafSleeper checks that a leader does not answer new reads with an old confirmation of its
// leadership:
//   - The leader asks its followers to confirm its leadership, and is paused.
//   - The followers answer. Then the leader is isolated, and the others elect a new one.
//   - The old leader wakes up. It finds the answers and new reads, but does not hear of the new
//     leader.
func (g script) deafSleeper(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	target.Role = Leader
	for range s.Between(2, 4) {
		length := between(s, 1_000, 2_600)
		g.schedule(Fault{Kind: Pause, At: at, Length: length, Target: target, Moment: Asking, Delay: s.Below(100)})
		g.schedule(Fault{Kind: Isolate, At: at, Length: length + 500, Target: target, Moment: Asking, Delay: s.Between(20_000, 100_000)})
		if at += length + between(s, 2_000, 3_500); at > g.plan.Safety-5_000 {
			break
		}
	}
}

// longAbsence keeps a node down while the log grows. Meanwhile, the other nodes may delete entries
// that this node does not have yet.
func (g script) longAbsence(s *prng.Stream, at Milliseconds) {
	f := Fault{Kind: Crash, At: at, Target: g.target(s)}
	drawCrash(s, &f)
	f.Length = g.betweenScaled(s, 8_000, 25_000)
	g.schedule(f)
}

// moveInTrouble moves a replica. Soon after that, it isolates a node that may take part in the
// move, or cuts the node's power.
func (g script) moveInTrouble(s *prng.Stream, at Milliseconds) {
	partition := g.partition(s)
	at = max(at, g.scaled(12_000))
	g.schedule(Fault{Kind: Move, At: at, Target: partition})
	f := Fault{At: at + between(s, 0, 1_500), Length: between(s, 200, 4_000)}
	f.Target = partition
	if s.Chance(1, 2) {
		f.Target.Role = Leader
	} else {
		f.Target = Target{Node: int(s.Between(1, int64(g.plan.Nodes)+1))}
	}
	if g.plan.Families.Process && (!g.plan.Families.Network || s.Chance(1, 2)) {
		length := f.Length
		f.Kind = Crash
		drawCrash(s, &f)
		f.Length = length
	} else {
		f.Kind = Isolate
	}
	g.schedule(f)
}

// dirtyPages kills one node or two, and cuts the power soon after the restart. After the kill a
// node finds data on its disk that was never synced, and the power failure then destroys this data.
func (g script) dirtyPages(s *prng.Stream, at Milliseconds) {
	first, both := s.Below(int64(g.plan.Nodes)), s.Chance(1, 2)
	back, again := between(s, 10, 200), between(s, 10, 1_500)
	for i := range int64(2) {
		node := Target{Node: int((first+i)%int64(g.plan.Nodes)) + 1}
		g.schedule(Fault{Kind: Kill, At: at, Length: back, Target: node, Moment: Syncing, Delay: s.Below(300)})
		g.schedule(Fault{
			Kind: Crash, At: at + back + again, Length: between(s, 200, 2_000), Target: node,
			Lose: 100, Moment: Syncing, Delay: s.Below(300),
		})
		if !both {
			break
		}
	}
}

// syncErrorInTransfer makes syncs of a leader and a follower fail during a leadership transfer.
// Soon after that, all nodes lose power. The data of a failed sync is lost, so the nodes must not
// have relied on it.
func (g script) syncErrorInTransfer(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	leader, follower := target, target
	leader.Role, follower.Role = Leader, Follower
	g.schedule(Fault{Kind: Elect, At: at, Target: target})
	g.schedule(Fault{Kind: FailSync, At: at + between(s, 0, 20), Length: 500, Target: leader})
	g.schedule(Fault{Kind: FailSync, At: at + between(s, 0, 20), Length: 500, Target: follower})
	g.schedule(Fault{Kind: CrashAll, At: at + between(s, 10, 400), Length: between(s, 500, 2_000), Lose: 100})
}

// staleSource makes nodes read outdated data from their disks while another node copies from them.
// The copy is for a damaged segment or a new replica.
func (g script) staleSource(s *prng.Stream, at Milliseconds) {
	if g.plan.Families.Membership && s.Chance(1, 2) {
		g.joinNode()
		target := g.partition(s)
		at = max(at, g.scaled(12_000))
		g.schedule(Fault{Kind: Move, At: at + 50, Target: target})
		target.Role = Leader
		g.schedule(Fault{Kind: StaleRead, At: at, Target: target, Moment: Copying, Strength: s.Between(5, 30)})
		return
	}
	victim := g.damagedNode()
	// BitFlip damages only synced segment data. To make sure that some exists, start after a third
	// of the run, and make checkpoints frequent.
	at, g.plan.Config.CheckpointBytes = max(at, g.scaled(20_000)), min(g.plan.Config.CheckpointBytes, 24*kibi)
	for node := range int64(g.plan.Nodes) {
		f := Fault{Kind: StaleRead, At: at, Target: Target{Node: int(node) + 1}, Moment: Mending, Strength: s.Between(2, 12)}
		if node == victim {
			f.Kind, f.Moment, f.Strength = BitFlip, AtOnce, s.Between(10, 40)
		}
		g.schedule(f)
	}
}

// fullLeader fills the disk of a leader, but no other disk.
func (g script) fullLeader(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	target.Role = Leader
	g.schedule(Fault{Kind: FullDisk, At: at, Length: between(s, 3_000, 9_000), Target: target, Strength: s.Below(4)})
}

// voterInTheDark checks that a node remembers its vote after a power failure:
//   - A leader is isolated until the others have elected a new one.
//   - The node with the deciding vote loses power, and the new leader is paused.
//   - The old leader does not know the new term, and asks the restarted node for its vote.
//
// If that node has forgotten its first vote, two leaders have the same term.
//
// If nobody is elected in time, the pause hits the old leader, because the voter may be down. If nobody
// votes either, both faults strike at once, so the pause comes first.
func (g script) voterInTheDark(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	first := target
	first.Role = Leader
	g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 1_200, 1_700), Target: first})
	g.schedule(Fault{Kind: Pause, At: at + 1, Length: between(s, 800, 1_800), Target: first, Moment: Elected})
	g.schedule(Fault{Kind: Crash, At: at + 1, Length: between(s, 10, 100), Target: target, Lose: 100, Moment: Voting, Delay: s.Below(200)})
}

// heirBehind gives partitions new leaders whose metadata is stale. It moves replicas while up to
// two nodes are cut off from the meta group's leader, and then crashes the partitions' leaders. A
// new leader may know of a move only from the partition's log, and the node that lost the replica
// may not know of it at all.
func (g script) heirBehind(s *prng.Stream, at Milliseconds) {
	g.joinNode()
	if g.plan.Nodes == 3 {
		g.schedule(Fault{Kind: Join, At: 2 * quiet})
	}
	target, at := g.partition(s), max(at, g.scaled(12_000))
	length := between(s, 5_000, 8_000)
	for range 2 {
		g.schedule(Fault{Kind: CutPair, At: at, Length: length, Target: Target{Role: MetaLeader}})
	}
	for p := range min(g.plan.Workload.Partitions, 8) {
		target.Partition = int32(p)
		target.Role = ""
		g.schedule(Fault{Kind: Move, At: at + between(s, 0, 500), Target: target})
		target.Role = Leader
		g.schedule(Fault{Kind: Crash, At: at + between(s, 1_500, 4_000), Length: between(s, 4_000, 8_000), Target: target, Lose: 100, Moment: Proposing})
	}
}

// interruptedCopy makes a node copy a log, and interrupts the copy. The node has a new replica, or
// it was down so long that the others have deleted the entries that it needs. During the copy it
// loses power, is isolated, or gets a new leader.
func (g script) interruptedCopy(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	if s.Chance(1, 2) {
		g.joinNode()
		at = max(at, g.scaled(12_000))
		g.schedule(Fault{Kind: Move, At: at + 50, Target: target})
	} else {
		away := target
		away.Role = Follower
		begin, length := g.betweenScaled(s, 1_000, 6_000), g.betweenScaled(s, 20_000, 30_000)
		g.schedule(Fault{Kind: Crash, At: begin, Length: length, Target: away, Lose: 100})
		at = begin + length - 100
	}
	switch s.Below(3) {
	case 0:
		f := Fault{Kind: Kill, At: at, Target: target, Moment: Copying, Delay: s.Below(15_000) / s.Between(1, 20)}
		if s.Chance(1, 2) {
			f.Kind = Crash
			drawCrash(s, &f)
		}
		f.Length = between(s, 300, 2_000)
		g.schedule(f)
	case 1:
		g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 4_000, 6_000), Target: target, Moment: Copying, Delay: s.Below(5_000)})
	default:
		slow := netsim.Profile{Latency: netsim.Time(s.Between(40, 120)) * millisecond}
		g.schedule(Fault{Kind: Weather, At: at, Length: between(s, 3_000, 5_000), Target: target, Moment: Copying, Worse: slow})
		g.schedule(Fault{Kind: Bridge, At: at, Length: between(s, 2_000, 5_000), Target: target, Moment: Copying, Delay: s.Below(200_000)})
	}
}

// rottenAbsence keeps a node down for long, and damages its segments before the restart.
func (g script) rottenAbsence(s *prng.Stream, _ Milliseconds) {
	node := Target{Node: int(g.damagedNode()) + 1}
	begin, length := g.betweenScaled(s, 1_000, 8_000), g.betweenScaled(s, 25_000, 40_000)
	g.schedule(Fault{Kind: Crash, At: begin, Length: length, Target: node, Lose: 100})
	g.schedule(Fault{Kind: BitFlip, At: begin + length - 500, Target: node, Strength: s.Between(5, 25)})
}

// flappingRepair makes copies fail in the middle of a repair. The node is down only briefly, so it
// still needs the damaged segments, and must not take a failed copy for a sign of retention.
func (g script) flappingRepair(s *prng.Stream, at Milliseconds) {
	node := Target{Node: int(g.damagedNode()) + 1}
	length := between(s, 1_000, 2_000)
	g.schedule(Fault{Kind: Crash, At: at, Length: length, Target: node, Lose: 100})
	g.schedule(Fault{Kind: BitFlip, At: at + length - 500, Target: node, Strength: s.Between(40, 120)})
	g.schedule(Fault{Kind: Flap, At: at + length - 100, Length: between(s, 5_000, 10_000), Target: node, Strength: s.Between(100, 400)})
}

// joinNode adds a node to which a replica can move. It does nothing if the plan already has a node
// that joins.
func (g script) joinNode() {
	if !g.hasFault(Join) {
		g.schedule(Fault{Kind: Join, At: quiet})
	}
}
