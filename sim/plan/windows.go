package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// window is a time in which a node holds state and waits. Package sim/internal/windows sees where it is open.
type window struct {
	name string
	// percent of the dense plans that fit aim at the window.
	percent int64
	fits    func(*Plan) bool
	// open makes the window open soon after a time. It is nil if the workload does that all the time.
	open func(script, *prng.Stream, Milliseconds)
	// threats are the second events that matter to this window, besides commonThreats.
	threats []Kind
}

// commonThreats matter to every window. Crash stands for all of suddenThreats. It comes only once, because
// most of those wipe the held state, and stop the work that would show a mistake.
var (
	commonThreats = []Kind{BounceLeader, BounceLeader, Crash}
	suddenThreats = []Kind{Crash, Kill, Pause, Pause, Shutdown, Isolate, StallDisk}
)

// The threats that several windows share.
var (
	toRequests     = []Kind{CutClients, CrashClient, Elect}
	toReads        = []Kind{CutClients, CrashClient, Quota, ClusterConfig, SetConfig, Move}
	toWrites       = []Kind{CutClients, CutClients, CrashClient, SetConfig, FullDisk}
	toMembers      = []Kind{CrashClient, CrashClient, CrashClient, PauseClient, CutClients, AddPartitions, ClusterConfig}
	toTransactions = []Kind{CrashClient, CutClients, AbortTransactions, PauseCommits}
	toMoves        = []Kind{CancelMove, Reassign, Move, SetConfig, Crash}
	toNodes        = []Kind{Elect, Demote, Move, Shutdown, CutClients}
)

// windows is the table of windows. docs/reference/faults.md says what each of them is.
var windows = []window{
	{"quota-debt", 16, isCurrent, script.limitClients, []Kind{Quota, Quota, Quota, CutClients, CutClients, CrashClient}},
	{"long-poll", 12, anyPlan, nil, toReads},
	{"follower-read", 85, readsFollowers, script.giveRacks, toReads},
	{"barrier", 10, anyPlan, nil, toRequests},
	{"gate", 16, isCurrent, script.narrowGate, toWrites},
	{"worker", 10, anyPlan, script.useWorkers, toWrites},
	{"proposal", 10, anyPlan, nil, toWrites},
	{"meta-change", 10, anyPlan, script.changeUsers, []Kind{BounceLeader, ClusterConfig, Permit}},
	{"restore", 10, isCurrent, script.restoreTopic, []Kind{BounceLeader, Move, FullDisk}},

	{"initial-delay", 80, hasClassicGroup, script.emptyGroup, toMembers},
	{"rebalance", 70, hasClassicMembers, script.restartMember, toMembers},
	{"revocation", 40, hasAssignedGroup, script.restartMember, toMembers},
	{"share-lock", 60, hasShares, nil, []Kind{CutClients, CrashClient, PauseClient, SetConfig, Move}},
	{"share-fetch", 45, hasShares, nil, toReads},
	{"dead-letter", 70, hasDeadLetters, nil, []Kind{Move, FullDisk}},

	{"open-transaction", 20, hasPipeline, nil, slices.Concat(toTransactions, []Kind{Move, SetConfig})},
	{"enlistment", 25, hasPipeline, nil, toTransactions},
	{"markers", 30, hasPipeline, nil, toTransactions},
	{"staged-offsets", 60, hasSteps, nil, toTransactions},
	{"commit-pause", 40, hasPipeline, script.pauseCommits, slices.Concat(toTransactions, []Kind{BounceLeader, PauseCommits})},
	{"late-request", 50, hasVersion1, script.bounceShards, toTransactions},
	{"compaction-pass", 70, compacts, nil, []Kind{SetConfig, SetConfig, SetConfig, Move, FullDisk}},

	{"segment-repair", 18, isSturdy, script.damageSegments, []Kind{BitFlip, Move, SetConfig, Crash}},
	{"snapshot-copy", 30, hasSpareNode, script.moveReplicas, toMoves},
	{"joint-configuration", 40, hasSpareNode, script.moveReplicas, toMoves},
	{"drain", 10, anyPlan, script.nodeLeaves, slices.Concat(toMoves, []Kind{Join, Demote})},
	{"level-raise", 100, isOlder, script.upgradeAll, []Kind{Elect, Join, SetConfig}},

	{"hand-over", 10, isReplicated, script.electLeaders, []Kind{CutClients, Shutdown, Crash}},
	{"shutdown", 12, isReplicated, after(Shutdown, 300), []Kind{CutClients, StallDisk, Isolate}},
	{"journal-recovery", 8, anyPlan, after(Kill, 50), []Kind{Shutdown, FullDisk, Crash}},
	{"stall", 11, anyPlan, script.stallLeader, toNodes},
	{"full-disk", 9, anyPlan, after(FullDisk, 1_200), slices.Concat(toNodes, []Kind{SetConfig})},
	{"probation", 18, isSturdy, script.failTwice, toNodes},
	{"quiescence", 16, isCurrent, script.addIdlePartition, slices.Concat(toNodes, []Kind{SetConfig})},
	{"detour", 26, bearsDeadLink, script.cutLink, []Kind{CutPair, Elect, Move, Crash}},
}

func windowNames() (names []string) {
	for _, w := range windows {
		names = append(names, w.name)
	}
	return names
}

func anyPlan(*Plan) bool          { return true }
func isOlder(p *Plan) bool        { return p.Config.Older }
func isCurrent(p *Plan) bool      { return !p.Config.Older }
func isReplicated(p *Plan) bool   { return p.ReplicationFactor() > 1 }
func isSturdy(p *Plan) bool       { return !p.Fragile() }
func readsFollowers(p *Plan) bool { return p.Habits.Followers && isReplicated(p) }
func hasShares(p *Plan) bool      { return len(p.Kafka.Shares) > 0 }
func hasPipeline(p *Plan) bool    { return p.Pipeline.Used() }
func hasSteps(p *Plan) bool       { return len(p.Pipeline.Steps) > 1 }
func compacts(p *Plan) bool       { return p.Pipeline.Compacts() }

// bearsDeadLink leaves pipelines to the scenario DeadLink. Here the wait for the detour would take most of their time.
func bearsDeadLink(p *Plan) bool { return isSturdy(p) && !hasPipeline(p) }

// hasSpareNode reports whether a replica has a node to move to.
func hasSpareNode(p *Plan) bool {
	return p.Nodes > p.ReplicationFactor() || slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == Join })
}

func hasClassicGroup(p *Plan) bool { return p.Kafka.Members > 0 && p.Kafka.Protocol != Consumer }

// hasClassicMembers also counts the groups of a pipeline. Its first step reads nothing.
func hasClassicMembers(p *Plan) bool {
	return hasClassicGroup(p) || hasSteps(p) && slices.ContainsFunc(p.Pipeline.Steps[1:], func(s Step) bool { return s.Kafka > 0 && s.Protocol != Consumer })
}

// hasAssignedGroup reports whether a coordinator moves partitions between members.
func hasAssignedGroup(p *Plan) bool {
	return p.clientCounts()[GroupMember] > 1 || p.Kafka.Members > 1 && (p.Kafka.Protocol == Consumer || p.Kafka.Protocol == Migrating)
}

func hasVersion1(p *Plan) bool {
	return slices.ContainsFunc(p.Pipeline.Steps, func(s Step) bool { return s.Kafka == 1 })
}

const (
	// secondAct is the time that a dense plan gets for its windows. It begins in the last second of the plan's
	// own faults, but not before firstAct is over.
	firstAct, secondAct Milliseconds = 2_000, 2_500
	// longestLurk is the longest delay of a threat, in microseconds. Long windows are also hit later, by threats
	// that begin to wait in their middle.
	longestLurk = 16_000
)

// addWindows lengthens a dense plan, opens some windows in that time, and aims several faults at each. A plan
// of their own would spend more on its founding and its final checks than on the windows.
func (g *generator) addWindows() {
	p, begin := g.plan, max(g.plan.Safety-quiet, firstAct)
	if p.Scenario == nil || p.Scenario.Name != denseName {
		return
	}
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Moment != AtOnce {
			f.Until = p.Safety // or else the plan's own crashes would go on, and wipe what the windows hold
		}
	}
	g.setLength(begin + secondAct)
	if hasPipeline(p) {
		p.Workload.Ops *= 4 // most threats hold the workers up, and the other windows still need requests
	}
	first := len(p.Faults)
	for _, w := range windows {
		s := g.seed.Split("window " + w.name)
		if !w.fits(p) || !s.Chance(w.percent, 100) {
			continue
		}
		at, spread := begin+between(s, 0, 500), secondAct-quiet
		if w.open != nil {
			spread = quiet
			w.open(script{g}, s, at)
		}
		for i := range s.Between(4, 7) {
			f := g.threat(s, oneOf(s, slices.Concat(commonThreats, w.threats)...))
			f.At, f.Moment, f.Event = at+between(s, 0, min(i/2, 1)*int64(spread)), Waiting, w.name
			f.Delay = logarithmic(s, longestLurk)
			g.schedule(f)
		}
	}
	for _, f := range p.Faults[first:] {
		p.Families.turnOn(f.Kind)
	}
	g.fitFaultsToShape()
}

// threat draws a short fault of a kind. The window supplies its node, partition and client.
func (g *generator) threat(s *prng.Stream, kind Kind) Fault {
	f := Fault{Kind: kind}
	switch kind {
	case Crash:
		if hasPipeline(g.plan) && s.Chance(1, 2) { // see thinFaults
			return g.threat(s, BounceLeader)
		}
		return g.briefly(s, oneOf(s, suddenThreats...))
	case Shutdown, StallDisk, Isolate, CutPair:
		return g.briefly(s, kind)
	case SetConfig:
		return g.configChange(s)
	case ClusterConfig:
		return settingChange(s)
	case BounceLeader: // the longer ones give the other leader a round of its regular work
		f.Length = oneOf(s, Milliseconds(logBetween(s, 2, 63)), between(s, 64, 350))
	case CutClients, AbortTransactions:
		f.Length = Milliseconds(logBetween(s, 2, 127))
	case CrashClient:
		f.Length, f.Strength = Milliseconds(logBetween(s, 4, 511)), oneOf[int64](s, 0, LeavesGroup, LeavesGroup)
	case PauseClient, Demote:
		f.Length = Milliseconds(logBetween(s, 64, 2_000))
	case FullDisk:
		f.Length, f.Strength = between(s, 100, 500), lowSpace(s)
	case Quota:
		f.Length, f.Strength = between(s, 300, 1_000), oneOf[int64](s, 128<<s.Below(8), 128<<s.Below(8), RaisedQuota)
	case PauseCommits, Permit:
		f.Strength = s.Between(1, 3)
	case AddPartitions:
		f.Target.Topic, f.Strength = g.plan.Workload.Topic, 1
	case BitFlip:
		f.Target.Node, f.Strength = int(g.damagedNode())+1, s.Between(1, 8)
	case Move:
		if !hasSpareNode(g.plan) { // a further node costs too much
			f.Kind = Reassign
		}
	}
	return f
}

func (g *generator) briefly(s *prng.Stream, kind Kind) Fault {
	f := g.sudden(s, []Kind{kind})
	f.Length = min(f.Length, 1_000)
	return f
}

// lowSpace draws the free KiB of a disk that refuses records, but fails no write.
func lowSpace(s *prng.Stream) int64 { return s.Between(ReserveBytes/kibi*3/8, ReserveBytes/kibi-1) }

// configChange draws a change of the busiest topic that its workload can bear.
func (g *generator) configChange(s *prng.Stream) Fault {
	p := g.plan
	all := []Fault{
		{Kind: SegmentBytes, Strength: segmentBytes(s)},
		{Kind: SetConfig, Name: "segment.ms", Value: "64"},
		{Kind: SetConfig, Name: "compression.type", Value: oneOf(s, "uncompressed", "gzip", "lz4", "zstd", "")},
		{Kind: SetConfig, Name: "message.timestamp.type", Value: oneOf(s, "LogAppendTime", "LogAppendTime", "")},
	}
	if p.Workload.Retains() || p.Pipeline.Compacts() {
		all = append(all, Fault{Kind: RetainTime, Strength: orNone(retentionTime)(s)}, Fault{Kind: RetainBytes, Strength: s.Below(5) * 4 * kibi})
	}
	if p.Pipeline.Compacts() {
		all = append(all[2:], Fault{Kind: CleanupPolicy, Strength: s.Below(3)}, Fault{Kind: CleanupPolicy, Strength: s.Below(3)},
			Fault{Kind: MinLag, Strength: orNone(minLag)(s)}, Fault{Kind: DeleteRetention, Strength: orNone(deleteRetention)(s)})
	}
	f := oneOf(s, all...)
	if f.Target.Topic = p.Workload.Topic; p.Pipeline.Used() {
		f.Target.Topic = oneOf(s, p.Pipeline.Topics()...)
	}
	return f
}

// settingChange draws a change of a setting on which members or readers depend.
func settingChange(s *prng.Stream) Fault {
	one := settingNamed(oneOf(s, consumerSession, "group.consumer.heartbeat.interval.ms", "group.max.session.timeout.ms", replicaSelector))
	return Fault{Kind: ClusterConfig, Name: one.name, Value: oneOf(s, one.draw(s), one.draw(s), "")}
}
