package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// updateTopics applies a catalogue: the list of a group's topics, which the leader proposes after
// each change of members, subscriptions or topics. It begins a new generation if one is needed, so
// rebalances start here. Deleted topics are removed even if the catalogue is refused for exceeding
// MaxBytes, because removing them frees memory.
func (s *State) updateTopics(c *decoded, out *Outcome) {
	g := s.groups[c.group]
	if !validTopics(c.catalogue.Topics) || len(c.catalogue.Topics) > s.bounds().topics {
		out.refuse(api.Code_INVALID_REQUEST, "%d topics are no catalogue", len(c.catalogue.Topics))
		return
	}
	if g == nil || c.catalogue.Version < g.catalogue {
		return
	}
	if g.kind == classicGroup {
		c.catalogue.Topics = nil // any that it has were proposed for members that have left
	}
	lost := g.removeTopics(c.catalogue.Gone)
	s.updateSize(c.group, true)
	partitions := 0
	for _, t := range c.catalogue.Topics {
		partitions += int(t.Partitions)
	}
	changed := false
	if !s.exceedsMemory(2*partitionBytes*(partitions-len(g.owners)-len(g.shares.used)), out) {
		changed = !slices.Equal(c.catalogue.Topics, g.topics)
		g.catalogue, g.topics = c.catalogue.Version, c.catalogue.Topics
		if g.began == 0 {
			g.began = c.catalogue.Began
		}
	}
	if g.due || lost || changed {
		g.beginGeneration()
	}
}

// validTopics reports whether topics are sorted by id, have valid names and partition counts, and
// stay within MaxTopics and MaxPartitions.
func validTopics(topics []Topic) bool {
	all, last := int64(0), api.TopicID(0)
	for _, t := range topics {
		all += int64(t.Partitions)
		if t.ID <= last || t.Partitions < 1 || t.Added < 0 || t.Added > t.Partitions || !validName(t.Name) {
			return false
		}
		last = t.ID
	}
	return len(topics) <= MaxTopics && all <= MaxPartitions
}

// removeTopics removes deleted topics with their owners and offsets. It reports whether any of
// their partitions had an owner or a share.
func (g *group) removeTopics(list []api.TopicID) bool {
	gone := make(map[api.TopicID]bool)
	for _, id := range list {
		gone[id] = true
	}
	g.topics = slices.DeleteFunc(slices.Clone(g.topics), func(t Topic) bool { return gone[t.ID] })
	losers := make(map[MemberID]bool)
	for _, p := range slices.SortedFunc(maps.Keys(g.owners), comparePartitions) {
		if gone[p.Topic] {
			losers[g.owners[p].member] = true
			g.removeOwner(p)
		}
	}
	for _, m := range g.sortedMembers() {
		if losers[m.id] {
			g.epochs.giveNewEpoch(m)
		}
	}
	//detvet:allow maporder each is looked at by itself
	for p := range g.offsets {
		if gone[p.Topic] {
			g.forgetOffset(p)
		}
	}
	return g.shares.removeTopics(gone) || len(losers) > 0
}
