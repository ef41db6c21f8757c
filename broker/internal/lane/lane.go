// Package lane carries large raft entries from one node to another in parts, a few at a time. As one
// message, 50 MiB would hold up the heartbeats of all groups on its link for longer than an election
// timeout, and be copied twice for each follower.
//
// A lane only delays or drops appends, as a network may. It never repeats one: raft does that.
package lane

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

const (
	// A part has 1/minParts of limits.Node.LargeEntryBytes.
	minParts = 4
	// windowParts limits the parts that are not acknowledged.
	windowParts = 8
	// After patienceTicks without an acknowledgement, one part counts as lost.
	patienceTicks = 5
)

// Append is a raft message of the type MsgApp.
type Append struct {
	Group   api.GroupID
	Message *raftpb.Message
}

// Sender is the sending end of a lane.
type Sender struct {
	limits *limits.Node
	// queue has the appends with a large entry, and those that must not overtake them. bytes is the size
	// of their entries.
	queue []Append
	bytes int
	// offset is how much of the first append's entry is sent.
	offset int
	// sent and acknowledged are numbers of parts. waited counts the ticks since acknowledged has risen.
	sent, acknowledged uint64
	waited             int
}

// NewSender returns an empty lane. nonce must differ from one start of the node to the next, so that
// no receiver joins the parts of two runs.
func NewSender(l *limits.Node, nonce uint64) *Sender {
	return &Sender{limits: l, sent: nonce / 2, acknowledged: nonce / 2}
}

// Take reports whether a message is the lane's business. The caller sends all others itself.
func (s *Sender) Take(group api.GroupID, m *raftpb.Message) bool {
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	follows, repeats := false, false
	for _, a := range s.queue {
		follows = follows || a.Group == group
		repeats = repeats || a.Group == group && hasSameEntries(a.Message, m)
	}
	if !follows && !s.isLarge(m) {
		return false
	}
	if !repeats && s.bytes < s.limits.LaneBytes {
		s.queue, s.bytes = append(s.queue, Append{group, withEntries(m, slices.Clone(m.Entries))}), s.bytes+dataBytes(m)
	}
	return true
}

// Next returns what may be sent now: a part, a whole append, or neither. The last part of an entry comes
// together with its append, which lacks the data.
func (s *Sender) Next() (*api.EntryPart, Append) {
	switch {
	case len(s.queue) == 0:
		return nil, Append{}
	case !s.isLarge(s.queue[0].Message):
		return nil, s.pop()
	case s.sent-s.acknowledged >= windowParts:
		return nil, Append{}
	}
	s.sent++
	e := s.queue[0].Message.Entries[0]
	end := min(s.offset+s.limits.LargeEntryBytes/minParts, len(e.Data))
	part := &api.EntryPart{Number: s.sent, Data: e.Data[s.offset:end]}
	if s.offset == 0 {
		part.Size = uint64(len(e.Data))
	}
	if s.offset = end; end < len(e.Data) {
		return part, Append{}
	}
	a := s.pop()
	a.Message.Entries[0] = &raftpb.Entry{Term: e.Term, Index: e.Index, Type: e.Type}
	return part, a
}

// Acknowledge notes that the parts up to a number are no longer on their way.
func (s *Sender) Acknowledge(number uint64) {
	if s.acknowledged < number && number <= s.sent {
		s.acknowledged, s.waited = number, 0
	}
}

// Tick lets a part through now and then, because acknowledgements may be lost.
func (s *Sender) Tick() {
	if s.acknowledged == s.sent {
		return
	}
	if s.waited++; s.waited >= patienceTicks {
		s.Acknowledge(s.acknowledged + 1)
	}
}

// Drop empties the lane, whose link has broken.
func (s *Sender) Drop() { *s = Sender{limits: s.limits, sent: s.sent, acknowledged: s.sent} }

// Bytes returns the size of the entries in the lane.
func (s *Sender) Bytes() int { return s.bytes }

func (s *Sender) pop() Append {
	a := s.queue[0]
	s.queue[0] = Append{}
	s.queue, s.bytes, s.offset = s.queue[1:], s.bytes-dataBytes(a.Message), 0
	return a
}

// isLarge looks only at single entries, because raft sends one above limits.Node.MessageBytes alone.
func (s *Sender) isLarge(m *raftpb.Message) bool {
	return len(m.Entries) == 1 && len(m.Entries[0].Data) > s.limits.LargeEntryBytes
}

// hasSameEntries recognizes a probe, which raft repeats after each heartbeat.
func hasSameEntries(a, b *raftpb.Message) bool {
	return a.GetTo() == b.GetTo() && a.GetTerm() == b.GetTerm() && a.GetIndex() == b.GetIndex() && len(a.Entries) == len(b.Entries)
}

func withEntries(m *raftpb.Message, entries []*raftpb.Entry) *raftpb.Message {
	return &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: new(m.GetFrom()), To: new(m.GetTo()), Term: new(m.GetTerm()),
		LogTerm: new(m.GetLogTerm()), Index: new(m.GetIndex()), Commit: new(m.GetCommit()), Entries: entries,
	}
}

func dataBytes(m *raftpb.Message) (bytes int) {
	for _, e := range m.Entries {
		bytes += len(e.Data)
	}
	return bytes
}
