package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file has what a share group (KIP-932) adds to the membership of heartbeat.go. It needs
// api.ShareLevel.

// shareState is the part of a group that only a share group uses.
type shareState struct {
	// used has the partitions that may have a share of the group, because they were assigned or reset.
	used map[Partition]bool
	// change is nil unless one is under way.
	change *ShareChange
}

// ShareChange is a reset or a deletion of shares. It is decided in the shard's log, and each leader of
// the shard sends it to the partitions until all have it.
type ShareChange struct {
	// Epoch rises with each change, so that a partition recognizes a late copy.
	Epoch Epoch
	// Starts has the new start offsets, ascending by partition. Forget deletes a share.
	Starts  []Offset
	purpose purpose
}

// purpose says why shares change. The numbers are stored, so they never change.
type purpose byte

const (
	// alteration is an operator's. The group has no members meanwhile.
	alteration purpose = iota
	// removal is an alteration after which the group is deleted.
	removal
	// extension begins the partitions that a topic has gained. Members go on in the others.
	extension
)

// KeepsShares reports whether the change is only for partitions without a share. A recovery may leave shares
// that their group does not list.
func (c *ShareChange) KeepsShares() bool { return c.purpose == extension }

func (g *group) isShare() bool { return g != nil && g.kind == shareGroup }

// IsShare reports whether there is a share group of a name.
func (s *State) IsShare(name string) bool { return s.groups[name].isShare() }

// Shares lists the partitions that may have a share of a group, ascending.
func (s *State) Shares(name string) []Partition {
	if g := s.groups[name]; g != nil {
		return g.shares.partitions()
	}
	return nil
}

// MayBeginShare reports whether a group uses a partition, and has no change under way for it.
func (s *State) MayBeginShare(name string, p Partition) bool {
	g, change := s.groups[name], s.ShareChange(name)
	return g != nil && g.shares.used[p] && (change == nil || !change.concerns(p))
}

func (c *ShareChange) concerns(p Partition) bool {
	_, found := slices.BinarySearchFunc(c.Starts, p, func(o Offset, p Partition) int { return comparePartitions(o.Partition, p) })
	return found
}

func (h *shareState) partitions() []Partition {
	return slices.SortedFunc(maps.Keys(h.used), comparePartitions)
}

// SharesIn is Shares for the topics of some partitions. It also returns those topics that have none.
func (s *State) SharesIn(name string, of []*api.GroupPartition) (shares []Partition, unused []uint64) {
	named := make(map[uint64]bool)
	for _, p := range of {
		named[p.GetTopicId()] = true
	}
	shares = slices.DeleteFunc(s.Shares(name), func(p Partition) bool { return !named[uint64(p.Topic)] })
	for _, p := range shares {
		delete(named, uint64(p.Topic))
	}
	return shares, slices.Sorted(maps.Keys(named))
}

// ShareChange returns the change that a group has under way, or nil. The caller must not modify it.
func (s *State) ShareChange(name string) *ShareChange {
	if g := s.groups[name]; g != nil {
		return g.shares.change
	}
	return nil
}

// checkKind refuses the commands of consumer groups in a share group, with Kafka's errors.
func (s *State) checkKind(name string, command byte) *api.Error {
	if !s.IsShare(name) {
		return nil
	}
	switch command {
	case kindShareBeat, kindCappedJoin, kindResetShares, kindDeleteShares, kindSharesChanged, kindDelete, kindExpire, kindTopics, kindCatalogue:
		return nil
	case kindRemoveMembers:
		return nil // it refuses each member
	case kindJoin, kindClassicJoin:
		return takenByShareGroup(api.Code_INCONSISTENT_PROTOCOL, name)
	case kindSync, kindLeave, kindClassicSync:
		return takenByShareGroup(api.Code_UNKNOWN_MEMBER, name)
	}
	return takenByShareGroup(api.Code_UNKNOWN_GROUP, name)
}

func takenByShareGroup(code api.Code, name string) *api.Error {
	return api.Errorf(code, "group %q is a share group, not a consumer group; delete it, or use another name", name)
}

// checkShare returns an error if a group is of another kind, or if a member or an operator must wait for a
// change. g may be nil.
func (g *group) checkShare(name string, member bool) *api.Error {
	switch {
	case g == nil:
	case !g.isShare():
		return api.Errorf(api.Code_UNKNOWN_GROUP, "group %q is a consumer group, not a share group; delete it, or use another name", name)
	case g.shares.change != nil && (!member || g.shares.change.purpose != extension):
		return api.Errorf(api.Code_COORDINATOR_UNAVAILABLE, "a change of the shares of group %q has yet to reach all its partitions; retry after a pause", name)
	}
	return nil
}

// CheckShareSize returns an error if a join would add a member to a share group that has so many or more.
func (s *State) CheckShareSize(name string, who *api.KafkaMember, most int) *api.Error {
	g := s.groups[name]
	if !g.isShare() || len(g.members) < most || g.tokens[who.GetId()] != nil {
		return nil
	}
	return api.Errorf(api.Code_GROUPS_FULL,
		"share group %q has reached its maximum of %d members; stop a member, or raise the cluster's setting group.share.max.size", name, most)
}

// resetShares begins a reset. As in Kafka, it creates the group.
func (s *State) resetShares(name string, starts []Offset, out *Outcome) {
	g := s.groups[name]
	switch {
	case out.refused(g.checkShare(name, false)), g != nil && s.emptyGroup(name, out) == nil:
	case g == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case slices.ContainsFunc(starts, isInvalidStart):
		out.refuse(api.Code_INVALID_REQUEST, "a share starts at an offset from %d on, and has no metadata", Forget)
	case !s.exceedsMemory((partitionBytes+offsetBytes)*len(starts), out):
		g = s.create(name)
		g.become(shareGroup)
		distinct := make(map[Partition]Offset)
		for _, o := range starts {
			distinct[o.Partition], g.shares.used[o.Partition] = o, true
		}
		g.beginChange(sortedOffsets(distinct), alteration)
		out.Topics = true
	}
}

func isInvalidStart(o Offset) bool { return o.Offset < Forget || o.Metadata != "" }

// deleteShares begins to delete some shares.
func (s *State) deleteShares(name string, shares []Partition, why purpose, out *Outcome) {
	g := s.groups[name]
	if out.refused(g.checkShare(name, false)) || s.emptyGroup(name, out) == nil {
		return
	}
	var starts []Offset
	for _, p := range shares {
		starts = append(starts, Offset{Partition: p, Offset: Forget})
		delete(g.shares.used, p)
	}
	g.beginChange(starts, why)
}

// extend begins the new partitions of used topics at offset 0, as Kafka does. Otherwise a group that starts
// at "latest" would skip their first records. It returns the partitions that no member may have yet.
func (g *group) extend() (withheld map[Partition]bool) {
	known, withheld := make(map[api.TopicID]bool), make(map[Partition]bool)
	//detvet:allow maporder it fills a set
	for p := range g.shares.used {
		known[p.Topic] = true
	}
	var starts []Offset
	for _, t := range g.topics {
		for n := range api.Partition(t.Partitions) {
			if p := (Partition{t.ID, n}); known[t.ID] && !g.shares.used[p] {
				starts, withheld[p] = append(starts, Offset{Partition: p}), true
			}
		}
	}
	if change := g.shares.change; change != nil {
		for _, o := range change.Starts {
			withheld[o.Partition] = true
		}
	} else if len(starts) > 0 {
		maps.Copy(g.shares.used, withheld)
		g.beginChange(starts, extension)
	}
	return withheld
}

func (g *group) beginChange(starts []Offset, why purpose) {
	g.epochs.last++
	g.shares.change = &ShareChange{g.epochs.last, starts, why}
}

// endChange notes that all partitions have a change.
func (s *State) endChange(name string, epoch Epoch, out *Outcome) {
	switch g, change := s.groups[name], s.ShareChange(name); {
	case change == nil || change.Epoch != epoch:
	case change.purpose == removal:
		s.drop(name)
	default:
		g.shares.change, g.emptied, g.due = nil, s.clock.Elapsed(), len(g.members) > 0
		out.Topics, out.Due = g.due, g.due
	}
}

// removeTopics forgets the shares that were deleted with their topics, and reports whether there were any.
func (h *shareState) removeTopics(gone map[api.TopicID]bool) bool {
	before := len(h.used)
	//detvet:allow maporder each is looked at by itself
	maps.DeleteFunc(h.used, func(p Partition, _ bool) bool { return gone[p.Topic] })
	return len(h.used) < before
}

// isEmpty reports whether the group may expire. As in Kafka, shares never do.
func (h *shareState) isEmpty() bool { return len(h.used) == 0 && h.change == nil }

func (h *shareState) size() int {
	n := partitionBytes * len(h.used)
	if h.change != nil {
		n += offsetBytes * len(h.change.Starts)
	}
	return n
}
