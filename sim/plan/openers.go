package plan

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
)

// This file has the scripts that open windows.

// after returns a script that hits a leader with one fault.
func after(kind Kind, length Milliseconds) func(script, *prng.Stream, Milliseconds) {
	return func(g script, s *prng.Stream, at Milliseconds) {
		f := Fault{Kind: kind, At: at + 1, Length: length, Target: g.anyLeader(s)}
		if kind == FullDisk {
			f.Strength = lowSpace(s)
		}
		g.schedule(f)
	}
}

// several schedules some faults, spread over the time in which the threats begin to wait.
func (g script) several(at Milliseconds, count int, draw func() Fault) {
	for i := range count {
		f := draw()
		f.At = at + quiet*Milliseconds(i)/Milliseconds(count-1)
		g.schedule(f)
	}
}

func (g script) lower(threshold string, value int64) {
	g.plan.Thresholds = g.plan.Thresholds.with(threshold, value)
}

// delayMessages widens the windows that last for some round trips.
func (g script) delayMessages(s *prng.Stream, at Milliseconds) {
	worse := netsim.Profile{Latency: netsim.Time(s.Between(2, 8)) * millisecond}
	g.schedule(Fault{Kind: Weather, At: at, Length: secondAct, Target: Target{Node: 1}, Worse: worse})
}

func (g script) limitClients(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: Quota, At: at - 200, Length: secondAct, Strength: 256 << s.Below(5)})
}

func (g script) giveRacks(*prng.Stream, Milliseconds) {
	if g.plan.Racks == nil {
		g.plan.Racks = racksOf("abcdefghijkl")
	}
}

// narrowGate lets few writes start at a time, and makes them slow.
func (g script) narrowGate(s *prng.Stream, at Milliseconds) {
	g.lower("node.Proposals", 2)
	g.schedule(Fault{Kind: SlowDisk, At: at, Length: 1_500, Target: g.anyLeader(s), Strength: s.Between(20, 80)})
}

func (g script) useWorkers(*prng.Stream, Milliseconds) { g.lower("node.JobBytes", 64) }

func (g script) changeUsers(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: Permit, At: at, Strength: s.Between(20, 40)})
}

func (g script) restoreTopic(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: Restore, At: at - 500, Strength: s.Between(15, 30)})
}

// emptyGroup makes all of Kafka's members leave together, and come back one by one.
func (g script) emptyGroup(s *prng.Stream, at Milliseconds) {
	for i := range g.plan.Kafka.Members {
		g.schedule(Fault{Kind: CrashClient, At: at, Length: between(s, 20, 700), Client: g.plan.FirstClient(KafkaMember) + i, Strength: LeavesGroup})
	}
}

// restartMember makes a member of each ordinary group leave and come back.
func (g script) restartMember(s *prng.Stream, at Milliseconds) {
	for _, kind := range []ClientKind{GroupMember, KafkaMember} {
		if g.plan.clientCounts()[kind] > 0 {
			g.schedule(Fault{Kind: CrashClient, At: at, Length: between(s, 50, 600), Client: g.plan.drawClient(s, kind), Strength: LeavesGroup})
		}
	}
}

func (g script) pauseCommits(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: PauseCommits, At: at, Length: between(s, 300, 900), Strength: s.Between(2, 4)})
}

// bounceShards gives the coordinators new terms, in which they trust no connection yet.
func (g script) bounceShards(s *prng.Stream, at Milliseconds) {
	for shard := range int32(g.shards) {
		g.schedule(Fault{Kind: BounceLeader, At: at, Length: between(s, 5, 50), Target: Target{Topic: api.GroupsTopic, Partition: shard}})
	}
}

// damageSegments also makes the pieces of a repair small, so that it takes many rounds.
func (g script) damageSegments(s *prng.Stream, at Milliseconds) {
	g.plan.Config.CheckpointBytes, g.plan.Config.CopyBytes = 2*kibi, 512
	g.delayMessages(s, at)
	g.schedule(Fault{Kind: oneOf(s, BitFlip, BadSector), At: at - 200, Target: Target{Node: int(g.damagedNode()) + 1}, Strength: s.Between(8, 24)})
}

func (g script) moveReplicas(s *prng.Stream, at Milliseconds) {
	g.plan.Config.CopyBytes = 512
	g.delayMessages(s, at)
	g.several(at, 3, func() Fault { return Fault{Kind: Move, Target: g.partition(s)} })
}

// upgradeAll ends an upgrade that the dense plan's own faults have cut short.
func (g script) upgradeAll(s *prng.Stream, at Milliseconds) {
	for node := range g.plan.Nodes {
		g.schedule(Fault{Kind: Upgrade, At: at + between(s, 0, 300), Length: 20, Target: Target{Node: node + 1}, Strength: int64(api.HighestLevel)})
	}
}

func (g script) electLeaders(s *prng.Stream, at Milliseconds) {
	g.several(at, 6, func() Fault { return Fault{Kind: Elect, Target: g.partition(s)} })
}

// stallLeader stalls a disk until its node has handed over, and in most seeds until it has frozen the other groups.
func (g script) stallLeader(s *prng.Stream, at Milliseconds) {
	g.lower("node.StallTicks", 8)
	after(StallDisk, between(s, 800, 1_800))(g, s, at)
}

// failTwice takes a partition from its preferred leader twice, with enough time in between to count as two outages.
func (g script) failTwice(s *prng.Stream, at Milliseconds) {
	target := g.partition(s)
	for _, at := range []Milliseconds{denseStart / 2, max(at+400, 2_700)} {
		g.schedule(Fault{Kind: BounceLeader, At: at, Length: 400, Target: target})
	}
}

// addIdlePartition restores one range into a new topic, which nobody uses afterwards.
func (g script) addIdlePartition(_ *prng.Stream, at Milliseconds) {
	g.plan.Config.Quiesce = true
	delete(g.plan.Thresholds, "node.QuiesceFrom")
	g.schedule(Fault{Kind: Restore, At: at - firstAct, Strength: 1})
}

func (g script) cutLink(s *prng.Stream, at Milliseconds) {
	delete(g.plan.Thresholds, LateDetours)
	g.schedule(Fault{Kind: CutPair, At: at - 500, Length: secondAct, Target: g.anyLeader(s), OneWay: s.Chance(1, 2)})
}
