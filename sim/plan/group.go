package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

const (
	// GroupName is the name of the consumer group, if a run has one.
	GroupName = "readers"
	// GroupShards is the number of shards for consumer groups; see broker.Config.
	GroupShards = 8
	// GroupSegmentBytes is the least size of a shard's segments; see broker.Config. It is small
	// because a new segment saves the shard's state, and that must happen often.
	GroupSegmentBytes = 4 * kibi
)

// Coordinator returns the partition of topic __groups that stores the consumer group. The leader of
// this partition is the group's coordinator.
func Coordinator() Target {
	return Target{Topic: api.GroupsTopic, Partition: int32(api.GroupShard(GroupName, GroupShards))}
}

// EqualClocks reports whether the plan has no fault that changes the rate of a monotonic clock.
// With such a fault, a member may not notice in time that its session has expired.
func (p *Plan) EqualClocks() bool {
	return !slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == ClientClock || f.Kind == Drift || f.Kind == Freeze })
}

// FastestClock returns the highest rate of a node's monotonic clock, in thousandths of the true rate.
func (p *Plan) FastestClock() int64 {
	rate := int64(1000)
	for i := range p.Faults {
		if f := &p.Faults[i]; f.Kind == Drift {
			rate = max(rate, f.Strength)
		}
	}
	return rate
}

// addGroup adds a consumer group to the workload. In two of three seeds it also adds members that
// break the group protocol; see RogueMember.
func (g *generator) addGroup() {
	w := &g.plan.Workload
	w.Members = int(g.seed.Split("group").Between(2, 4))
	w.Failing = g.seed.Split("failing members").Chance(2, 3)
	w.Churning = g.seed.Split("churning members").Chance(2, 3)
	w.Latest = g.seed.Split("latest").Chance(1, 2)
	w.Reborn = g.seed.Split("reborn topics").Chance(1, 2)
	g.maybeAddFaults(SetOffsets, 1, 2, func(s *prng.Stream, f *Fault) { f.Strength = s.Between(10, 60) })
	s := g.seed.Split(string(RogueMember))
	if s.Chance(1, 3) {
		return
	}
	g.addFaults(s, RogueMember, s.Between(1, 3), func(s *prng.Stream, f *Fault) {
		f.Length, f.Strength = between(s, 4_000, 15_000), s.Between(20, 80)
	})
}

// addCoordinatorFaults adds faults that hit the consumer group's coordinator. It uses only the
// categories of faults (process, disk, network) that Plan.Families enables.
func (g *generator) addCoordinatorFaults() {
	leader := Coordinator()
	leader.Role = Leader
	if !g.plan.Workload.Grouped() {
		return
	}
	if s := g.seed.Split("first members"); g.plan.Workload.Latest && g.plan.Families.Process {
		// The first member that reads a partition crashes, usually before it has received a record.
		for range s.Between(1, 3) {
			g.schedule(Fault{Kind: CrashClient, Length: between(s, 10, 2_000), Moment: Beginning, Delay: s.Below(100_000)})
		}
	}
	s := g.seed.Split("coordinators")
	for _, rogue := range g.plan.Faults {
		if rogue.Kind == RogueMember && g.plan.Families.Disk && s.Chance(1, 2) {
			// Slow the coordinator's disk while a member misbehaves. This widens the window between
			// the expiry of the member's session and the commit of its removal.
			g.schedule(Fault{Kind: SlowDisk, At: rogue.At, Length: rogue.Length, Target: leader, Strength: s.Between(20, 100)})
		}
	}
	for range s.Between(1, 3) {
		f := Fault{At: between(s, int64(quiet), int64(g.plan.Safety)-10_000), Target: leader, Length: between(s, 500, 5_000)}
		switch s.Below(4) {
		case 0:
			f.Kind = Crash
			drawCrash(s, &f)
		case 1:
			f.Kind = Pause
		default:
			f.Kind = Isolate
		}
		if f.Kind == Isolate && g.plan.Families.Network || f.Kind != Isolate && g.plan.Families.Process {
			g.schedule(f)
		}
	}
	if g.plan.Families.Network {
		// A member that cannot reach its coordinator reads on until its session expires.
		g.maybeAddFaults(CutClient, 1, 3, func(s *prng.Stream, f *Fault) {
			f.Target, f.Length = leader, between(s, 3_000, 15_000)
			f.Client = g.plan.drawClient(s, GroupMember)
		})
	}
}
