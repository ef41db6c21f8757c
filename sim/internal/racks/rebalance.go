package racks

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// stepPause is the time between two steps of a rebalance.
const stepPause = 200 * env.Millisecond

// Rebalance does what 'reprise cluster rebalance' does, and starts it again after each error. It
// interrupts an earlier rebalance, and the heal interrupts it.
func (j *Judge) Rebalance(f *plan.Fault) bool {
	j.run.LogFault(f, "all nodes", histories.Point)
	j.start(int(max(f.Strength, 1)))
	return true
}

// FinishRebalance rebalances the healed cluster, if the plan rebalances at all. It reports whether it has.
func (j *Judge) FinishRebalance() bool {
	if j.run.Plan.Unrestricted || j.run.Counts.Faults[string(plan.Rebalance)] == 0 {
		return false
	}
	j.finishing = true
	j.start(int(j.run.Oracle.Meta().LastGroup()) + 1) // all at once, so that the bound fits any plan
	if !j.run.Await(func() bool { return j.rebalance == nil }) {
		j.run.FailAbout(testbed.Stuck, oracle.About(oracle.Replicas), "a rebalance of the healed cluster has made no progress for %d ms: %s", j.run.Plan.Liveness, j.progress)
	}
	return true
}

func (j *Judge) start(parallel int) {
	j.rebalance = &core.Rebalancer{Parallel: parallel}
	j.look(j.rebalance)
}

// look takes the next step after a pause.
func (j *Judge) look(r *core.Rebalancer) {
	j.run.World.Agenda.After(stepPause, func() {
		j.admin.Do(func(c *core.Client) {
			c.Metadata(&api.MetadataRequest{Linearizable: true}, testbed.AdminTimeout, func(result core.Result) { j.step(c, r, result) })
		})
	})
}

func (j *Judge) step(c *core.Client, r *core.Rebalancer, result core.Result) {
	switch {
	case r != j.rebalance || j.run.Healed() && !j.finishing:
		return
	case result.Err != nil:
		j.progress = result.Err.Error()
		j.look(r)
		return
	}
	m := result.Response.GetMetadata()
	r.Exclude = j.leaving()
	moves, left, err := r.Next(m)
	switch j.progress = fmt.Sprint(left, " moves are left"); {
	case err != nil:
		j.progress = err.Error()
		j.start(r.Parallel)
	case left > 0:
		j.begin(c, r, moves)
	default:
		j.rebalance = nil
		j.run.LogEvent("", "the rebalance is done")
		if len(r.Exclude) == 0 && j.showsAllNodes(m) {
			j.outdated = false
			j.checkBalance(m)
		}
	}
}

// begin asks for one move after the other. The next plan makes up for those that fail.
func (j *Judge) begin(c *core.Client, r *core.Rebalancer, moves []core.Move) {
	if len(moves) == 0 {
		j.look(r)
		return
	}
	m := moves[0]
	c.MoveReplica(m.Topic, api.Partition(m.Partition), api.NodeID(m.From), api.NodeID(m.To), testbed.AdminTimeout,
		func(core.Result) { j.begin(c, r, moves[1:]) })
}

// leaving returns the members that are being drained.
func (j *Judge) leaving() (ids []uint64) {
	for _, n := range j.cluster.Nodes {
		if n.Decommissioning() && n.MemberID() != 0 {
			ids = append(ids, uint64(n.MemberID()))
		}
	}
	return ids
}

// showsAllNodes reports whether metadata has exactly the nodes that stay, each in its present rack.
func (j *Judge) showsAllNodes(m *api.MetadataResponse) bool {
	return len(m.GetNodes()) == j.cluster.Staying() && !slices.ContainsFunc(m.GetNodes(), func(info *api.NodeInfo) bool {
		n := j.cluster.At(env.Endpoint(info.GetAddress()))
		return n == nil || info.GetRemoving() || n.Rack != info.GetRack() && api.Level(m.GetLevel()) >= api.OperationsLevel
	})
}

// census has the rack and the number of replicas of each node.
type census struct {
	nodes []uint64
	racks map[uint64]string
	loads map[uint64]int
}

// checkBalance tries every single move.
func (j *Judge) checkBalance(m *api.MetadataResponse) {
	c := census{racks: make(map[uint64]string), loads: make(map[uint64]int)}
	for _, n := range m.GetNodes() {
		id := n.GetId()
		c.nodes, c.racks[id], c.loads[id] = append(c.nodes, id), rackOf(n.GetRack(), id), core.CountReplicas(m, id)
	}
	for _, t := range m.GetTopics() {
		if more, fewer := unevenPair(m, t); more != 0 {
			j.run.FailAbout(Uneven, oracle.About(oracle.Replicas), "the rebalance is done, but %s has at least two more replicas of topic %s than %s",
				j.cluster.NameOf(api.NodeID(more)), t.GetName(), j.cluster.NameOf(api.NodeID(fewer)))
			return
		}
		for _, p := range t.GetPartitions() {
			if from, to := c.betterMove(p); to != 0 {
				j.run.FailAbout(Uneven, oracle.About(oracle.Replicas).In(api.GroupID(p.GetGroup())),
					"the rebalance is done, but a replica of group %d should move from %s (rack %s, %d replicas) to %s (rack %s, %d replicas)", p.GetGroup(),
					j.cluster.NameOf(api.NodeID(from)), c.racks[from], c.loads[from], j.cluster.NameOf(api.NodeID(to)), c.racks[to], c.loads[to])
				return
			}
		}
	}
}

// unevenPair finds two nodes whose shares of a topic differ, although no rack tells them apart.
func unevenPair(m *api.MetadataResponse, t *api.TopicInfo) (more, fewer uint64) {
	topic := &api.MetadataResponse{Topics: []*api.TopicInfo{t}}
	for _, a := range m.GetNodes() {
		for _, b := range m.GetNodes() {
			if a.GetRack() == b.GetRack() && core.CountReplicas(topic, a.GetId()) > core.CountReplicas(topic, b.GetId())+1 {
				return a.GetId(), b.GetId()
			}
		}
	}
	return 0, 0
}

// betterMove finds a move that spreads a partition better, or equally well with more even loads.
func (c *census) betterMove(p *api.PartitionInfo) (from, to uint64) {
	inRack, holds := make(map[string]int), make(map[uint64]bool)
	for _, r := range p.GetReplicas() {
		inRack[c.racks[r.GetNode()]]++
		holds[r.GetNode()] = true
	}
	for _, r := range p.GetReplicas() {
		from := r.GetNode()
		inRack[c.racks[from]]--
		for _, to := range c.nodes {
			gain := inRack[c.racks[from]] - inRack[c.racks[to]]
			if !holds[to] && (gain > 0 || gain == 0 && c.loads[from] > c.loads[to]+1) {
				return from, to
			}
		}
		inRack[c.racks[from]]++
	}
	return 0, 0
}
