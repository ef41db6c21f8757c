package consumergroup

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// commit stores all offsets of a commit, or none.
func (s *State) commit(name string, c *Commit, out *Outcome) {
	if !s.checkCommit(name, c, out) {
		return
	}
	g := s.create(name)
	g.noteSequence(c)
	out.Topics = g.setOffsets(c.Offsets)
	if c.Member == 0 {
		g.emptied = s.clock.Elapsed()
	}
}

func (g *group) noteSequence(c *Commit) {
	if c.Member != 0 && c.Sequence != 0 {
		g.members[c.Member].sequence = c.Sequence
	}
}

// checkCommit reports whether to apply a commit. If not, it puts the answer into out. A copy of the
// last commit is not applied again, but answered with OK.
func (s *State) checkCommit(name string, c *Commit, out *Outcome) bool {
	g := s.groups[name]
	switch {
	case c.Member != 0 && (g == nil || g.members[c.Member] == nil):
		out.refuseUnknownMember(name, c.Member)
	case c.Member == 0 && g != nil && len(g.members) > 0:
		out.refuse(api.Code_GROUP_NOT_EMPTY, "group %q has members: only they commit; join it, or use another group", name)
	case g == nil && len(s.groups) >= MaxGroups:
		out.tooManyGroups()
	case c.Member != 0 && c.Sequence != 0 && c.Sequence <= g.members[c.Member].sequence:
		g.members[c.Member].answerCopy(name, c, out)
	default:
		return s.checkOffsets(name, c.Offsets, 0, out) && (c.Member == 0 || g.checkOwnership(name, c, out))
	}
	return false
}

// answerCopy answers a commit whose sequence number is not new. A retry of the member's last commit
// leaves out.Code at OK; an older commit gets STALE_COMMIT.
func (m *member) answerCopy(name string, c *Commit, out *Outcome) {
	if c.Sequence < m.sequence {
		out.refuse(api.Code_STALE_COMMIT, "member %d of group %q has made commit %d since commit %d; there is nothing to do", m.id, name, m.sequence, c.Sequence)
	}
}

// setOffsets sets offsets, and reports whether a partition got its first committed offset.
func (g *group) setOffsets(offsets []Offset) bool {
	before := len(g.offsets)
	for _, o := range offsets {
		g.setOffset(o)
	}
	return len(g.offsets) > before
}

// checkOffsets reports whether a group can store these offsets. If not, it puts the reason into
// out. The group need not exist yet. No offset may be below least.
func (s *State) checkOffsets(name string, offsets []Offset, least api.Offset, out *Outcome) bool {
	g := s.groups[name]
	bytes, more := 0, make(map[Partition]bool)
	for _, o := range offsets {
		if o.Offset < least || len(o.Metadata) > MaxMetadata {
			out.refuse(api.Code_INVALID_REQUEST, "offset %d with metadata of %d bytes: offsets begin at 0, and metadata ends at %d bytes",
				o.Offset, len(o.Metadata), MaxMetadata)
			return false
		}
		more[o.Partition] = true
		bytes += o.size()
	}
	all := len(more)
	if g != nil {
		all += len(g.offsets) + g.stagedOffsets
		//detvet:allow maporder they are counted
		for p := range more {
			if old, known := g.offsets[p]; known {
				all--
				bytes -= old.size()
			}
		}
	}
	if all > MaxOffsets {
		out.refuse(api.Code_GROUPS_FULL, "group %q would have %d offsets, and %d is as many as there may be; reset some", name, all, MaxOffsets)
		return false
	}
	return !s.exceedsMemory(bytes, out)
}

// checkOwnership reports whether a commit's member owns all partitions of the commit. If not, it
// puts an error into out.
func (g *group) checkOwnership(name string, c *Commit, out *Outcome) bool {
	for _, o := range c.Offsets {
		if !g.ownedSince(c, o.Partition) {
			out.refuse(api.Code_MEMBER_FENCED, "member %d of group %q does not own partition %d of topic %d since epoch %d; beat, and commit what it keeps",
				c.Member, name, o.Partition.Number, o.Partition.Topic, c.Epoch)
			return false
		}
	}
	return true
}

// ownedSince reports whether a commit's member has owned a partition without a break since the
// commit's epoch.
func (g *group) ownedSince(c *Commit, p Partition) bool {
	o, owned := g.owners[p]
	return owned && o.member == c.Member && o.since <= c.Epoch && c.Epoch <= g.members[c.Member].epoch
}

// reset sets or removes offsets of a group without members.
func (s *State) reset(c *decoded, out *Outcome) {
	g := s.emptyGroup(c.group, out)
	if g == nil {
		return
	}
	set := slices.DeleteFunc(slices.Clone(c.offsets), func(o Offset) bool { return o.Offset == Forget })
	if !s.checkOffsets(c.group, set, 0, out) {
		return
	}
	out.Topics = g.setOffsets(set)
	for _, o := range c.offsets {
		if o.Offset == Forget {
			g.forgetOffset(o.Partition)
		}
	}
	g.emptied = s.clock.Elapsed()
}

// remove deletes a group. A share group stays until its shares are deleted.
func (s *State) remove(name string, out *Outcome) {
	if s.IsShare(name) {
		s.deleteShares(name, s.Shares(name), removal, out)
	} else if s.emptyGroup(name, out) != nil {
		s.drop(name)
	}
}

// emptyGroup returns a group that has no members and no staged offsets. Otherwise it returns nil and
// puts the reason into out.
func (s *State) emptyGroup(name string, out *Outcome) *group {
	g := s.groups[name]
	switch {
	case g == nil:
		out.refused(unknownGroup(name))
	case len(g.members) > 0:
		out.refuse(api.Code_GROUP_NOT_EMPTY, "group %q has %d members; stop them first", name, len(g.members))
	case len(g.staged) > 0:
		out.refuseStaged(name)
	default:
		return g
	}
	return nil
}
