// Package takeover ends a run that has Plan.LostPartitions. Two of five nodes are lost while a third is
// behind, and an operator recovers the partitions without a majority, as "reprise cluster recover" does.
// Power failures interrupt that, and the lost nodes return with their old replicas.
//
// The oracle and the history cannot express a log that loses its end while the cluster runs, so they end
// before. This package judges by what it has written, and by which nodes were up at that time.
package takeover

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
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
)

func (l layout) topic() *api.TopicRef { return &api.TopicRef{Name: "on-" + string(l)} }

type drill struct {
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
}

// Run loses and recovers partitions in a healthy cluster of five nodes.
func Run(run *testbed.Run, nodes []*cluster.Node) {
	d := &drill{random: prng.New(run.Plan.Seed).Split("takeover")}
	for _, n := range nodes {
		d.nodes = slices.Insert(d.nodes, int(d.random.Below(int64(len(d.nodes)+1))), n)
		n.Kill()
	}
	run.LogStep("the recovery drill begins with a restart of all nodes")
	d.stage = newStage(run, d.nodes)
	d.awaitStarts()
	if d.place(); run.Over() {
		return
	}
	open, orphan := d.writeAndLose()
	d.recoverAll()
	d.checkPositions()
	d.checkRecovered(open, orphan)
	d.bringBack()
	d.writeTo(d.topics)
	d.checkRecords()
	d.checkTruncations()
}

func (d *drill) idsOf(l layout) (ids []uint64) {
	for _, letter := range l {
		ids = append(ids, uint64(d.nodes[letter-'a'].MemberID()))
	}
	return ids
}

// awaitStarts waits until each node has read its journal and reached meta's leader. Until then that leader
// is right to refuse a move to the node.
func (d *drill) awaitStarts() {
	for _, n := range d.nodes {
		d.asked = []*cluster.Node{n}
		d.must(&api.MetadataRequest{Linearizable: true})
	}
	d.asked = slices.Clone(d.nodes)
}

// place creates a topic of each layout, and draws a layout for each shard.
func (d *drill) place() {
	d.run.LogStep("an operator creates topics and moves shards; in their names, a to e stand for " + namesOf(d.nodes...))
	for _, l := range []layout{untouched, behind, bestOfTwo, destroyed, moving, pair} {
		t := &topic{layout: l, ref: l.topic()}
		d.ask(&api.CreateTopicRequest{Name: t.ref.Name, Partitions: 1, Configs: d.run.Plan.KeepAll(), Assignments: []*api.Assignment{{Nodes: d.idsOf(l)}}})
		t.ref.Id = d.describe(t.ref).GetId() // fails unless an attempt has created the topic
		d.topics = append(d.topics, t)
	}
	for _, p := range d.describe(groupsTopic()).GetPartitions() {
		l := []layout{untouched, untouched, behind, behind, destroyed}[d.random.Below(5)]
		d.shards = append(d.shards, l)
		d.must(&api.ReassignRequest{Topic: groupsTopic(), Partition: p.GetPartition(), Target: &api.Assignment{Nodes: d.idsOf(l)}})
	}
	d.awaitAll("end of the moves", isWhole)
}

// writeAndLose writes before and while c is down, and then loses a and b. It returns two transactions that
// are open: one in all topics, and one that began without c in the untouched topic.
func (d *drill) writeAndLose() (open, orphan *transaction) {
	withoutC := d.topics[:len(d.topics)-1]
	d.writeTo(d.topics)
	d.commit(d.begin("early", d.topics))
	open, late := d.begin("open", d.topics), d.begin("late", withoutC)
	d.commitPositions(d.topics)
	d.awaitCaughtUp(d.nodes[2])
	d.run.LogStep(namesOf(d.nodes[2]) + " goes down, and misses the next records and commits")
	d.crash(d.nodes[2])
	d.lagging = true
	d.commit(late)
	d.writeTo(withoutC)
	d.commitPositions(withoutC)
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
			t.values, t.lowest = nil, 0
		}
	}
	if d.shardOf(stager) == destroyed {
		d.staged = ""
	}
	return open, orphan
}

func (d *drill) pause(maxMillis int64) {
	d.sleep(env.Time(d.random.Below(maxMillis * int64(env.Millisecond))))
}

// awaitCaughtUp waits until a node has applied, and so synced, all that is committed by now.
func (d *drill) awaitCaughtUp(n *cluster.Node) {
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

// recoverAll asks for plans until there is none, and cuts a survivor's power after some of them.
func (d *drill) recoverAll() {
	d.run.LogStep("an operator begins to recover the partitions without a majority")
	interruptions := d.random.Below(4)
	d.await("end of the plans", func() bool {
		done := true
		for _, t := range d.must(&api.MetadataRequest{Linearizable: true}).GetMetadata().GetTopics() {
			for _, p := range t.GetPartitions() {
				planned := d.recoverOne(t.GetName(), p.GetPartition())
				if done = done && !planned; planned && d.random.Below(6) < interruptions {
					interruptions--
					n := d.nodes[2+d.random.Below(2)*d.random.Below(3)]
					d.pause(500)
					d.crash(n)
					d.start(n)
				}
			}
		}
		return done
	})
	d.awaitAll("end of the recoveries", func(p *api.PartitionInfo) bool { return !p.GetRecovering() })
	d.run.LogStep("all recoveries have ended")
}

// recoverOne reports whether a partition had a plan. It accepts only a plan that gives up no survivor.
func (d *drill) recoverOne(name string, partition int32) bool {
	q := &api.RecoverPartitionRequest{Topic: &api.TopicRef{Name: name}, Partition: partition}
	q.Plan = d.must(q).GetRecoverPartition().GetPlan()
	survives := func(id uint64) bool { return slices.Contains(d.idsOf(untouched), id) }
	if q.Plan != nil && !slices.ContainsFunc(q.Plan.Lost, survives) {
		if name == untouched.topic().Name {
			d.run.Fail(disaster.FalsePreview, "%s has all its replicas, and gets a plan of recovery", name)
		}
		d.run.LogEvent("", "an operator recovers %s/%d from replica %d", name, partition, q.Plan.Replica)
		d.ask(q)
	}
	return q.Plan != nil
}

// checkRecovered ends the transactions that were open at the loss, and uses their ids again.
func (d *drill) checkRecovered(open, orphan *transaction) {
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
func (d *drill) bringBack() {
	var names []string
	for _, n := range d.nodes {
		names = append(names, string(n.Host.Name))
	}
	cut := len(d.run.Plan.Faults)
	d.run.LogStep("the lost nodes return")
	d.run.World.StartFault(cut, netsim.Fault{Sides: [][]string{names[:2], names[3:]}, Cut: true})
	d.start(d.nodes[:2]...)
	d.pause(6_000)
	d.checkFence()
	d.run.World.HealFault(cut)
	d.awaitAll("return of all replicas", isWhole)
	d.asked = slices.Clone(d.nodes)
	for _, t := range d.topics {
		for _, p := range d.describe(t.ref).GetPartitions() {
			if len(p.Replicas) != len(t.layout) {
				d.run.Fail(disaster.NotRecovered, "%s has %d replicas, and had %d", t.ref.Name, len(p.Replicas), len(t.layout))
			}
			d.must(&api.ElectLeaderRequest{Topic: t.ref, Node: p.Replicas[len(p.Replicas)-1].Node}) // so a new copy is read
		}
	}
	d.sleep(2 * env.Second)
}

// checkFence fails if a's old replica has learned the recovered term, in which it could depose the survivor.
func (d *drill) checkFence() {
	survivors := d.asked
	for _, p := range d.describe(behind.topic()).GetPartitions() {
		d.asked = []*cluster.Node{d.nodes[0]}
		for _, g := range d.must(&api.DescribeNodeRequest{Group: p.Group}).GetDescribeNode().GetGroups() {
			if g.Replica == 1 && api.Term(g.Term) >= meta.TermJump {
				d.run.Fail(disaster.NotFenced, "a replica that the recovery of group %d has removed is in term %d", g.Group, g.Term)
			}
		}
	}
	d.asked = survivors
}

func isWhole(p *api.PartitionInfo) bool {
	return p.LostReplicas == 0 && !slices.ContainsFunc(p.Replicas, func(r *api.ReplicaInfo) bool { return r.Adding || r.Removing })
}

func (d *drill) awaitAll(what string, done func(*api.PartitionInfo) bool) {
	for _, t := range d.must(&api.MetadataRequest{Linearizable: true}).GetMetadata().GetTopics() {
		d.await(fmt.Sprint(what, " of ", t.Name), func() bool {
			return !slices.ContainsFunc(d.describe(&api.TopicRef{Name: t.Name}).GetPartitions(), func(p *api.PartitionInfo) bool { return !done(p) })
		})
	}
}

func (d *drill) describe(ref *api.TopicRef) *api.TopicInfo {
	if topics := d.must(&api.MetadataRequest{Topics: []*api.TopicRef{ref}, Linearizable: true}).GetMetadata().GetTopics(); len(topics) > 0 {
		return topics[0]
	}
	return nil
}

func groupsTopic() *api.TopicRef { return &api.TopicRef{Name: api.GroupsTopic} }

// shardOf returns the layout of the shard of a group or a transactional id.
func (d *drill) shardOf(name string) layout { return d.shards[api.GroupShard(name, len(d.shards))] }
