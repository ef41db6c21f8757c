package effects

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// checkSharers judges the assignment of a share group. A member hears of a change by its epoch. Unless an
// assignment is due, no subscriber is idle, and a partition lacks one exactly while it waits for its share.
func (s *shardStep) checkSharers() {
	for _, m := range s.is.Members {
		if old := s.find(withID(m.ID)); old != nil && m.Epoch <= old.Epoch && !slices.Equal(m.Keeps, old.Keeps) {
			s.fail("member %d goes from %+v in epoch %d to %+v in epoch %d", m.ID, old.Keeps, old.Epoch, m.Keeps, m.Epoch)
		}
	}
	if s.after.Due(s.group) {
		return
	}
	for _, t := range s.after.Known(s.group).Topics {
		subscribers := slices.DeleteFunc(slices.Clone(s.is.Members), func(m memberInfo) bool { return !slices.Contains(m.Topics, t.Name) })
		for number := range api.Partition(t.Partitions) {
			p := consumergroup.Partition{Topic: t.ID, Number: number}
			switch reader, waits := first(subscribers, func(m memberInfo) bool { return slices.Contains(m.Keeps, p) }), s.awaitsShare(p); {
			case waits && reader != nil:
				s.fail("member %d has %s/%d before its share has begun", reader.ID, t.Name, number)
			case !waits && reader == nil && len(subscribers) > 0:
				s.fail("no subscriber has %s/%d, and no assignment is due", t.Name, number)
			}
		}
		if idle := first(subscribers, func(m memberInfo) bool { return len(m.Keeps) == 0 }); idle != nil && t.Partitions > 0 {
			s.fail("member %d subscribes to %s, and has no partition", idle.ID, t.Name)
		}
	}
	s.checkSharersEven()
}

// checkSharersEven judges the balance of a group whose members all have the same topics.
func (s *shardStep) checkSharersEven() {
	var loads []int
	readers := make(map[consumergroup.Partition]int)
	for _, m := range s.is.Members {
		if !slices.Equal(m.Topics, s.is.Members[0].Topics) {
			return
		}
		loads = append(loads, len(m.Keeps))
		for _, p := range m.Keeps {
			readers[p]++
		}
	}
	if counts := slices.Sorted(maps.Values(readers)); len(counts) > 0 && (slices.Max(loads) > slices.Min(loads)+1 || counts[0] != slices.Max(counts)) {
		s.fail("the assignment is uneven: the members have %v partitions, and the partitions have %v members", loads, counts)
	}
}

// awaitsShare reports whether the coordinator is beginning a partition's share, or will after its present change.
func (s *shardStep) awaitsShare(p consumergroup.Partition) bool {
	change := s.after.ShareChange(s.group)
	return change != nil && (!slices.Contains(s.after.Shares(s.group), p) ||
		slices.ContainsFunc(change.Starts, func(o consumergroup.Offset) bool { return o.Partition == p }))
}
