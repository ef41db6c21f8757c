package effects

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
)

// The bounds of a rehearsal. Each command costs time for every partition of the cluster.
const rehearsedCommands, rehearsedGroups = 32, 24

// Rehearse gives a copy of the state a burst of an operator's commands, and judges them. No move ends
// meanwhile, so they meet each other half done. In a run, a move is over before the next command comes.
func (m *Meta) Rehearse(state *meta.State, random *prng.Stream) error {
	if len(state.Topics()) == 0 || state.LastGroup() > rehearsedGroups {
		return nil
	}
	rules, before, after := &Meta{origins: maps.Clone(m.origins)}, meta.New(), meta.New()
	if err := after.Restore(state.Save()); err != nil {
		return err
	}
	var accepted []string
	for _, body := range drawBurst(state, random) {
		q := api.NewRequest(body)
		data, refusal := meta.Encode(state.Level(), meta.Tag{}, 0, q)
		if refusal != nil {
			continue
		}
		err := before.Restore(after.Save())
		response := after.Apply(data).Response
		if response.GetError() == nil {
			accepted = append(accepted, q.Kind())
		}
		if err = cmp.Or(err, rules.Check(before, after, data, response)); err != nil {
			return fmt.Errorf("in a copy of the state that has then accepted %v, %w", accepted, err)
		}
	}
	return nil
}

// drawBurst draws commands that are all about one topic or one node, so that they affect each other.
func drawBurst(s *meta.State, random *prng.Stream) (burst []api.RequestBody) {
	anyNode := func() uint64 { return uint64(oneOf(random, s.Nodes()...).ID) }
	topic, node := oneOf(random, s.Topics()...), anyNode()
	ref := &api.TopicRef{Name: topic.Name}
	for len(burst) < rehearsedCommands {
		other, number := oneOf(random, anyNode(), 0), int32(oneOf(random, topic.Partitions...).Number)
		factor := []*api.TopicConfig{{Name: factorConfig, Value: fmt.Sprint(len(s.Nodes()) + oneOf(random, -2, -1, 0, 0, 1))}}
		target := &api.Assignment{Nodes: slices.Compact([]uint64{anyNode(), anyNode(), anyNode()})}
		switch random.Below(6) {
		case 0:
			burst = append(burst, &api.DrainNodeRequest{Node: node, Undo: random.Chance(1, 4)})
		case 1:
			burst = append(burst, &api.AlterTopicRequest{Topic: ref, Set: factor})
		case 2:
			for _, p := range topic.Partitions {
				burst = append(burst, &api.MoveReplicaRequest{Topic: ref, Partition: int32(p.Number), From: node, To: other})
			}
		default:
			burst = append(burst, oneOf[api.RequestBody](random,
				&api.MoveReplicaRequest{Topic: ref, Partition: number, From: other, To: anyNode()},
				&api.ReassignRequest{Topic: ref, Partition: number, Target: oneOf(random, target, nil), Spare: random.Chance(1, 2)},
				&api.ElectLeaderRequest{Topic: ref, Partition: number, Node: other},
				&api.AddPartitionsRequest{Topic: ref, Partitions: int32(len(topic.Partitions) + 1)},
				&api.RemoveNodeRequest{Node: node},
				&api.CreateTopicRequest{Name: fmt.Sprint("pair", len(burst)), Partitions: 1, ReplicationFactor: 2, Spare: true},
				&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: string(meta.SpareReplica), Value: oneOf(random, "true", "false")}}},
			))
		}
	}
	return append(burst, drawSettings(ref, random)...)
}

func oneOf[T any](random *prng.Stream, items ...T) T { return items[random.Below(int64(len(items)))] }

// rehearseExpiry lets the retention pass in a copy of the state, if the entry has renewed the retention of a group
// without members. That takes 10,000 commands, so it is done once for each kind of entry.
func (s *shardStep) rehearseExpiry(now api.Milliseconds) {
	name := s.renewed
	if len(s.was.Members) > 0 {
		name = s.group
	}
	if s.rehearsed[s.kind] || len(s.is.Members) > 0 {
		return
	}
	if g, _ := s.after.Describe(name); len(g.Members) > 0 || len(g.Offsets) == 0 || len(s.before.Offsets(name)) == 0 {
		return
	}
	s.rehearsed[s.kind] = true
	later := consumergroup.New(0, 0)
	if later.Restore(s.after.Save()) != nil {
		return // the oracle reports that
	}
	for end := now + min(s.retention, 2*OffsetRetention) - 1; now < end; {
		now += cmp.Or((end-now)%logclock.MaxStep, logclock.MaxStep) // the last step is whole, so the shard looks
		later.Apply(consumergroup.EncodeDelete(command.Tag{}, now, "nobody"))
	}
	if len(later.Offsets(name)) == 0 {
		s.fail("group %q is in use, but would lose its offsets in less than %d ms", name, s.retention)
	}
	later.Apply(consumergroup.EncodeDelete(command.Tag{}, now+logclock.MaxStep, "nobody"))
	if len(later.Offsets(name)) > 0 && len(s.staged) == 0 && s.retention <= 2*OffsetRetention {
		s.fail("group %q would keep its offsets for more than %d ms", name, s.retention)
	}
}
