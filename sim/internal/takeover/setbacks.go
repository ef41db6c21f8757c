package takeover

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// setback is a second event during a recovery.
type setback struct {
	kind   plan.Kind
	strike func(*Drill, *recovery)
}

// mildTargets is about how many partitions get a mild setback if they are recovered. Each may cost a restart.
const mildTargets = 12

// mild setbacks may hit any recovery. They change nothing of what must survive, and do not wait.
var mild = []setback{
	{plan.Crash, func(d *Drill, r *recovery) { d.restart(r.survivor) }},
	{plan.Kill, func(_ *Drill, r *recovery) { r.survivor.Kill(); r.survivor.Boot() }},
	{"crash-meta", func(d *Drill, _ *recovery) { d.restart(d.leaderOf(api.MetaGroup)) }},
	{"crash-shard", (*Drill).restartShard},
	{plan.Elect, (*Drill).handMetaOver},
	{plan.Move, (*Drill).moveSurvivor},
	{"repeat-plan", func(d *Drill, r *recovery) { d.post(d.leaderOf(api.MetaGroup), r.RecoverPartitionRequest) }},
}

// ofTheClient are mild setbacks that need the drill's own topics and transactions.
var ofTheClient = []setback{
	{"produce", (*Drill).writeEarly},
	{"commit", (*Drill).commitRacer},
}

// grave setbacks hit only the last recovery, because they would change the outcome of others.
var grave = []setback{
	{"lost-nodes-return", (*Drill).returnEarly},
	{"second-recovery", (*Drill).loseSurvivor},
	{"delete-topic", (*Drill).deleteTopic},
}

func oneOf[T any](d *Drill, all []T) T { return all[d.random.Below(int64(len(all)))] }

// leaderOf returns the leader of a group, or node c if no survivor has led it last.
func (d *Drill) leaderOf(group api.GroupID) *cluster.Node {
	host, _, _ := d.run.Oracle.Leader(group)
	return d.nodes[max(2, slices.IndexFunc(d.nodes, func(n *cluster.Node) bool { return n.Host.Name == host }))]
}

// otherThan returns the id of another survivor.
func (d *Drill) otherThan(n *cluster.Node) uint64 {
	return uint64(oneOf(d, without(d.nodes[2:], n)).MemberID())
}

func without[T comparable](all []T, one T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(other T) bool { return other == one })
}

// restartShard restarts the leader of a shard, unless no client has needed one yet.
func (d *Drill) restartShard(*recovery) {
	if shards := d.run.Oracle.Meta().Shards(); len(shards) > 0 {
		d.restart(d.leaderOf(oneOf(d, shards).Group))
	}
}

func (d *Drill) handMetaOver(*recovery) {
	leader := d.leaderOf(api.MetaGroup)
	d.post(leader, &api.ElectLeaderRequest{Topic: &api.TopicRef{}, Node: d.otherThan(leader)})
}

func (d *Drill) moveSurvivor(r *recovery) {
	d.post(d.leaderOf(api.MetaGroup), &api.MoveReplicaRequest{Topic: r.Topic, Partition: r.Partition, From: r.Plan.Node, To: d.otherThan(r.survivor)})
}

// writeEarly offers the survivor a record for each topic.
func (d *Drill) writeEarly(r *recovery) {
	for _, t := range d.topics {
		value := d.newValue("hasty")
		t.uncertain = append(t.uncertain, value)
		d.post(r.survivor, &api.ProduceRequest{Topic: t.ref, Batch: d.encode(value, batch.NoProducer)})
	}
}

// commitRacer lets a commit race with the abort by the recovery. The oracle holds all markers to the winner.
func (d *Drill) commitRacer(*recovery) {
	for _, t := range d.topics {
		t.uncertain = append(t.uncertain, d.racer.value)
	}
	for _, n := range d.nodes[2:] {
		d.post(n, d.racer.ending())
	}
}

// planWithoutAnswer asks for a plan right after a survivor has gone down, so before it counts as lost.
func (d *Drill) planWithoutAnswer() {
	q := d.planFor(bestOfTwo.topic().Name, 0) // waits until a and b count as lost
	q.Plan = nil
	leader := d.leaderOf(api.MetaGroup)
	absent := oneOf(d, without(d.nodes[2:4], leader))
	id := uint64(absent.MemberID())
	d.crash(absent)
	if d.attempt(leader, api.NewRequest(q)) {
		checkCensus(d.run, d.client.answer.GetRecoverPartition().GetPlan(), id)
	}
	d.start(absent)
}

// checkCensus judges a plan, or nil, for a partition that has a replica on a node that cannot have answered.
func checkCensus(run *testbed.Run, p *api.RecoveryPlan, absent uint64) {
	if p != nil && !slices.Contains(p.Lost, absent) {
		run.Fail(disaster.FalsePreview, "a plan keeps the log of node %d without having seen that of node %d, which it does not list as lost", p.Node, absent)
	}
}

// recoverLast recovers the topic of the layout last, with a grave setback. That may leave the plan undone.
func (d *Drill) recoverLast() {
	t := d.topicOn(last)
	var q *api.RecoverPartitionRequest
	if d.await("plan for "+t.ref.Name, func() bool { q = d.planFor(t.ref.Name, 0); return d.accepts(q) }); d.run.Over() {
		return
	}
	r := d.follow(q, d.run.Oracle.Meta().TopicByName(t.ref.Name).Partitions[0].Group)
	d.post(d.leaderOf(api.MetaGroup), q)
	d.until(attemptTimeout, func() bool { return r.window >= r.aim })
	d.sleep(d.delay())
	d.strike(r, new(oneOf(d, grave)))
}

// returnEarly brings the old majority back. A survivor that restarts with it may have forgotten the recovery.
func (d *Drill) returnEarly(r *recovery) {
	if d.random.Chance(1, 2) {
		d.restart(r.survivor)
	}
	d.bringBack()
}

// loseSurvivor recovers the partition again without its survivor, which then returns in the middle of the
// first recovery. Nodes a and b come back for meta's majority.
func (d *Drill) loseSurvivor(r *recovery) {
	t, cut := d.topicOn(last), len(d.run.Plan.Faults)
	t.values, t.uncertain, t.lowest, t.accepted = nil, slices.Concat(t.values, t.uncertain), 0, nil
	d.asked = without(d.nodes, r.survivor)
	d.run.World.StartFault(cut, netsim.Fault{Sides: [][]string{hostsOf(r.survivor), hostsOf(d.asked...)}, Cut: true})
	if d.random.Chance(1, 2) {
		d.restart(r.survivor)
	}
	d.start(d.nodes[:2]...)
	if q := d.planFor(t.ref.Name, 0); q.Plan != nil {
		d.submit(q)
	}
	d.pause(1_000)
	d.run.World.HealFault(cut)
	d.asked = slices.Clone(d.nodes)
}

func (d *Drill) deleteTopic(*recovery) {
	t := d.topicOn(last)
	d.ask(&api.DeleteTopicRequest{Topic: t.ref}) // a retry finds no topic
	d.topics = without(d.topics, t)
}
