package effects

import (
	"cmp"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/sim/statediff"
)

func pick[T any](t *rapid.T, from ...T) T { return from[rapid.IntRange(0, len(from)-1).Draw(t, "")] }

func drawNodes(t *rapid.T, least, most int) []uint64 {
	return rapid.SliceOfNDistinct(rapid.Uint64Range(1, 6), least, most, rapid.ID).Draw(t, "nodes")
}

func drawJoin(t *rapid.T, s *meta.State) api.RequestBody {
	return &api.JoinRequest{Token: fmt.Append(nil, s.LastNode()+1), Address: "a:1", Level: uint64(s.Level()), Rack: pick(t, "a", "b", "c", "")}
}

func drawRequest(t *rapid.T, s *meta.State) api.RequestBody {
	ref, number, flag := &api.TopicRef{Name: pick(t, "t", api.GroupsTopic)}, pick[int32](t, 0, 1), pick(t, false, true)
	nodes, n := drawNodes(t, 1, 4), pick[int32](t, 3, 0, 1, 2, 4, 5)
	node, target := pick(t, nodes[0], nodes[0], 0), &api.Assignment{Nodes: nodes}
	configs := []*api.TopicConfig{{Name: pick(t, factorConfig, "min.insync.replicas", "retention.ms"), Value: fmt.Sprint(n)}}
	report, plan := &api.ReplicaChangedRequest{Voters: nodes}, &api.RecoveryPlan{Node: node}
	if p, e := s.Resolve(ref, number); e == nil {
		plan.Revision, plan.Term = p.Revision(), uint64(p.Recovery.Term)+1
		report = &api.ReplicaChangedRequest{Group: uint64(p.Group), Revision: p.Revision()}
		for _, id := range p.Wanted() {
			report.Voters = append(report.Voters, uint64(id))
		}
	}
	return pick[api.RequestBody](t,
		&api.MoveReplicaRequest{Topic: ref, Partition: number, From: node, To: pick(t, nodes[len(nodes)-1], 0)},
		&api.CreateTopicRequest{Name: ref.Name, Partitions: 2, ReplicationFactor: n, Spare: flag, Assignments: pick(t, nil, []*api.Assignment{target, target})},
		&api.ReassignRequest{Topic: ref, Partition: number, Target: pick(t, target, nil), KeepReplicationFactor: flag, Spare: pick(t, false, true)},
		&api.AlterTopicRequest{Topic: ref, Set: configs}, &api.AlterTopicRequest{Topic: ref, Unset: []string{configs[0].Name}}, report,
		&api.DrainNodeRequest{Node: node, Undo: flag}, &api.DemoteNodeRequest{Node: node, Undo: flag}, &api.RemoveNodeRequest{Node: node}, drawJoin(t, s),
		&api.ElectLeaderRequest{Topic: pick(t, ref, nil), Partition: number, Node: node, Spread: flag},
		&api.UpdateNodeRequest{NodeId: node, Token: fmt.Append(nil, node), Address: "a:1", Revision: uint64(n), Rack: pick(t, "d", "a", "")},
		&api.AddPartitionsRequest{Topic: ref, Partitions: n}, &api.DeleteTopicRequest{Topic: ref},
		&api.RecoverPartitionRequest{Topic: ref, Partition: number, Plan: plan},
	)
}

// Meta keeps the rules under any commands. Each change that it makes is a violation if it is refused.
func TestMetaKeepsTheRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, _ := meta.Found(pick(t, api.HighestLevel, api.HighestLevel, 0), "c", "a:1", []byte("1"), 0)
		rules, before, joins := NewMeta(), meta.New(), pick(t, 5, 4, 3, 1)
		for step := range 100 {
			body, silent := drawRequest(t, s), nodeIDs(drawNodes(t, 0, 2))
			if step < joins {
				body = drawJoin(t, s)
			}
			data, _ := meta.Encode(s.Level(), meta.Tag{}, 0, api.NewRequest(body), silent...)
			if step%8 == 7 {
				data = meta.EncodeGrowGroups(meta.Tag{}, 0, silent)
			}
			if err := cmp.Or(statediff.Restore(s, before), rules.Check(before, s, data, s.Apply(data).Response)); err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(catalogOf(before), catalogOf(s)) && NewMeta().Check(before, s, data, &api.Response{Error: &api.Error{}}) == nil {
				t.Fatalf("%v may have an effect although it is refused", body)
			}
		}
		if err := rules.Rehearse(s, prng.New(rapid.Uint64().Draw(t, "burst"))); err != nil {
			t.Fatal(err)
		}
	})
}
