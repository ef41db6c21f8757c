// Package lane carries large raft entries from one node to another in parts, a few at a time. As one
// message, 50 MiB would hold up the heartbeats of all groups on its link for longer than an election
// timeout, and be copied twice for each follower.
//
// A lane only delays or drops appends, as a network may, and raft repeats them. But it repeats parts
// itself, or an entry of many parts would hardly ever cross a link that loses or reorders messages.
// It does so only when the receiver reports a gap, so a slow link carries nothing twice.
//
// Two kinds of parts have no data. A query has the number of the last part sent, and asks for an
// acknowledgement. A gap report has no number, and asks for all parts after the acknowledged one.
package lane

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/limits"
)

const (
	// A part has 1/minParts of limits.Node.LargeEntryBytes, or 1/maxParts of its entry if that is more.
	minParts, maxParts = 4, 128
	// windowParts limits the parts that are not acknowledged.
	windowParts = 8
	// A query is sent after each patienceTicks without an acknowledgement.
	patienceTicks = 2
	// After idleTicks without progress, either end drops what it holds.
	idleTicks = 200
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
	// window has the parts after the number acknowledged. The first inFlight of them are on their way.
	window       []sentPart
	acknowledged uint64
	inFlight     int
	// waited counts the ticks since acknowledged has risen.
	waited   int
	queryDue bool
}

// sentPart is a result of Next.
type sentPart struct {
	part *api.EntryPart
	ends Append
}

// NewSender returns an empty lane. nonce must differ from one start of the node to the next, so that
// no receiver joins the parts of two runs.
func NewSender(l *limits.Node, nonce uint64) *Sender {
	return &Sender{limits: l, acknowledged: nonce / 2}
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
	case s.inFlight < len(s.window): // after a gap
	case s.queryDue:
		s.queryDue = false
		return &api.EntryPart{Number: s.lastNumber()}, Append{}
	case len(s.queue) == 0:
		return nil, Append{}
	case !s.isLarge(s.queue[0].Message):
		return nil, s.pop()
	case len(s.window) == windowParts:
		return nil, Append{}
	default:
		s.window = append(s.window, s.cut())
	}
	next := s.window[s.inFlight]
	s.inFlight++
	return next.part, next.ends
}

func (s *Sender) lastNumber() uint64 { return s.acknowledged + uint64(len(s.window)) }

// cut takes the next part off the first append's entry.
func (s *Sender) cut() sentPart {
	e := s.queue[0].Message.Entries[0]
	end := min(s.offset+max(s.limits.LargeEntryBytes/minParts, len(e.Data)/maxParts), len(e.Data))
	part := &api.EntryPart{Number: s.lastNumber() + 1, Data: e.Data[s.offset:end]}
	if s.offset == 0 {
		part.Size = uint64(len(e.Data))
	}
	if s.offset = end; end < len(e.Data) {
		return sentPart{part: part}
	}
	a := s.pop()
	a.Message.Entries[0] = &raftpb.Entry{Term: e.Term, Index: e.Index, Type: e.Type}
	return sentPart{part, a}
}

// Acknowledge notes that the parts up to a number are no longer on their way.
func (s *Sender) Acknowledge(number uint64) {
	if s.acknowledged < number && number <= s.lastNumber() {
		n := int(number - s.acknowledged)
		s.window, s.inFlight = slices.Delete(s.window, 0, n), max(s.inFlight-n, 0)
		s.acknowledged, s.waited = number, 0
	}
}

// Repeat handles a gap report: Next returns again all parts that are not acknowledged.
func (s *Sender) Repeat() { s.inFlight = 0 }

// Tick sends a query now and then, because the last parts or their acknowledgements may be lost.
func (s *Sender) Tick() {
	if len(s.window) == 0 {
		return
	}
	if s.waited++; s.waited >= idleTicks {
		s.Drop()
	} else if s.waited%patienceTicks == 0 {
		s.queryDue = true
	}
}

// Drop empties the lane, whose link has broken. It skips a window of numbers, so that the receiver
// does not wait for the dropped parts.
func (s *Sender) Drop() { *s = Sender{limits: s.limits, acknowledged: s.lastNumber() + windowParts} }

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
