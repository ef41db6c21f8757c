// Package effects says what a committed command may do to its state machine: what it asks for, and nothing
// else. The oracle applies logs with the product's own code, so a wrong Apply agrees with every replica.
// These rules are the second opinion.
//
// They read states only by their queries. They do not judge whether a refusal is justified.
package effects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// Meta judges the entries of the meta group.
type Meta struct {
	// origins has the nodes to which each reassignment that is under way goes back if it is cancelled.
	origins map[api.GroupID][]api.NodeID
	// epochs has the latest epoch that each producer id was given.
	epochs map[int64]int32
}

// NewMeta returns the judge of a log that begins without reassignments.
func NewMeta() *Meta {
	return &Meta{origins: make(map[api.GroupID][]api.NodeID), epochs: make(map[int64]int32)}
}

// metaStep is one entry. want begins as the catalog before it. The methods put the command's effect into
// it, and copy from got whatever meta may choose.
type metaStep struct {
	*Meta
	verdict
	before, after *meta.State
	silent        []api.NodeID
	want, got     *catalog
	// drained is the request if it is an accepted drain, or nil.
	drained *api.DrainNodeRequest
}

// verdict keeps the first broken rule.
type verdict struct{ err error }

func (v *verdict) fail(format string, args ...any) {
	if v.err == nil {
		v.err = fmt.Errorf(format, args...)
	}
}

func (v *verdict) expect(what string, d statediff.Differences) {
	if d != nil {
		v.fail("in %s, %s", what, d.Describe("in the state", "by the commands"))
	}
}

// Check judges an entry by the states around it, and by its response.
func (m *Meta) Check(before, after *meta.State, data []byte, response *api.Response) error {
	q, silent := before.RequestOf(data)
	s := &metaStep{Meta: m, before: before, after: after, silent: silent, want: catalogOf(before), got: catalogOf(after)}
	var settings *api.AlterSettingsRequest
	switch {
	case response == nil || response.Error != nil || before.Answer(q) != nil:
	case q == nil:
		s.grow()
		s.want.level = max(s.want.level, s.got.level)
	default:
		settings = s.resizing(q)
		s.drained = q.GetDrainNode()
		s.changeNodes(q)
		s.changeTopics(q)
		s.changeReplicas(q)
		s.forgetRemovedSuccessors()
		s.changeClients(q)
		s.followSize()
		s.checkProducer(response.GetInitProducer())
		s.want.setRates(q.GetAlterQuotas().GetQuotas())
	}
	s.checkDrained()
	s.expect("the metadata", statediff.Compare(s.got, s.want))
	s.checkMetaVoters()
	s.checkAccessVersion()
	s.checkSettings(settings)
	for _, id := range slices.Sorted(maps.Keys(m.origins)) {
		if p := after.PartitionOf(id); p == nil || !p.Changing() {
			delete(m.origins, id)
		}
	}
	if s.err != nil && q != nil {
		return fmt.Errorf("after the request %s, %w", q.Kind(), s.err)
	}
	return s.err
}

func (s *metaStep) changeNodes(q *api.Request) {
	switch body := q.Body.(type) {
	case *api.Request_Join:
		if n := s.before.NodeByToken(body.Join.Token); n != nil {
			s.want.nodes[n.ID].address = body.Join.Address
		} else {
			s.want.nodes[s.before.LastNode()+1] = &node{address: body.Join.Address, rack: body.Join.Rack}
		}
	case *api.Request_UpdateNode:
		s.updateNode(body.UpdateNode)
	case *api.Request_RemoveNode:
		if n := s.node(body.RemoveNode.Node); n != nil {
			n.removing = true
			s.retire(api.NodeID(body.RemoveNode.Node))
		}
	case *api.Request_DemoteNode:
		if n := s.node(body.DemoteNode.Node); n != nil {
			n.demoted = !body.DemoteNode.Undo
		}
	case *api.Request_DrainNode:
		s.drainNode(body.DrainNode)
	}
}

func (s *metaStep) drainNode(r *api.DrainNodeRequest) {
	n := s.node(r.Node)
	if n == nil {
		return
	}
	n.draining = !r.Undo
	if r.Undo {
		n.replacedBy = 0
		return
	}
	if r.ReplacedBy != 0 {
		s.replaceNode(api.NodeID(r.Node), api.NodeID(r.ReplacedBy))
	}
	s.retire(api.NodeID(r.Node))
}

// replaceNode gives a node a successor, which also inherits the node's predecessors.
func (s *metaStep) replaceNode(old, by api.NodeID) {
	successor := s.node(uint64(by))
	if successor == nil {
		return
	}
	if old == by || successor.address != s.want.nodes[old].address {
		s.fail("node %d is to replace node %d, whose address it has not taken", by, old)
	}
	successor.keepPlace()
	for _, id := range slices.Sorted(maps.Keys(s.want.nodes)) {
		if n := s.want.nodes[id]; id == old || n.replacedBy == old {
			n.replacedBy = by
		}
	}
}

// keepPlace ends a node's replacement, if there is one.
func (n *node) keepPlace() {
	if n.replacedBy != 0 {
		n.replacedBy = 0
		n.draining = false
	}
}

// forgetRemovedSuccessors ends the replacements by nodes that have left.
func (s *metaStep) forgetRemovedSuccessors() {
	for _, n := range s.before.Nodes() {
		if want := s.want.nodes[n.ID]; want != nil && s.want.nodes[want.replacedBy] == nil {
			want.replacedBy = 0
		}
	}
}

func (s *metaStep) node(id uint64) *node {
	n := s.want.nodes[api.NodeID(id)]
	if n == nil {
		s.fail("the unknown node %d is accepted", id)
	}
	return n
}

// updateNode ignores an update that a later one has overtaken. Nodes of the first release send no revision.
func (s *metaStep) updateNode(r *api.UpdateNodeRequest) {
	n := s.node(r.NodeId)
	if n == nil {
		return
	}
	known := s.before.Node(api.NodeID(r.NodeId)).Revision
	if r.Revision > known && r.Address != n.address {
		n.keepPlace()
	}
	if r.Revision > known || r.Revision == 0 {
		n.address = r.Address
	}
	if r.Revision >= known {
		n.rack = r.Rack
	}
}

// retire takes its leaderships from a node that is drained or removed.
func (s *metaStep) retire(id api.NodeID) {
	if s.want.metaLeader == id {
		s.want.metaLeader = 0
	}
	for _, p := range s.before.ReplicasOn(id) {
		if s.want.nodes[id].removing {
			s.fail("node %d is removed although it has a replica of %s", id, p)
		}
		want := s.want.partitions[p.String()]
		for _, r := range p.Replicas {
			if want.preferred == id && !want.elected && !r.Adding && !r.Removing && s.want.takesReplicas(r.Node) {
				want.preferred = r.Node
			}
		}
	}
}

func (s *metaStep) changeTopics(q *api.Request) {
	if r := q.GetCreateTopic(); r != nil {
		s.create(r)
	}
	ref := cmp.Or(q.GetDeleteTopic().GetTopic(), q.GetAlterTopic().GetTopic(), q.GetAddPartitions().GetTopic())
	if ref == nil {
		return
	}
	switch t := s.topic(ref); {
	case t == nil:
	case q.GetAlterTopic() != nil:
		s.alter(t, q.GetAlterTopic())
	case q.GetAddPartitions() != nil:
		r := q.GetAddPartitions()
		factor := min(s.factorOf(t), len(s.want.takers()))
		s.addPartitions(t.Name, int(r.Partitions), shape{factor, factor == 3 && t.Partitions[0].WantsSpare()}, r.Assignments)
	default:
		delete(s.want.topics, t.Name)
		for _, p := range t.Partitions {
			delete(s.want.partitions, p.String())
		}
	}
}

func (s *metaStep) topic(ref *api.TopicRef) *meta.Topic {
	for _, t := range s.before.Topics() {
		if cmp.Or(ref.Name, t.Name) == t.Name && cmp.Or(api.TopicID(ref.Id), t.ID) == t.ID {
			return t
		}
	}
	s.fail("the unknown topic %q with id %d is accepted", ref.Name, ref.Id)
	return nil
}

func (s *metaStep) create(r *api.CreateTopicRequest) {
	if s.want.topics[r.Name] != nil {
		s.fail("topic %s is created although it exists", r.Name)
	}
	t := newTopic(s.before.LastTopic()+1, r.Configs)
	if r.SegmentBytes != 0 {
		t.configs["segment.bytes"] = fmt.Sprint(r.SegmentBytes)
	}
	factor := cmp.Or(int(r.ReplicationFactor), t.number(factorConfig))
	if len(r.Assignments) > 0 {
		factor = len(r.Assignments[0].Nodes)
	}
	if s.want.topics[r.Name] = t; factor > 0 {
		s.pinFactor(r.Name, factor)
	}
	unchosen := factor == 0 && (settingsOf(s.before, 0)[factorSetting] == "" || r.Name == api.GroupsTopic)
	factor = cmp.Or(factor, s.defaultFactorOf(r.Name))
	allowed, _ := s.before.Setting(meta.SpareReplica)
	wantsSpare := r.Spare && factor == 2 && allowed == 1 && t.number(factorConfig) == 0
	spare := wantsSpare && len(s.want.takers()) >= 3
	if spare {
		factor = 3
	}
	if unchosen || wantsSpare {
		s.expectGrowth(t, factor)
	}
	s.addPartitions(r.Name, int(r.Partitions), shape{factor, spare}, r.Assignments)
}

// pinFactor notes an operator's number of replicas for the consumer groups, which then grow no more.
func (s *metaStep) pinFactor(name string, factor int) {
	if name == api.GroupsTopic && s.before.Level() >= api.ReplicaChangesLevel {
		s.want.topics[name].configs[factorConfig] = fmt.Sprint(factor)
	}
}

// factorOf returns the number of replicas of a topic's further partitions.
func (s *metaStep) factorOf(t *meta.Topic) int {
	usual, counts := len(t.Partitions[0].Wanted()), make(map[int]int)
	for _, p := range t.Partitions {
		n := len(p.Wanted())
		if counts[n]++; s.before.Level() >= api.ReplicaChangesLevel && cmp.Or(counts[n]-counts[usual], n-usual) > 0 {
			usual = n
		}
	}
	return cmp.Or(s.want.topics[t.Name].number(factorConfig), t.Regrow, usual)
}

func (s *metaStep) alter(t *meta.Topic, r *api.AlterTopicRequest) {
	want, asked := s.want.topics[t.Name], newTopic(t.ID, r.Set)
	for _, name := range r.Unset {
		delete(want.configs, name)
	}
	maps.Copy(want.configs, asked.configs)
	if now := s.after.TopicByID(t.ID); now != nil && now.ConfigVersion <= t.ConfigVersion {
		s.fail("the configs of %s keep their version, so no partition learns of them", t.Name)
	}
	if factor := asked.number(factorConfig); factor > 0 {
		want.regrow = 0
		for _, p := range t.Partitions {
			s.resize(p, factor)
			s.expectSpare(t.Name, int(p.Number), false)
		}
	}
}
