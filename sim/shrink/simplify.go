package shrink

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// fewerNodes finds the smallest number of nodes with which the plan still fails, if possible without racks.
func (s *shrinker) fewerNodes() {
	s.stage = "nodes"
	if len(s.best.Racks) > 0 {
		s.try(func(p *plan.Plan) { p.Racks = nil })
	}
	for nodes := 1; nodes < s.best.Nodes; nodes++ {
		if s.try(func(p *plan.Plan) { p.Nodes = nodes }) {
			break
		}
	}
}

// simplify tries simpler settings. It also removes the clients and partitions that are not in use.
func (s *shrinker) simplify() {
	s.stage = "settings"
	for _, change := range plainer {
		s.try(change)
	}
	s.dropThresholds(slices.Sorted(maps.Keys(s.best.Thresholds)))
}

// dropThresholds gives the named thresholds their usual values, as far as the plan still fails. It tries
// all at once, and then each half, because a failure seldom needs more than one or two.
func (s *shrinker) dropThresholds(names []string) {
	dropped := len(names) == 0 || s.try(func(p *plan.Plan) {
		for _, name := range names {
			delete(p.Thresholds, name)
		}
	})
	if half := len(names) / 2; !dropped && half > 0 {
		s.dropThresholds(names[:half])
		s.dropThresholds(names[half:])
	}
}

// smallFile is the smallest file size that a cluster accepts, for segments and for the data between
// checkpoints.
const smallFile = 4096

// plainer lists changes that simplify the settings. Those with the greatest effect come first.
var plainer = []func(*plan.Plan){
	renumberPartitions,
	func(p *plan.Plan) {
		p.Workload.Clients = slices.Max(slices.Concat(clientsOf(p), p.Kafka.Clients, []int{0})) + 1
	},
	func(p *plan.Plan) { p.Habits.Console = false },
	func(p *plan.Plan) { p.Habits.SeveralTopics = false },
	func(p *plan.Plan) { p.Habits.Followers = false },
	func(p *plan.Plan) { p.Habits.FetchSessions = false },
	func(p *plan.Plan) { p.Habits.Restless = false },
	func(p *plan.Plan) { p.Habits.Varied = false },
	func(p *plan.Plan) { p.Habits.Headers = false },
	func(p *plan.Plan) { p.Workload.Scanners = 0 },
	func(p *plan.Plan) { p.Workload.Churning = false },
	func(p *plan.Plan) { p.Workload.Roaming = false },
	// Smaller files need fewer operations to fill.
	func(p *plan.Plan) { p.Config.SegmentBytes = min(p.Config.SegmentBytes, smallFile) },
	func(p *plan.Plan) { p.Config.CheckpointBytes = min(p.Config.CheckpointBytes, smallFile) },
	func(p *plan.Plan) { p.Config.CopyBytes = max(p.Config.CopyBytes, int(p.Config.SegmentBytes)) },
	func(p *plan.Plan) { p.Config.CopyRate = 0 },
	func(p *plan.Plan) { p.Config.LeaderThrottle, p.Config.FollowerThrottle = 0, 0 },
	func(p *plan.Plan) { p.Config.SpareReplicas = false },
	func(p *plan.Plan) { p.Config.MemoryBytes = 0 },
	func(p *plan.Plan) { p.Config.DirectBytes = 0 },
	func(p *plan.Plan) { p.Config.Quiesce = false },
	func(p *plan.Plan) { p.Config.Coalesce = false },
	func(p *plan.Plan) { p.Config.Eager = false },
	func(p *plan.Plan) { p.Config.Paired = false },
	func(p *plan.Plan) { p.Config.StartGap = 0 },
	func(p *plan.Plan) { p.Config.ClusterSize = 0 },
	func(p *plan.Plan) { p.Blackout = false },
	func(p *plan.Plan) { p.Replicas = 0 },
	func(p *plan.Plan) {
		p.Config.Network = netsim.Profile{Latency: p.Config.Network.Latency, Jitter: p.Config.Network.Jitter}
	},
	func(p *plan.Plan) { p.Config.Network.Tail, p.Config.Network.TailLimit = 0, 0 },
	func(p *plan.Plan) { p.Config.Network.Loss = 0 },
	func(p *plan.Plan) { p.Config.Network.Duplicate = 0 },
	func(p *plan.Plan) { p.Config.Network.Reorder = 0 },
	func(p *plan.Plan) { p.Config.Network.Damage = 0 },
	func(p *plan.Plan) { p.Config.Network.Break = 0 },
	func(p *plan.Plan) { p.Config.Network.HalfOpen, p.Config.Network.HalfOpenLimit = 0, 0 },
	func(p *plan.Plan) { p.Config.LateIn, p.Config.LateMicros = 0, 0 },
	func(p *plan.Plan) { p.Config.DiskFactor = 1 },
	func(p *plan.Plan) { p.Config.WorkRate = 0 },
	func(p *plan.Plan) { p.Config.Mixed = false },
	func(p *plan.Plan) { eachOp(p, func(o *workloads.Op) { o.Wait = 0 }) },
	func(p *plan.Plan) { eachOp(p, func(o *workloads.Op) { o.Count = min(o.Count, 1) }) },
	func(p *plan.Plan) { eachOp(p, func(o *workloads.Op) { o.Size = min(o.Size, histories.MinPayload) }) },
	func(p *plan.Plan) { p.Families = families(p) },
}

func eachOp(p *plan.Plan, change func(*workloads.Op)) {
	for i := range p.Operations {
		if o := &p.Operations[i]; o.Action != workloads.Create {
			change(o)
		}
	}
}

// renumberPartitions renumbers the partitions in use from 0, without gaps, and removes the others.
func renumberPartitions(p *plan.Plan) {
	number := make(map[api.Partition]api.Partition)
	for i, used := range partitionsOf(p) {
		number[used] = api.Partition(i)
	}
	for i := range p.Operations {
		if o := &p.Operations[i]; isOnSharedTopic(p, o) {
			o.Partition = number[o.Partition]
		}
	}
	for i := range p.Faults {
		if t := &p.Faults[i].Target; t.Topic == p.Workload.Topic {
			t.Partition = int32(number[api.Partition(t.Partition)])
		}
	}
	p.Workload.Partitions, p.Workload.Cold = max(len(number), 1), 0
}

// families returns which categories of faults (process, disk, and so on) the plan still contains.
func families(p *plan.Plan) plan.Families {
	var f plan.Families
	for i := range p.Faults {
		switch p.Faults[i].Kind.Family() {
		case "process":
			f.Process = true
		case "disk":
			f.Disk = true
		case "network":
			f.Network = true
		case "clock":
			f.Clock = true
		case "load":
			f.Load = true
		case "topics", "groups": // no field of Families turns these off
		default:
			f.Membership = true
		}
	}
	return f
}
