package effects

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
)

// checkAssignor judges a new assignment by what its assignor promises.
func (s *shardStep) checkAssignor() {
	if !s.updatesTopics() || s.is.Generation == s.was.Generation || len(s.is.Members) == 0 {
		return
	}
	targets := s.after.Targets(s.group)
	same := !slices.ContainsFunc(s.is.Members, func(m memberInfo) bool { return !slices.Equal(m.Topics, s.is.Members[0].Topics) })
	for _, t := range s.after.Known(s.group).Topics {
		subscribers := slices.DeleteFunc(slices.Clone(s.is.Members), func(m memberInfo) bool { return !slices.Contains(m.Topics, t.Name) })
		for _, a := range subscribers {
			for _, b := range subscribers {
				if !isFair(s.is.Assignor, t.ID, targets[a.ID], targets[b.ID], same) {
					s.fail("assignor %d gives member %d %+v, and member %d only %+v", s.is.Assignor, a.ID, targets[a.ID], b.ID, targets[b.ID])
				}
			}
		}
	}
	if s.is.Assignor != consumergroup.Sticky || !same || slices.ContainsFunc(s.is.Members, isGuest) {
		return
	}
	for _, old := range s.was.Members {
		had := slices.Concat(old.Keeps, old.Gives)
		lost, gained := without(had, targets[old.ID]...), without(targets[old.ID], had...)
		inherits := func(m memberInfo) bool { return len(without(lost, targets[m.ID]...)) < len(lost) }
		if len(gained) > 0 && slices.ContainsFunc(s.is.Members, inherits) {
			s.fail("the sticky assignor takes %+v from member %d, only to give it %+v", lost, old.ID, gained)
		}
	}
}

// isFair reports whether one subscriber of a topic may have the partitions a, while another has b. same says
// whether all members have the same topics.
func isFair(rule consumergroup.Assignor, topic api.TopicID, a, b []consumergroup.Partition, same bool) bool {
	in := func(all []consumergroup.Partition) []consumergroup.Partition {
		return slices.DeleteFunc(slices.Clone(all), func(p consumergroup.Partition) bool { return p.Topic != topic })
	}
	switch own := in(a); {
	case len(own) == 0:
		return true
	case rule == consumergroup.Range:
		return len(own) <= len(in(b))+1 && int(own[len(own)-1].Number-own[0].Number) == len(own)-1
	case rule == consumergroup.RoundRobin:
		return len(own) <= len(in(b))+1 && (!same || len(a) <= len(b)+1)
	}
	return len(a) <= len(b)+1
}
