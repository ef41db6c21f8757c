package plan

import (
	"errors"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// ErrScenario: there is no scenario with this name. The wrapping error lists the existing ones.
var ErrScenario = errors.New("no such scenario")

// Scenario is a named sequence of faults. A plan can consist of one scenario.
type Scenario struct {
	// Name of the scenario, and a sentence that describes it.
	Name, Says string

	families Families
	// play is nil for the scenarios that have a schedule of their own; see inFull.
	play func(script, *prng.Stream, Milliseconds)
}

// Staged names the scenario of a plan, and lists the kinds of faults in it. A run tests the
// scenario only if it really injects a fault of each kind.
type Staged struct {
	Name  string `json:"name"`
	Kinds []Kind `json:"kinds"`
}

// Scenarios returns all scenarios, sorted by name.
func Scenarios() []Scenario { return slices.Clone(scenarios) }

// Families that many scenarios need.
var (
	process = Families{Process: true}
	network = Families{Network: true}
	both    = Families{Process: true, Network: true}
)

var scenarios = []Scenario{
	{Name: "bad-moment", families: Families{Process: true, Network: true, Membership: true}, play: script.badMoment,
		Says: "A follower is away, and an operator adds, drops and renews the replicas of its partition."},
	{Name: "bridge", families: network, play: script.bridgeHalves,
		Says: "One node alone sees both halves of the others, which do not see each other."},
	{Name: "crash-loop", families: process, play: script.crashLoop,
		Says: "A leader loses power again soon after each start."},
	{Name: "cut-segment", families: Families{Disk: true}, play: script.cutSegment,
		Says: "A segment of a node is cut short exactly between two entries, as the repair of a file system may leave it."},
	{Name: DeadLink, families: network, play: script.deadLink,
		Says: "The link between two nodes stays dead, in one direction or in both, and the node that forwards around it may fail too. Every client has to go on."},
	{Name: "deaf-sleeper", families: both, play: script.deafSleeper,
		Says: "A leader sleeps in the middle of a read and wakes up cut off from the leader that there is by then."},
	{Name: denseName,
		Says: "For a few seconds, busy clients meet one or two kinds of faults all the time. Each seed takes other kinds."},
	{Name: "direct-writes", families: both, play: script.directWrites,
		Says: "Nodes write entries directly to their segments. A leader is cut off, and loses power when its entries are replaced."},
	{Name: "dirty-pages", families: process, play: script.dirtyPages,
		Says: "A node or two are killed, and soon after they are back their power fails: what they found on their disks may never have been synced."},
	{Name: "double-failover", families: process, play: script.doubleFailover,
		Says: "The next leader loses power before or soon after it is elected."},
	{Name: "flapping-repair", families: Families{Process: true, Disk: true, Network: true}, play: script.flappingRepair,
		Says: "A node starts on segments so damaged that its logs do not open. Its links keep breaking while it repairs them."},
	{Name: "forged-batches", families: process, play: script.forgedBatches,
		Says: "Clients produce records that look like batches of a journal, while a node loses power and reuses its journal's files."},
	{Name: "full-leader", families: Families{Disk: true}, play: script.fullLeader,
		Says: "There is no room on the disk of a leader, and enough on the others'."},
	{Name: "heir-behind", families: Families{Process: true, Network: true, Membership: true}, play: script.heirBehind,
		Says: "A replica moves, and the partition's next leader has heard nothing of it from meta."},
	{Name: "idle-partitions", families: both, play: script.troubleWhileIdle,
		Says: "Many partitions have little to do and send few heartbeats, while their nodes are killed, paused or cut off."},
	{Name: "interrupted-copy", families: Families{Process: true, Network: true, Membership: true}, play: script.interruptedCopy,
		Says: "A new replica is disturbed while it copies its log: by a power failure, a kill, a cut, or another leader."},
	{Name: "interrupted-renewal", families: Families{Process: true, Network: true, Membership: true}, play: script.interruptedRenewal,
		Says: "A node sets a log aside and is cut off until it brings the log back. It may lose power at either step."},
	{Name: "isolated-leader", families: network, play: script.loneLeader,
		Says: "A leader is cut off from its followers, but not from clients."},
	{Name: "leave", families: Families{Membership: true}, play: script.nodeLeaves,
		Says: "A node joins, and one of the others gives its replicas away and leaves."},
	{Name: "lone-voter", families: Families{Process: true, Disk: true}, play: script.loneVoter,
		Says: "The only replica of a partition loses power again and again, on a slow disk."},
	{Name: "long-absence", families: process, play: script.longAbsence,
		Says: "A node is down while the others go on, perhaps beyond the log's start."},
	{Name: "lost-disk", families: Families{Disk: true, Membership: true}, play: script.losesDisk,
		Says: "A node is lost with all that it has, and a new one takes its place."},
	{Name: "lost-journal-file", families: Families{Process: true, Disk: true, Membership: true}, play: script.losesJournalFile,
		Says: "A node starts again and begins a new file of its journal. Soon after that, only this file is lost."},
	{Name: "lost-majority",
		Says: "Most nodes are destroyed, amid other faults. The survivors are recovered, new nodes join, and old ones return."},
	{Name: "lost-partitions",
		Says: "Two of five nodes are lost. Their partitions are recovered in the running cluster, amid power failures, and the nodes return."},
	{Name: "lost-source", families: Families{Process: true, Network: true, Membership: true}, play: script.lostSource,
		Says: "A new replica is cut off in the middle of its copy until it gives the source up, and has to go on from the next leader."},
	{Name: "lost-volume",
		Says: "Nodes start with empty disks at the addresses of members, amid other faults. They replace the members, or refuse to start."},
	{Name: "minority-behind", families: both, play: script.minorityBehind,
		Says: "A follower is kept behind; then the leader goes, and the power of the other follower."},
	{Name: "move-during-cut", families: Families{Network: true, Membership: true}, play: script.moveDuringCut,
		Says: "A replica moves to a new node while the partition's leader is cut off from the others."},
	{Name: "new-addresses", families: process, play: script.newAddresses,
		Says: "One node, a majority, or all come back at other addresses, or at each other's."},
	{Name: "old-disk",
		Says: "Nodes start from old snapshots of a journal, a data disk or a whole machine, amid other faults. They have to notice it."},
	{Name: oneSlowName,
		Says: "The syncs or the reads of one node are slow, or hang. The node has to give up what it leads."},
	{Name: "outage", families: Families{Process: true, Disk: true, Network: true}, play: script.outage,
		Says: "A leader is stopped or cut off, or its disk stalls or fills up, for longer than a failover may take."},
	{Name: overloadName,
		Says: "Producers offer several times what links and disks allow, beside quiet clients. A node may return from an outage meanwhile."},
	{Name: "rack-loss", families: Families{Process: true, Membership: true}, play: script.rackLoss,
		Says: "A cluster grows to three racks or more. One of them loses power, before and after an operator's rebalance."},
	{Name: "reassignments", families: Families{Membership: true}, play: script.reassignments,
		Says: "An operator gives a partition new lists of replicas in quick succession, and cancels some."},
	{Name: behindCutName,
		Says: "Two of five nodes are cut off with some clients. An operator recovers their partitions all the same, which loses records."},
	{Name: "recovery-under-load",
		Says: "Two of five nodes are lost, but no record. Their partitions are recovered while the clients go on, and the nodes return."},
	{Name: "removal-at-a-bad-moment", families: Families{Process: true, Membership: true}, play: script.removalAtBadMoment,
		Says: "A minority of the nodes is down, and an operator removes one that runs."},
	{Name: "removed-returns", families: Families{Disk: true, Membership: true}, play: script.removedReturns,
		Says: "A node is lost and removed, and then started on the disk that it had."},
	{Name: "rogue-producer", families: Families{Process: true, Load: true}, play: script.rogueProducer,
		Says: "A producer breaks the rules of sequences and epochs while leaders lose power."},
	{Name: "rolling-restart", families: process, play: script.rollingRestart,
		Says: "All nodes are shut down and started again, one after the other."},
	{Name: "rolling-upgrade", families: process, play: script.rollingUpgrade,
		Says: "The nodes of an older release are upgraded one by one; one may go back, and the last may stay as it is."},
	{Name: "rotten-absence", families: Families{Process: true, Disk: true}, play: script.rottenAbsence,
		Says: "A node is down for long, and when it comes back its segments are damaged, some of which nobody else has any more."},
	{Name: "second-cluster", families: Families{Disk: true, Membership: true}, play: script.foundsAgain,
		Says: "A node loses its disk and is started as the first of a new cluster, at its old address."},
	{Name: "second-thoughts", families: Families{Membership: true}, play: script.secondThoughts,
		Says: "An operator changes the replicas of a partition, and takes the change back while it is under way."},
	{Name: "shared-quota",
		Says: "Many clients share one quota. They obey its throttle times, ignore them, reconnect, or time out and retry."},
	{Name: allSlowName,
		Says: "All disks take up to 2 s for a sync, and no leader may change. Then a node dies, and the others have to elect."},
	{Name: "stale-source", families: Families{Disk: true, Membership: true}, play: script.staleSource,
		Says: "A node gets segments for damaged ones, or for a new replica, from others whose reads miss writes."},
	{Name: "sync-error-in-transfer", families: Families{Process: true, Disk: true, Membership: true}, play: script.syncErrorInTransfer,
		Says: "Syncs of a leader and a follower fail while leadership is handed over, and soon after the power of all fails."},
	{Name: "voter-in-a-loop", families: both, play: script.voterInALoop,
		Says: "A voter loses power so often that its journal reuses the file with its vote. Then a second candidate asks it."},
	{Name: "voter-in-the-dark", families: both, play: script.voterInTheDark,
		Says: "A voter dies with its vote given, the winner falls asleep, and the leader before, cut off so far, asks the voter too."},
	{Name: workQueue, families: both, play: script.troubleInQueue,
		Says: "Share groups work off the topics. A leader is cut off while members hold its records, and then all nodes lose power."},
}

// anyLeader chooses the leader of a partition.
func (g script) anyLeader(s *prng.Stream) Target {
	t := g.partition(s)
	t.Role = Leader
	return t
}

func (g script) bridgeHalves(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: Bridge, At: at, Length: between(s, 3_000, 8_000), Target: g.target(s), OneWay: s.Chance(1, 3)})
}

func (g script) crashLoop(s *prng.Stream, at Milliseconds) {
	f := Fault{Kind: CrashLoop, At: at, Target: g.anyLeader(s), Strength: s.Between(2, 4), Moment: Proposing}
	drawCrash(s, &f)
	f.Length = between(s, 1_500, 6_000)
	g.schedule(f)
}

// voterInALoop is like voterInTheDark, but the voter restarts many times. Each start begins a new
// file of the journal, so the vote survives only if the journal copies it out of the oldest file.
func (g script) voterInALoop(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	first := target
	first.Role = Leader
	loop, starts := between(s, 1_000, 2_000), int64(g.plan.Config.JournalFiles)+1
	g.schedule(Fault{Kind: Isolate, At: at, Length: loop + between(s, 900, 1_500), Target: first})
	g.schedule(Fault{Kind: Pause, At: at + 1, Length: loop + between(s, 1_500, 3_000), Target: first, Moment: Elected})
	g.schedule(Fault{Kind: CrashLoop, At: at + 1, Length: loop, Target: target, Strength: starts, Lose: 100, Moment: Voting, Delay: s.Below(200)})
}

func (g script) loneLeader(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 2_000, 7_000), Target: g.anyLeader(s)})
}

func (g script) rollingRestart(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: RollingRestart, At: at, Length: between(s, 6_000, 12_000)})
}

func (g script) moveDuringCut(s *prng.Stream, at Milliseconds) {
	g.joinNode()
	leader := g.anyLeader(s)
	g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 2_000, 6_000), Target: leader})
	leader.Role = ""
	g.schedule(Fault{Kind: Move, At: at + between(s, 0, 800), Target: leader})
}

// cutSegment truncates one segment at an entry boundary. It makes segments small and checkpoints
// frequent, so that the fault usually hits an old segment, which the node does not read at startup.
func (g script) cutSegment(s *prng.Stream, at Milliseconds) {
	c := &g.plan.Config
	c.SegmentBytes, c.CheckpointBytes = min(c.SegmentBytes, 16*kibi), min(c.CheckpointBytes, 24*kibi)
	node := Target{Node: int(g.damagedNode()) + 1}
	g.schedule(Fault{Kind: LostSegment, At: at + g.scaled(12_000), Length: between(s, 10, 2_000), Target: node, Strength: 1, BetweenEntries: true})
}

// lostSource isolates a new replica while it copies a snapshot, and kills the leader meanwhile. The
// isolation lasts longer than 16 s, to make the replica give up its source: that takes eight
// timeouts of 2 s. The scenario is skipped if the plan has a Move already, so that two of its
// isolations never overlap.
func (g script) lostSource(s *prng.Stream, at Milliseconds) {
	if g.hasFault(Move) {
		return
	}
	g.joinNode()
	at = max(at, g.scaled(12_000))
	target := g.partition(s)
	g.schedule(Fault{Kind: Move, At: at + 50, Target: target})
	g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 17_000, 19_000), Target: target, Moment: Copying, Delay: s.Below(1_500)})
	target.Role = Leader
	g.schedule(Fault{Kind: Kill, At: at + 10_000, Length: between(s, 2_000, 5_000), Target: target})
}

// nodeLeaves makes a node leave, but only once in a plan, because joinNode adds only one node to
// take its place.
func (g script) nodeLeaves(s *prng.Stream, at Milliseconds) {
	g.joinNode()
	if !g.hasFault(Leave) {
		g.schedule(Fault{Kind: Leave, At: at, Target: Target{Node: int(s.Between(1, int64(g.plan.Nodes)))}})
	}
}

// losesDisk makes a leader lose its disk, but only once in a plan, because a majority must remain.
func (g script) losesDisk(s *prng.Stream, at Milliseconds) {
	if !g.hasFault(LostDisk) {
		g.schedule(Fault{Kind: LostDisk, At: at, Length: between(s, 0, 8_000), Target: g.anyLeader(s)})
	}
}

// losesJournalFile restarts a node, which begins a new file of its journal, and soon deletes that
// file. A power failure first takes what the segments got meanwhile, so that only the journal can
// reveal the loss. This happens only once in a plan, because a majority must remain.
func (g script) losesJournalFile(s *prng.Stream, at Milliseconds) {
	if g.hasFault(LostJournal) {
		return
	}
	node, down := Target{Node: int(s.Between(1, int64(g.plan.Nodes)))}, between(s, 10, 300)
	g.schedule(Fault{Kind: Kill, At: at, Length: down, Target: node})
	at += down + between(s, 200, 1_500)
	g.schedule(Fault{Kind: Crash, At: at, Length: 1, Target: node, Lose: 100})
	g.schedule(Fault{Kind: LostJournal, At: at + 2, Target: node, Strength: NewestFileOnly})
}

// removedReturns makes a lost node come back on its old disk, after another node has replaced it.
// This happens only once in a plan, because only one node can be lost.
func (g script) removedReturns(s *prng.Stream, at Milliseconds) {
	if !g.hasFault(OldImage) {
		g.losesDisk(s, at)
		drained := at + 18_000 + 700*Milliseconds(g.plan.Workload.Partitions) // replicas move one by one
		g.schedule(Fault{Kind: OldImage, At: max(drained, g.scaled(50_000))})
	}
}

func (g script) rogueProducer(s *prng.Stream, at Milliseconds) {
	target := g.sharedPartition(s)
	g.schedule(Fault{Kind: RogueProducer, At: at, Length: 12_000, Target: target, Strength: s.Between(40, 80)})
	for range s.Between(1, 3) {
		f := Fault{Kind: Crash, At: at + between(s, 1_000, 10_000), Target: target}
		drawCrash(s, &f)
		f.Target.Role, f.Length = Leader, between(s, 500, 3_000)
		g.schedule(f)
	}
}

func (g *generator) hasFault(kind Kind) bool {
	return slices.ContainsFunc(g.plan.Faults, func(f Fault) bool { return f.Kind == kind })
}
