package plan

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/workloads"
)

const (
	// For pressedTime, a follower whose disk is held up gets about pressedBytes, in records of up to pressedRecord.
	// That is several times what the least windows let a node hold.
	pressedTime   Milliseconds = 1_800
	pressedBytes               = 768 * kibi
	pressedRecord              = 6 * kibi
)

// sparingKinds are the disturbances of dense plans that break no link, and so leave the windows in force.
var sparingKinds = []Kind{Elect, CrashClient, PauseClient, Pause, StallDisk}

// stallFollower holds up the disk of one follower in some dense plans, and makes the windows small. It returns
// the fault, or nil.
func (g *generator) stallFollower() *Fault {
	p, s := g.plan, g.seed.Split("pressed follower")
	isDense := p.Scenario != nil && p.Scenario.Name == denseName
	if !isDense || !slices.Contains(sparingKinds, p.Scenario.Kinds[0]) {
		return nil
	}
	if p.Pipeline.Used() || p.Config.Older || p.ReplicationFactor() < SturdyVoters {
		return nil
	}
	f := Fault{Kind: StallDisk, At: between(s, 100, 700), Length: pressedTime, Target: g.sharedPartition(s)}
	f.Target.Role = Follower
	g.schedule(f)
	// Writes to the node's own partitions wait at its gate by then, and their clients leave.
	g.schedule(Fault{Kind: CutClients, At: f.At + pressedTime - 100, Length: 50, Target: f.Target})
	p.Families.turnOn(StallDisk)
	p.Families.turnOn(CutClients)
	p.Config.MemoryBytes = 32 * kibi
	p.Thresholds = p.Thresholds.with("node.WindowBytes", 2*kibi)
	// raft's own limits for one follower would hide the windows.
	delete(p.Thresholds, "node.InflightMessages")
	delete(p.Thresholds, "node.InflightBytes")
	return &f
}

// pressFollower gives the partition of that fault large records while it lasts. Otherwise no window would fill,
// and nobody would see whether the follower's memory has a bound.
func (g *generator) pressFollower(f *Fault) {
	if f == nil {
		return
	}
	var pressed []*workloads.Op
	for i := range g.plan.Operations {
		o := &g.plan.Operations[i]
		at := Milliseconds(o.At / histories.Time(millisecond))
		if o.Action == workloads.Produce && o.Topic == f.Target.Topic && !o.Forged && f.At <= at && at < f.At+f.Length {
			pressed = append(pressed, o)
		}
	}
	for _, o := range pressed {
		// The last writes keep their partitions, because the stalled node may lead some of those.
		if Milliseconds(o.At/histories.Time(millisecond)) < f.At+f.Length*3/4 {
			o.Partition = api.Partition(f.Target.Partition)
		}
		o.Count = 1
		o.Size = min(pressedBytes/len(pressed), pressedRecord)
	}
}
