package effects

import (
	"cmp"
	"fmt"
	"maps"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/logclock"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
)

// rehearsedGroups bounds a rehearsal, because each command costs time for every partition of the cluster.
const rehearsedGroups = 24

// Rehearse gives a copy of the state a burst with all of meta's commands, and judges them. Hardly a move ends
// meanwhile, so they meet each other half done. In a run, a move is over before the next command comes.
func (m *Meta) Rehearse(state *meta.State, random *prng.Stream) error {
	_, err := m.rehearse(state, random)
	return err
}

// rehearse also returns the entries that the copy has accepted.
func (m *Meta) rehearse(state *meta.State, random *prng.Stream) (accepted [][]byte, _ error) {
	if len(state.Topics()) == 0 || state.LastGroup() > rehearsedGroups {
		return nil, nil
	}
	rules := &Meta{origins: maps.Clone(m.origins), epochs: maps.Clone(m.epochs)}
	before, after := meta.New(), meta.New()
	if err := after.Restore(state.Save()); err != nil {
		return nil, err
	}
	var names []string
	for name, data := range newBurst(after, random).entries {
		err := before.Restore(after.Save())
		response := after.Apply(data).Response
		if response.GetError() == nil {
			accepted = append(accepted, data)
			names = append(names, name)
		}
		err = cmp.Or(err, rules.Check(before, after, data, response))
		if err != nil {
			return nil, fmt.Errorf("in a copy of the state that has then accepted %v, %w", names, err)
		}
	}
	return accepted, nil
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
	offsets := s.after.Offsets(name)
	marksRestore := len(offsets) == 1 && name == api.RestoreGroup(offsets[0].Partition.Topic) && s.after.Level() >= api.ProductionLevel
	switch stays := len(later.Offsets(name)) > 0; {
	case marksRestore && !stays:
		s.fail("group %q would expire, although it marks an unfinished restore", name)
	case !marksRestore && stays && len(s.staged) == 0 && s.retention <= 2*OffsetRetention:
		s.fail("group %q would keep its offsets for more than %d ms", name, s.retention)
	}
}
