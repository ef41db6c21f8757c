package consumergroup

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// The commands of this file follow the recovery of one partition, and need api.IntegrityLevel.

// Truncation says that a partition or a shard may have lost the end of its log.
type Truncation struct {
	Group     api.GroupID
	Partition Partition
	// End is the highest offset that groups keep. From api.SafetyLevel on it is no limit, because offsets leap.
	End api.Offset
}

// EncodeTruncation makes the command that lowers group offsets to a recovered partition's end, and aborts
// the undecided transactions that have written to it.
func EncodeTruncation(tag command.Tag, now api.Milliseconds, t Truncation) []byte {
	b := codec.AppendUvarint(head(kindTruncation, tag, now, ""), uint64(t.Group))
	return codec.AppendUvarint(appendPartition(b, t.Partition), uint64(t.End))
}

// EncodeReopen makes the command by which a recovered shard drops its members, and fences its
// transactional producers. Ids and epochs go on from floor, which must exceed all that were given out.
func EncodeReopen(tag command.Tag, now api.Milliseconds, floor uint64) []byte {
	return codec.AppendUvarint(head(kindReopen, tag, now, ""), floor)
}

// ShareGroupsIn returns the share groups that use a partition, sorted.
func (s *State) ShareGroupsIn(p Partition) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.groups)), func(name string) bool { return !s.MayBeginShare(name, p) })
}

// HasReopened reports whether the command of EncodeReopen is applied.
func (s *State) HasReopened(floor uint64) bool { return uint64(s.lastMember) >= floor }

func decodeTakeover(r *codec.Reader, kind byte) func(*State, *Outcome) {
	if kind == kindReopen {
		floor := r.Uvarint()
		return func(s *State, _ *Outcome) { s.reopen(floor) }
	}
	t := Truncation{Group: api.GroupID(r.Uvarint()), Partition: readPartition(r), End: max(0, api.Offset(r.Uvarint()))}
	return func(s *State, _ *Outcome) { s.truncate(t) }
}

func (s *State) truncate(t Truncation) {
	s.transactions.InterruptWith(t.Group)
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		g := s.groups[name]
		if g.offsets[t.Partition].Offset > t.End {
			g.touch(t.Partition)
		}
		t.clamp(g.offsets)
		for _, id := range slices.Sorted(maps.Keys(g.staged)) {
			t.clamp(g.staged[id])
		}
	}
}

func (t Truncation) clamp(offsets map[Partition]Offset) {
	if o := offsets[t.Partition]; o.Offset > t.End {
		o.Offset, o.LeaderEpoch = t.End, 0
		offsets[t.Partition] = o
	}
}

func (s *State) reopen(floor uint64) {
	if s.HasReopened(floor) {
		return
	}
	next := s.Recovered(max(floor, uint64(s.epochs.last)), func(Partition) bool { return true })
	for _, name := range slices.Sorted(maps.Keys(s.groups)) {
		next.groups[name].emptied = s.clock.Elapsed()
		staged := s.groups[name].staged
		for _, id := range slices.Sorted(maps.Keys(staged)) {
			open := s.staging[id]
			next.addStaged(name, &Stage{
				Producer: transaction.Producer{ID: id, Epoch: open.epoch}, Number: open.number, Offsets: sortedOffsets(staged[id]),
			})
		}
	}
	s.groups, s.bytes, s.staging, s.lastMember, s.epochs = next.groups, next.bytes, next.staging, next.lastMember, next.epochs
	s.changes = next.changes
	s.transactions.FenceAll(api.TransactionNumber(floor))
}
