package meta

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"pgregory.net/rapid"
)

// raftGroup models the membership of a raft group, which moves step by step to the configuration
// that meta wants. Each step produces a report to meta (ReplicaChanged). The test delivers these
// reports late, twice, in any order, or never.
type raftGroup struct {
	index            uint64
	voters, learners []uint64
	reports          []*api.Request
}

// commit gives a group a configuration, in answer to the present state of meta.
func (m *clusterMachine) commit(id api.GroupID, voters, learners []uint64) {
	g := m.groups[id]
	g.index++
	g.voters, g.learners = slices.Clone(voters), slices.Clone(learners)
	report := replicaChangedRequest(id, g.index, g.voters, g.learners)
	if p := m.live.PartitionOf(id); p != nil {
		report.GetReplicaChanged().Revision = p.Revision()
	}
	g.reports = append(g.reports, report)
}

// clusterMachine simulates the raft groups of a cluster. It keeps two replicas of the metadata:
// "live" never restarts, and "saved" is repeatedly saved and restored.
type clusterMachine struct {
	live, saved *State
	groups      map[api.GroupID]*raftGroup
	joined      int
	created     int
	// given holds every id given out; none may be given out again.
	given map[string]bool
	// renewed has the replicas that were replaced because their log was lost. The meta group no
	// longer lists them, but their raft group may still have them in its configuration.
	renewed map[string]bool
}

func newClusterMachine(t *rapid.T) *clusterMachine {
	m := &clusterMachine{live: founded(t), saved: founded(t), joined: 1,
		groups: map[api.GroupID]*raftGroup{}, given: map[string]bool{"node 1": true}, renewed: map[string]bool{}}
	m.groups[api.MetaGroup] = &raftGroup{index: 1, voters: []uint64{1}}
	for range 4 {
		m.Join(t)
	}
	m.create(t, 1, 2)
	return m
}

func (m *clusterMachine) apply(t *rapid.T, request *api.Request) *api.Response {
	return m.enter(t, encodeAt(t, m.live.Level(), 0, request))
}

// enter applies a log entry to both metadata replicas, and checks that their responses match.
func (m *clusterMachine) enter(t *rapid.T, data []byte) *api.Response {
	live, saved := m.live.Apply(data).Response, m.saved.Apply(data).Response
	if describe(live) != describe(saved) {
		t.Fatalf("%s, and after a restart %s", describe(live), describe(saved))
	}
	return live
}

// checkNewID notes an id that was given out, and checks that it is new.
func (m *clusterMachine) checkNewID(t *rapid.T, format string, args ...any) {
	name := fmt.Sprintf(format, args...)
	if m.given[name] {
		t.Fatalf("%s was given out twice", name)
	}
	m.given[name] = true
}

func (m *clusterMachine) Join(t *rapid.T) {
	m.joined++
	q := join(fmt.Sprint("token", m.joined), "host:1")
	q.GetJoin().Rack = rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "rack")
	q.GetJoin().Level = uint64(m.live.Level())
	r := m.apply(t, q)
	m.checkNewID(t, "node %d", r.GetJoin().GetNodeId())
}

// Raise tries to raise the cluster level on about one call in ten, so that much of the test runs at
// level 0. The command must be refused if a node joins between its encoding and its application.
func (m *clusterMachine) Raise(t *rapid.T) {
	if rapid.IntRange(0, 9).Draw(t, "luck") > 0 {
		return
	}
	was, data := m.live.Level(), m.live.EncodeRaise(Tag{}, 0, api.HighestLevel)
	late := rapid.Bool().Draw(t, "late")
	if late {
		m.Join(t)
	}
	r := m.enter(t, data)
	if raised := m.live.Level() > was; raised != (r.Error == nil) || raised == (late || was == api.HighestLevel) {
		t.Fatalf("from level %d to %d, late %v: %v", was, m.live.Level(), late, r.Error)
	}
}

func (m *clusterMachine) Create(t *rapid.T) {
	if m.created < 3 {
		m.create(t, rapid.Int32Range(1, 3).Draw(t, "partitions"), rapid.Int32Range(0, 4).Draw(t, "replicas"))
	}
}

func (m *clusterMachine) create(t *rapid.T, partitions, replicas int32) {
	m.created++
	name := fmt.Sprint("t", m.created)
	r := m.apply(t, createTopic(name, partitions, replicas))
	if r.Error != nil {
		return
	}
	m.checkNewID(t, "topic %d", r.GetCreateTopic().GetId())
	m.createRaftGroups(t, m.live.TopicByName(name).Partitions)
}

// createRaftGroups creates the simulated raft groups of new partitions.
func (m *clusterMachine) createRaftGroups(t *rapid.T, partitions []*Partition) {
	for _, p := range partitions {
		m.checkNewID(t, "group %d", p.Group)
		g := &raftGroup{}
		m.groups[p.Group] = g
		for i, node := range p.Founders {
			if on, ok := p.ReplicaOn(node); !ok || on.ID != api.ReplicaID(i+1) {
				t.Fatalf("founder %d of %s is not on node %d: %v", i+1, p, node, p.Replicas)
			}
			g.voters = append(g.voters, uint64(i+1))
		}
		m.commit(p.Group, g.voters, nil)
	}
}

// AddPartitions asks for a random total number of partitions. The request must fail unless that
// total is more than the topic has.
func (m *clusterMachine) AddPartitions(t *rapid.T) {
	topic := m.partition(t).Topic
	had := slices.Clone(topic.Partitions)
	n := rapid.IntRange(1, 5).Draw(t, "partitions")
	r := m.apply(t, addPartitions(&api.TopicRef{Id: uint64(topic.ID)}, int32(n)))
	if more := n > len(had); more == (r.Error != nil) || !slices.Equal(topic.Partitions[:len(had)], had) {
		t.Fatalf("from %d partitions to %d: %v, and now %v", len(had), n, r.Error, topic.Partitions)
	}
	m.createRaftGroups(t, topic.Partitions[len(had):])
}

// Alter sets and unsets random configs of a topic, and checks that its other configs are unchanged.
func (m *clusterMachine) Alter(t *rapid.T) {
	topic := m.partition(t).Topic
	version, want := topic.ConfigVersion, topic.configs
	q := &api.AlterTopicRequest{Topic: &api.TopicRef{Id: uint64(topic.ID)}}
	valid := true
	for c := range ReplicationFactor { // Resize sets the last config
		value := rapid.SampledFrom([]int64{math.MinInt64, NoLimit, 0, 1, 1024, 4096, 8 << 20, math.MaxInt64}).Draw(t, "value")
		switch rapid.SampledFrom([]string{"leave", "leave", "set", "unset"}).Draw(t, "what") {
		case "set":
			q.Set = append(q.Set, config(kinds[c].name, fmt.Sprint(value)))
			want.set[c], want.values[c] = true, value
			valid = valid && kinds[c].has(value) && (c != RetentionTime || value != 0 || m.live.Level() > 0) &&
				(c != MaxMessageBytes || value >= SmallestBatchLimit || m.live.Level() >= api.SettingsLevel)
		case "unset":
			q.Unset = append(q.Unset, kinds[c].name)
			want.set[c], want.values[c] = false, 0
		}
	}
	request := api.NewRequest(q)
	if _, err := Encode(m.live.Level(), Tag{}, 0, request); err != nil {
		if valid && len(q.Set)+len(q.Unset) > 0 || m.live.ValidateAlter(q) == nil {
			t.Fatalf("%v is refused: %v", q, err)
		}
		return
	}
	r := m.apply(t, request)
	if !valid || r.Error != nil || topic.configs.set != want.set || topic.configs.values != want.values || topic.ConfigVersion != version+1 {
		t.Fatalf("%v: %v, and then %v of version %d", q, r.Error, topic.configs, topic.ConfigVersion)
	}
}

func (m *clusterMachine) Delete(t *rapid.T) {
	if p := m.partition(t); rapid.IntRange(0, 9).Draw(t, "luck") == 0 {
		m.apply(t, api.NewRequest(&api.DeleteTopicRequest{
			Topic: &api.TopicRef{Id: uint64(p.Topic.ID)}}))
		if m.live.PartitionOf(p.Group) != nil || m.live.TopicByName(p.Topic.Name) != nil {
			t.Fatalf("%s can still be found", p)
		}
	}
}

func (m *clusterMachine) Move(t *rapid.T) {
	p := m.partition(t)
	last, wanted := p.lastReplica, len(p.Wanted())
	from, to := m.node(t, "from"), m.node(t, "to")
	if rapid.IntRange(0, 3).Draw(t, "sense") > 0 {
		from = rapid.SampledFrom(append(slices.Clone(p.Replicas), Replica{})).Draw(t, "replica").Node
		if from != 0 && rapid.Bool().Draw(t, "only remove") {
			to = 0
		}
	}
	if from == 0 && to == 0 {
		t.Skip("no move")
	}
	old, _ := p.ReplicaOn(from)
	kept, _ := p.ReplicaOn(to)
	cancels := to == 0 && old.Adding && slices.ContainsFunc(p.Replicas, func(r Replica) bool { return r.Removing && !r.Adding })
	r := m.apply(t, move(p.Topic.Name, int32(p.Number), from, to))
	if r.Error == nil && from == to {
		m.renewed[fmt.Sprintf("%d/%d", p.Group, old.ID)] = true
		if wanted < minRenewable {
			t.Fatalf("one of %d replicas of %s is renewed", wanted, p)
		}
	}
	if r.Error == nil && (to != 0 || cancels) {
		wanted++
	}
	if r.Error == nil && from != 0 {
		wanted--
	}
	if len(p.Wanted()) != wanted {
		t.Fatalf("%s moves from %d to %d, and then wants %v", p, from, to, p.Replicas)
	}
	if on, ok := p.ReplicaOn(to); r.Error == nil && to != 0 && (!ok || on.ID <= last && !(kept.Removing && on.ID == kept.ID) || !on.Adding) {
		t.Fatalf("%s was to go to node %d: %v", p, to, p.Replicas)
	}
}

// Resize sets the replication factor of a topic.
func (m *clusterMachine) Resize(t *rapid.T) {
	if m.live.Level() < api.ReplicaChangesLevel {
		t.Skip("the level is too low")
	}
	topic, factor := m.partition(t).Topic, rapid.IntRange(1, MaxReplicas).Draw(t, "factor")
	r := m.apply(t, alter(&api.TopicRef{Name: topic.Name}, []*api.TopicConfig{config("replication.factor", fmt.Sprint(factor))}))
	if tooMany := factor > len(m.live.stayingNodes()); tooMany != (r.GetError().GetCode() == api.Code_INVALID_REPLICATION_FACTOR) {
		t.Fatalf("%d replicas on %d nodes: %v", factor, len(m.live.stayingNodes()), r.Error)
	}
	for _, p := range topic.Partitions {
		if r.Error == nil && len(p.Wanted()) != factor {
			t.Fatalf("%s is to have %d replicas: %v", p, factor, p.Replicas)
		}
	}
}

func (m *clusterMachine) Remove(t *rapid.T) { m.apply(t, removeNode(uint64(m.node(t, "node")))) }

func (m *clusterMachine) Elect(t *rapid.T) {
	p, node := m.partition(t), m.node(t, "node")
	r := m.apply(t, api.NewRequest(&api.ElectLeaderRequest{
		Topic: &api.TopicRef{Id: uint64(p.Topic.ID)}, Partition: int32(p.Number), Node: uint64(node)}))
	if r.Error == nil && node != 0 && p.Replicas[0].Node != node {
		t.Fatalf("node %d was elected: %v", node, p.Replicas)
	}
}

// Step lets raft take one step towards the wanted configuration: it adds a learner, or completes
// the change.
func (m *clusterMachine) Step(t *rapid.T) {
	id, g := m.group(t)
	voters, learners := m.wanted(id)
	i := slices.IndexFunc(voters, func(v uint64) bool {
		return !slices.Contains(g.voters, v) && !slices.Contains(g.learners, v)
	})
	switch {
	case i >= 0:
		m.commit(id, g.voters, append(slices.Clone(g.learners), voters[i]))
	case rapid.Bool().Draw(t, "leave learners behind"):
		m.commit(id, voters, slices.DeleteFunc(slices.Clone(g.learners), func(l uint64) bool {
			return slices.Contains(voters, l)
		}))
	default:
		m.commit(id, voters, learners)
	}
}

// Report delivers one of the reports in which a raft group tells the meta group its configuration.
func (m *clusterMachine) Report(t *rapid.T) {
	id, g := m.group(t)
	if len(g.reports) == 0 {
		t.Skip("no report")
	}
	i := len(g.reports) - 1
	if id != api.MetaGroup { // only partitions' reports can arrive out of order
		i = rapid.IntRange(0, i).Draw(t, "report")
	}
	m.apply(t, g.reports[i])
}

func (m *clusterMachine) Restart(t *rapid.T) { m.saved = restarted(t, m.saved) }

// Check verifies after each action that both copies of the metadata are equal, and that they list
// every replica in each raft group's configuration. A node would destroy an unlisted replica.
func (m *clusterMachine) Check(t *rapid.T) {
	if live, saved := m.live.Save(), m.saved.Save(); !bytes.Equal(live, saved) {
		t.Fatalf("after a restart the state is\n%x, not\n%x", saved, live)
	}
	for _, n := range m.groups[api.MetaGroup].voters {
		if m.live.Node(api.NodeID(n)) == nil {
			t.Fatalf("node %d has a vote, and is not there", n)
		}
	}
	for _, topic := range m.live.Topics() {
		for _, p := range topic.Partitions {
			m.checkPartition(t, p)
		}
	}
	voters, learners := m.live.MetaConfig()
	if len(voters) != wantedVoters(m.live.stayingNodes()) {
		t.Fatalf("meta wants voters %v learners %v", voters, learners)
	}
}

func (m *clusterMachine) checkPartition(t *rapid.T, p *Partition) {
	g := m.groups[p.Group]
	for _, id := range append(slices.Clone(g.voters), g.learners...) {
		node := p.NodeOf(api.ReplicaID(id))
		if m.renewed[fmt.Sprintf("%d/%d", p.Group, id)] {
			continue
		}
		if node == 0 || !slices.Contains(m.live.ReplicasOn(node), p) {
			t.Fatalf("replica %d of %s is in the configuration %v %v, and not in %v", id, p, g.voters, g.learners, p.Replicas)
		}
	}
	if kept := slices.DeleteFunc(slices.Clone(g.voters), func(id uint64) bool { return p.NodeOf(api.ReplicaID(id)) == 0 }); len(kept) <= len(g.voters)/2 {
		t.Fatalf("of the voters %v of %s only %v are not discarded", g.voters, p, kept)
	}
	seen := map[api.NodeID]bool{}
	for _, r := range p.Replicas {
		if seen[r.Node] || m.live.Node(r.Node) == nil {
			t.Fatalf("%s stands twice on a node, or on none: %v", p, p.Replicas)
		}
		seen[r.Node] = true
		if complete := slices.Contains(g.voters, uint64(r.ID)); !complete && !r.Adding && !r.Removing {
			t.Fatalf("replica %d of %s is complete, and no voter: %v", r.ID, p, g.voters)
		}
	}
	if m.live.PartitionOf(p.Group) != p || len(p.Wanted()) == 0 {
		t.Fatalf("%s cannot be found, or wants nobody: %v", p, p.Replicas)
	}
}

func (m *clusterMachine) wanted(id api.GroupID) (voters, learners []uint64) {
	v, l := m.live.MetaConfig()
	if id != api.MetaGroup {
		v, l = m.live.PartitionOf(id).Wanted(), nil
	}
	for _, id := range v {
		voters = append(voters, uint64(id))
	}
	for _, id := range l {
		learners = append(learners, uint64(id))
	}
	return voters, learners
}

func (m *clusterMachine) partition(t *rapid.T) *Partition {
	var all []*Partition
	for _, topic := range m.live.Topics() {
		all = append(all, topic.Partitions...)
	}
	if len(all) == 0 {
		t.Skip("no partition")
	}
	return all[rapid.IntRange(0, len(all)-1).Draw(t, "partition")]
}

func (m *clusterMachine) group(t *rapid.T) (api.GroupID, *raftGroup) {
	id := api.MetaGroup
	if len(m.live.Topics()) > 0 && rapid.IntRange(0, 3).Draw(t, "meta") > 0 {
		id = m.partition(t).Group
	}
	return id, m.groups[id]
}

// node returns a random node id, which may be 0 (no node).
func (m *clusterMachine) node(t *rapid.T, label string) api.NodeID {
	i := rapid.IntRange(0, len(m.live.Nodes())).Draw(t, label)
	if i == 0 {
		return 0
	}
	return m.live.Nodes()[i-1].ID
}

func TestMembershipAgainstRaft(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		t.Repeat(rapid.StateMachineActions(newClusterMachine(t)))
	})
}

// TestMovesAgainstRaft makes many moves of the replicas of one partition.
func TestMovesAgainstRaft(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newClusterMachine(t)
		const rounds = 10 // each t.Repeat runs about thirty actions
		raised := rapid.IntRange(0, rounds).Draw(t, "rounds at level 0")
		for round := range rounds {
			if round == raised {
				m.enter(t, m.live.EncodeRaise(Tag{}, 0, api.HighestLevel))
			}
			t.Repeat(map[string]func(*rapid.T){
				"resize":       m.Resize,
				"move":         m.Move,
				"step":         m.Step,
				"another step": m.Step,
				"report":       m.Report,
				"":             m.Check,
			})
		}
	})
}

// TestPlacementIsEven creates topics in an empty cluster, and checks that their replicas are spread
// evenly.
func TestPlacementIsEven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := cluster(t, rapid.IntRange(1, 9).Draw(t, "nodes"))
		for i := range rapid.IntRange(1, 4).Draw(t, "topics") {
			replicas := rapid.IntRange(1, min(MaxReplicas, len(s.Nodes()))).Draw(t, "replicas")
			do(t, s, createTopic(fmt.Sprint("t", i), rapid.Int32Range(1, 20).Draw(t, "partitions"), int32(replicas)))
		}
		replicas, leaders := map[api.NodeID]int{}, map[api.NodeID]int{}
		for _, n := range s.Nodes() {
			for _, p := range s.ReplicasOn(n.ID) {
				replicas[n.ID]++
				if p.Replicas[0].Node == n.ID {
					leaders[n.ID]++
				}
			}
		}
		least, most := len(s.byGroup), 0
		for _, n := range s.Nodes() {
			least, most = min(least, replicas[n.ID]), max(most, replicas[n.ID])
		}
		if most-least > 1 {
			t.Fatalf("replicas are uneven: %v, leaders %v", replicas, leaders)
		}
	})
}
