// Package takeover ends a run that has Plan.LostPartitions. Two of five nodes are lost while a third is
// behind, and an operator recovers the partitions without a majority, as "reprise cluster recover" does.
// Setbacks hit the recoveries while they wait, and the lost nodes return with their old replicas.
//
// The oracle judges logs, terms and markers. This package judges only what a client must find afterwards,
// by what it has written, and by which nodes were up at that time.
//
// For Plan.RecoveryUnderLoad, the same operator works amid the workload's clients instead; see load.go and cut.go.
package takeover

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/disaster"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// layout lists the nodes of a partition. Nodes a and b are lost, c is behind then, and d and e stay up.
type layout string

const (
	untouched layout = "cde"
	behind    layout = "abc"
	// bestOfTwo needs d for its majority while c is down, so the best log has all records.
	bestOfTwo layout = "abcd"
	pair      layout = "ac"
	destroyed layout = "ab"
	// moving gets a move from a to e just before the loss.
	moving layout = "bac"
	// last is recovered after all others, with a grave setback.
	last layout = "acb"
)

func (l layout) topic() *api.TopicRef { return &api.TopicRef{Name: "on-" + string(l)} }

// shardWait lets a survivor take over, and ask the shards several times.
const shardWait = env.Second

// Drill is the operator and, unless the workload goes on, the only client.
type Drill struct {
	*stage
	random *prng.Stream
	// nodes are a to e.
	nodes  []*cluster.Node
	topics []*topic
	shards []layout
	// lagging: c is down, and a and b are not lost yet.
	lagging bool
	// staged is the value of the transaction whose offset the group stager must have, or "".
	staged string
	// racer is open at the loss, and a setback may commit it.
	racer *transaction
	// setbacks may hit any recovery.
	setbacks []setback
	// recoveries are those that a setback is aimed at.
	recoveries []*recovery
	// unnoted has the recoveries whose end the history has yet to get.
	unnoted []submitted
	// recovered: the drill has seen all recoveries end.
	recovered bool
}

// New halts the world, and restarts the five nodes of a healthy cluster.
func New(run *testbed.Run, nodes []*cluster.Node) *Drill {
	d := newDrill(run, nodes, slices.Concat(mild, ofTheClient))
	for _, n := range nodes {
		n.Kill()
	}
	run.LogStep("the recovery drill begins with a restart of all nodes")
	run.World.Halt()
	d.stage = newStage(run, d.nodes, d.watch)
	d.start(d.nodes...)
	return d
}

// newDrill draws the order of the nodes.
func newDrill(run *testbed.Run, nodes []*cluster.Node, setbacks []setback) *Drill {
	d := &Drill{random: prng.New(run.Plan.Seed).Split("takeover"), setbacks: setbacks}
	for _, n := range nodes {
		d.nodes = slices.Insert(d.nodes, int(d.random.Below(int64(len(d.nodes)+1))), n)
	}
	return d
}

// Run loses and recovers partitions, and brings the lost nodes back.
func (d *Drill) Run() {
	d.awaitStarts()
	if d.place(); d.run.Over() {
		return
	}
	open, orphan := d.writeAndLose()
	d.run.LogStep("an operator begins to recover the partitions without a majority")
	if d.run.Plan.RecoverySetbacks {
		d.planWithoutAnswer()
		d.recoverBeforeShards()
		d.recoverAll(last.topic().Name)
		d.recoverLast()
	}
	d.recoverAll("")
	d.run.LogStep("all recoveries have ended")
	d.recovered = true
	d.checkPositions()
	d.checkRecovered(open, orphan)
	d.workOn(d.topics)
	d.bringBack()
	d.writeTo(d.topics)
}

// CheckEnd judges the topics once more.
func (d *Drill) CheckEnd() {
	d.asked = slices.Clone(d.nodes)
	d.checkRecords()
	d.checkTruncations()
	d.checkOldReader()
	d.checkShares()
}

func (d *Drill) topicOn(l layout) *topic {
	return d.topics[slices.IndexFunc(d.topics, func(t *topic) bool { return t.layout == l })]
}

func (d *Drill) idsOf(l layout) (ids []uint64) {
	for _, letter := range l {
		ids = append(ids, uint64(d.nodes[letter-'a'].MemberID()))
	}
	return ids
}

// awaitStarts waits until each node has read its journal and reached meta's leader. Until then that leader
// is right to refuse a move to the node, and replicas that a recovery has removed may still serve there.
func (d *Drill) awaitStarts() {
	for _, n := range d.nodes {
		d.asked = []*cluster.Node{n}
		d.must(&api.MetadataRequest{Linearizable: true})
	}
	d.asked = slices.Clone(d.nodes)
}

// place creates a topic of each layout, and draws a layout for each shard.
func (d *Drill) place() {
	d.run.LogStep("an operator creates topics and moves shards; in their names, a to e stand for " + namesOf(d.nodes...))
	layouts := []layout{untouched, behind, bestOfTwo, destroyed, moving}
	if d.run.Plan.RecoverySetbacks {
		layouts = append(layouts, last)
	}
	for _, l := range append(layouts, pair) {
		t := &topic{layout: l, ref: l.topic()}
		configs := d.run.Plan.KeepAll()
		if l == behind {
			configs = append(configs, &api.TopicConfig{Name: "min.insync.replicas", Value: "2"})
		}
		d.ask(&api.CreateTopicRequest{Name: t.ref.Name, Partitions: 1, Configs: configs, Assignments: []*api.Assignment{{Nodes: d.idsOf(l)}}})
		t.ref.Id = d.describe(t.ref).GetId() // fails unless an attempt has created the topic
		d.topics = append(d.topics, t)
	}
	for _, p := range d.describe(groupsTopic()).GetPartitions() {
		l := []layout{untouched, untouched, behind, behind, destroyed}[d.random.Below(5)]
		if len(d.shards) == 1 && d.random.Chance(7, 8) { // so that one shard answers while another is lost
			l = untouched
			if d.shards[0] == untouched {
				l = oneOf(d, []layout{behind, behind, destroyed})
			}
		}
		d.shards = append(d.shards, l)
		d.must(&api.ReassignRequest{Topic: groupsTopic(), Partition: p.GetPartition(), Target: &api.Assignment{Nodes: d.idsOf(l)}})
	}
	d.awaitAll("end of the moves", isWhole)
}

// writeAndLose writes before and while c is down, and then loses a and b. It returns two transactions that
// are open: one in all topics, and one that began without c in the untouched topic.
func (d *Drill) writeAndLose() (open, orphan *transaction) {
	withoutC := d.topics[:len(d.topics)-1]
	d.beginIdleQueue()
	d.writeTo(d.topics)
	d.commit(d.begin("early", d.topics))
	open, late := d.begin("open", d.topics), d.begin("late", withoutC)
	if d.run.Plan.RecoverySetbacks {
		d.racer = d.write("racer", d.topics)
	}
	d.commitPositions(d.topics)
	d.workOn(d.topics)
	d.awaitCaughtUp(d.nodes[2])
	d.run.LogStep(namesOf(d.nodes[2]) + " goes down, and misses the next records and commits")
	d.crash(d.nodes[2])
	d.lagging = true
	d.commit(late)
	d.writeTo(withoutC)
	d.commitPositions(withoutC)
	d.workOn(withoutC)
	orphan = d.begin("orphan", d.topics[:1])
	way := d.idsOf("ae")
	d.ask(&api.MoveReplicaRequest{Topic: moving.topic(), From: way[0], To: way[1]})
	d.pause(800)
	d.run.LogStep(namesOf(d.nodes[:2]...) + " are lost, and " + namesOf(d.nodes[2]) + " returns with its old logs")
	d.crash(d.nodes[:2]...)
	d.start(d.nodes[2])
	d.lagging, d.asked = false, slices.Clone(d.nodes[2:])
	for _, t := range d.topics {
		if t.layout == destroyed {
			t.values, t.lowest, t.share = nil, 0, share{}
		}
	}
	if d.shardOf(stager) == destroyed {
		d.staged = ""
	}
	return open, orphan
}

func (d *Drill) pause(maxMillis int64) {
	d.sleep(env.Time(d.random.Below(maxMillis * int64(env.Millisecond))))
}

// awaitCaughtUp waits until a node has applied, and so synced, all that is committed by now.
func (d *Drill) awaitCaughtUp(n *cluster.Node) {
	groupsOf := func(n *cluster.Node) []*api.GroupStatus {
		d.asked = []*cluster.Node{n}
		return d.must(&api.DescribeNodeRequest{}).GetDescribeNode().GetGroups()
	}
	committed := make(map[uint64]uint64)
	for _, other := range d.nodes {
		for _, g := range groupsOf(other) {
			committed[g.Group] = max(committed[g.Group], g.Commit)
		}
	}
	d.await("follower that has caught up", func() bool {
		return !slices.ContainsFunc(groupsOf(n), func(g *api.GroupStatus) bool { return g.Applied < committed[g.Group] })
	})
	d.asked = slices.Clone(d.nodes)
}

// recoverAll recovers all topics but one. It asks for plans until there is none.
func (d *Drill) recoverAll(except string) {
	interruptions := d.random.Below(4)
	d.await("end of the plans", func() bool {
		done := true
		for _, t := range d.must(&api.MetadataRequest{Linearizable: true}).GetMetadata().GetTopics() {
			for _, p := range t.GetPartitions() {
				planned := t.GetName() != except && d.recoverOne(t.GetName(), p)
				if done = done && !planned; planned && !d.run.Plan.RecoverySetbacks && d.random.Below(6) < interruptions {
					interruptions--
					n := d.nodes[2+d.random.Below(2)*d.random.Below(3)]
					d.pause(500)
					d.restart(n)
				}
			}
		}
		return done
	})
	d.awaitAll("end of the recoveries", func(p *api.PartitionInfo) bool { return !p.GetRecovering() })
	d.recoveries = nil
}

// recoverBeforeShards begins one recovery, and lets it wait for the shards that are lost.
func (d *Drill) recoverBeforeShards() {
	for _, p := range d.describe(behind.topic()).GetPartitions() {
		if d.recoverOne(behind.topic().Name, p) {
			d.sleep(shardWait)
		}
	}
}

// recoverOne reports whether a partition had a plan.
func (d *Drill) recoverOne(name string, p *api.PartitionInfo) bool {
	q := d.planFor(name, p.Partition)
	if !d.accepts(q) {
		return q.Plan != nil
	}
	if name == untouched.topic().Name {
		d.run.Fail(disaster.FalsePreview, "%s has all its replicas, and gets a plan of recovery", name)
	}
	if d.run.Plan.RecoverySetbacks && d.random.Below(int64(len(d.run.Oracle.Groups()))) < mildTargets {
		d.follow(q, api.GroupID(p.Group)).setback = new(oneOf(d, d.setbacks))
	}
	d.submit(q)
	return true
}

// planFor returns the request that recovers a partition. It has no plan if none is needed.
func (d *Drill) planFor(name string, partition int32) *api.RecoverPartitionRequest {
	q := &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: name}, Partition: partition}
	q.Plan = d.mustUnlessGone(q).GetRecoverPartition().GetPlan()
	return q
}

// accepts reports whether a request has a plan that gives up only nodes that are lost or cut off. Under load, other
// faults may have a survivor down for a while.
func (d *Drill) accepts(q *api.RecoverPartitionRequest) bool {
	return q.Plan != nil && !slices.ContainsFunc(d.nodes, func(n *cluster.Node) bool {
		survives := n.Host.Up() && !d.run.Plan.RecoveryBehindCut || d.run.Plan.RecoveryUnderLoad && slices.Contains(d.nodes[2:], n)
		return survives && slices.Contains(q.Plan.Lost, uint64(n.MemberID()))
	})
}

func (d *Drill) submit(q *api.RecoverPartitionRequest) {
	d.run.LogEvent("", "an operator recovers %s/%d from replica %d", q.Topic.Name, q.Partition, q.Plan.Replica)
	d.expectEnd(q)
	d.ask(q)
}

// checkRecovered ends the transactions that were open at the loss, and uses their ids again.
func (d *Drill) checkRecovered(open, orphan *transaction) {
	if d.ask(open.ending()).GetError() == nil {
		d.run.Fail(disaster.NotRecovered, "a transaction commits although the recovery has lost some of its records")
	}
	if d.shardOf(orphan.name) == untouched {
		d.commit(orphan)
	}
	d.checkRecords()
	for _, name := range []string{"open", "late", "orphan"} {
		d.commit(d.begin(name, d.topics))
	}
}

// bringBack starts the lost nodes. At first they reach only each other and c, so they may elect leaders of
// their own before they learn of the recovery.
func (d *Drill) bringBack() {
	if d.nodes[0].Host.Up() {
		return
	}
	cut := len(d.run.Plan.Faults)
	d.run.LogStep("the lost nodes return")
	d.run.World.StartFault(cut, netsim.Fault{Sides: [][]string{hostsOf(d.nodes[:2]...), hostsOf(d.nodes[3:]...)}, Cut: true})
	d.start(d.nodes[:2]...)
	d.pause(6_000)
	d.run.World.HealFault(cut)
	d.awaitStarts()
}

func isWhole(p *api.PartitionInfo) bool {
	return p.LostReplicas == 0 && !slices.ContainsFunc(p.Replicas, func(r *api.ReplicaInfo) bool { return r.Adding || r.Removing })
}

func (d *Drill) awaitAll(what string, done func(*api.PartitionInfo) bool) {
	for _, t := range d.must(&api.MetadataRequest{Linearizable: true}).GetMetadata().GetTopics() {
		d.await(fmt.Sprint(what, " of ", t.Name), func() bool {
			return !slices.ContainsFunc(d.describe(&api.TopicRef{Name: t.Name}).GetPartitions(), func(p *api.PartitionInfo) bool { return !done(p) })
		})
	}
}

func (d *Drill) describe(ref *api.TopicRef) *api.TopicInfo {
	if topics := d.mustUnlessGone(&api.MetadataRequest{Topics: []*api.TopicRef{ref}, Linearizable: true}).GetMetadata().GetTopics(); len(topics) > 0 {
		return topics[0]
	}
	return nil
}

// mustUnlessGone is must for a request about one topic, which a client of the workload may have deleted just now.
func (d *Drill) mustUnlessGone(body api.RequestBody) *api.Response {
	r := d.ask(body)
	if d.run.Plan.RecoveryUnderLoad && r.GetError().GetCode() == api.Code_UNKNOWN_TOPIC_OR_PARTITION {
		return nil
	}
	return d.demand(body, r)
}

func groupsTopic() *api.TopicRef { return &api.TopicRef{Name: api.GroupsTopic} }

// shardOf returns the layout of the shard of a group or a transactional id.
func (d *Drill) shardOf(name string) layout { return d.shards[api.GroupShard(name, len(d.shards))] }
