package consumergroup

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
)

// These kinds need api.ShareLevel.
const (
	kindShareBeat = iota + 50
	kindResetShares
	kindDeleteShares
	kindSharesChanged
)

// kindCappedJoin needs api.ProductionLevel.
const kindCappedJoin = 54

// EncodeCappedJoin makes the command for a join that must not give a share group more than so many members.
// The command carries the limit, because other joins may be applied between the leader's check and this one.
func EncodeCappedJoin(tag command.Tag, now api.Milliseconds, q *api.ConsumerBeatRequest, most int) []byte {
	return codec.AppendUvarint(encodeBeat(kindCappedJoin, tag, now, q), uint64(most))
}

// EncodeResetShares makes the command that begins a ShareChange with new start offsets.
func EncodeResetShares(tag command.Tag, now api.Milliseconds, group string, starts []Offset) []byte {
	return appendOffsets(head(kindResetShares, tag, now, group), starts)
}

// EncodeDeleteShares makes the command that begins a ShareChange, which deletes the shares of some topics.
func EncodeDeleteShares(tag command.Tag, now api.Milliseconds, q *api.DeleteOffsetsRequest) []byte {
	return appendList(head(kindDeleteShares, tag, now, q.GetGroup()), q.GetPartitions(), appendNamedPartition)
}

// EncodeSharesChanged makes the command that ends a ShareChange.
func EncodeSharesChanged(tag command.Tag, now api.Milliseconds, group string, epoch Epoch) []byte {
	return codec.AppendUvarint(head(kindSharesChanged, tag, now, group), uint64(epoch))
}

// decodeShare reads the fields of a command of this file, and returns the function that applies it.
func decodeShare(r *codec.Reader, kind byte, group string) func(*State, *Outcome) {
	switch kind {
	case kindShareBeat:
		q := readConsumerBeat(r)
		q.Share = true
		return func(s *State, out *Outcome) { s.consumerBeat(group, q, out) }
	case kindCappedJoin:
		q := readConsumerBeat(r)
		q.Share = true
		most := int(min(r.Uvarint(), MaxMembers))
		return func(s *State, out *Outcome) {
			if !out.refused(s.CheckShareSize(group, q.GetMember(), most)) {
				s.consumerBeat(group, q, out)
			}
		}
	case kindResetShares:
		starts := readOffsets(r)
		return func(s *State, out *Outcome) { s.resetShares(group, starts, out) }
	case kindDeleteShares:
		topics := readList(r, readNamedPartition)
		return func(s *State, out *Outcome) {
			shares, unused := s.SharesIn(group, topics)
			s.deleteShares(group, shares, alteration, out)
			out.Response = api.NewResponse(&api.DeleteOffsetsResponse{Unused: unused})
		}
	}
	epoch := Epoch(r.Uvarint())
	return func(s *State, out *Outcome) { s.endChange(group, epoch, out) }
}

// appendShares encodes the fields that only a saved share group has.
func (g *group) appendShares(b []byte) []byte {
	for _, m := range g.sortedMembers() {
		b = appendPartitions(b, m.shared)
	}
	b = appendPartitions(b, g.shares.partitions())
	c := g.shares.change
	if b = codec.AppendBool(b, c != nil); c != nil {
		b = append(appendOffsets(codec.AppendUvarint(b, uint64(c.Epoch)), c.Starts), byte(c.purpose))
	}
	return b
}

func (g *group) readShares(r *codec.Reader) {
	for _, m := range g.sortedMembers() {
		m.shared = slices.Compact(slices.SortedFunc(slices.Values(readPartitions(r)), comparePartitions))
	}
	for _, p := range readPartitions(r) {
		g.shares.used[p] = true
	}
	if r.Bool() {
		g.shares.change = &ShareChange{Epoch(r.Uvarint()), readOffsets(r), purpose(r.Byte())}
	}
}

// isValidShare reports whether a restored share group satisfies the invariants that Apply keeps.
func (s *State) isValidShare(g *group) bool {
	if c := g.shares.change; c != nil && (c.purpose > extension || c.purpose != extension && len(g.members) > 0 ||
		c.Epoch > s.epochs.last || slices.ContainsFunc(c.Starts, isInvalidStart)) {
		return false
	}
	isForeign := func(m *member) bool { return m.kafka == nil || m.isClassic() }
	return s.level >= api.ShareLevel && len(g.owners)+len(g.targets)+len(g.offsets) == 0 && !slices.ContainsFunc(g.sortedMembers(), isForeign)
}
