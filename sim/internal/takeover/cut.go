package takeover

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/netsim"
)

// This file holds the drill for Plan.RecoveryBehindCut. The operator takes two nodes for lost that are only cut off.
// They go on with the clients on their side, so the recovery loses acknowledged records. The history notes which
// offsets each plan has given up, and the checker holds the rest to every usual promise.

// RunBehindCut cuts two nodes off with some of the clients, recovers their partitions, and ends the cut.
func (d *Drill) RunBehindCut(clients []string) {
	d.moveShardsToSurvivors()
	cutOff, others := hostsOf(d.nodes[:2]...), hostsOf(d.nodes[2:]...)
	for i, client := range clients {
		// The first client writes most. A third of the others reach both sides, and so take their offsets across.
		switch side := d.random.Below(3); {
		case i == 0 || side == 0:
			cutOff = append(cutOff, client)
		case side == 1:
			others = append(others, client)
		}
	}

	cut := len(d.run.Plan.Faults)
	d.run.LogStep(namesOf(d.nodes[:2]...) + " are cut off with some clients, and an operator begins to recover their partitions")
	d.run.World.StartFault(cut, netsim.Fault{Sides: [][]string{cutOff, others}, Cut: true})
	d.asked = slices.Clone(d.nodes[2:])
	d.recoverAll("")
	d.run.LogStep("all recoveries have ended")
	d.pause(2_000)
	d.sleep(lastMessages)
	d.run.LogStep("the cut ends")
	d.run.World.HealFault(cut)
}

// moveShardsToSurvivors keeps the offsets of groups out of the loss, because a note gives up only records.
func (d *Drill) moveShardsToSurvivors() {
	if d.run.Oracle.Meta().Shards() == nil {
		return
	}
	for _, p := range d.describe(groupsTopic()).GetPartitions() {
		d.must(&api.ReassignRequest{Topic: groupsTopic(), Partition: p.GetPartition(), Target: &api.Assignment{Nodes: d.idsOf(untouched)}})
	}
	d.awaitAll("end of the moves", isWhole)
}
