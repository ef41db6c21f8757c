// Package entrylane carries large raft entries from one node to another in parts, a few at a time. As one
// message, 50 MiB would hold up the heartbeats of all groups on its link for longer than an election
// timeout, and be copied twice for each follower. On a slow link, smaller entries count as large too.
//
// A lane only delays or drops appends, as a network may, and raft repeats them. But it repeats parts
// itself, or an entry of many parts would hardly ever cross a link that loses or reorders messages.
// It does so only when the receiver reports a gap, so a slow link carries nothing twice.
//
// Two kinds of parts have no data. A query has the number of the last part sent, and asks for an
// acknowledgement. A gap report has no number, and asks for all parts after the acknowledged one.
package entrylane

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

const (
	// A part has at most 1/minParts of limits.Node.LargeEntryBytes, or 1/maxParts of its entry if that is more.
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
	queue []queued
	bytes int
	// offset is how much of the first append's entry is sent, and first is the part at its offset 0.
	offset int
	first  *api.EntryPart
	// window has the parts after the number acknowledged. The first inFlight of them are on their way.
	window       []sentPart
	acknowledged uint64
	inFlight     int
	// waited counts the ticks since acknowledged has risen.
	waited   int
	queryDue bool
}

type queued struct {
	Append
	inParts bool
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

// Take reports whether a message is the lane's business. The caller sends all others itself. slow says
// that the link should not carry the message in one piece, whatever its size.
func (s *Sender) Take(group api.GroupID, m *raftpb.Message, slow bool) bool {
	if m.GetType() != raftpb.MsgApp {
		return false
	}
	follows, repeats := false, false
	for _, a := range s.queue {
		follows = follows || a.Group == group
		repeats = repeats || a.Group == group && hasSameEntries(a.Message, m)
	}
	// A feed sends an entry above limits.Node.MessageBytes alone.
	inParts := len(m.Entries) == 1 && (slow || len(m.Entries[0].Data) > s.limits.LargeEntryBytes)
	if !follows && !inParts {
		return false
	}
	if !repeats {
		a := Append{group, peerbatch.WithEntries(m, slices.Clone(m.Entries))}
		s.queue, s.bytes = append(s.queue, queued{a, inParts}), s.bytes+dataBytes(m)
	}
	return true
}

// Ready reports whether Next would return something.
func (s *Sender) Ready() bool {
	return s.inFlight < len(s.window) || s.queryDue || len(s.queue) > 0 && (!s.queue[0].inParts || len(s.window) < windowParts)
}

// Next returns what may be sent now: a part, a whole append, or neither. The last part of an entry comes
// together with its append, which lacks the data. A new part has at most partBytes.
func (s *Sender) Next(partBytes int) (*api.EntryPart, Append) {
	switch {
	case !s.Ready():
		return nil, Append{}
	case s.inFlight < len(s.window): // after a gap
	case s.queryDue:
		s.queryDue = false
		return &api.EntryPart{Number: s.lastNumber()}, Append{}
	case !s.queue[0].inParts:
		return nil, s.pop()
	default:
		s.window = append(s.window, s.cut(partBytes))
	}
	next := s.window[s.inFlight]
	s.inFlight++
	return next.part, next.ends
}

func (s *Sender) lastNumber() uint64 { return s.acknowledged + uint64(len(s.window)) }

// cut takes the next part off the first append's entry.
func (s *Sender) cut(bytes int) sentPart {
	e := s.queue[0].Message.Entries[0]
	bytes = min(bytes, max(s.limits.LargeEntryBytes/minParts, len(e.Data)/maxParts))
	if s.offset > 0 && s.first.Number > s.acknowledged {
		bytes = min(bytes, len(s.first.Data)) // the receiver has memory only for a window of such parts
	}
	end := min(s.offset+bytes, len(e.Data))
	part := &api.EntryPart{Number: s.lastNumber() + 1, Data: e.Data[s.offset:end]}
	if s.offset == 0 {
		part.Size, s.first = uint64(len(e.Data)), part
	}
	if s.offset = end; end < len(e.Data) {
		return sentPart{part: part}
	}
	a := s.pop()
	a.Message.Entries[0] = raftentry.New(e.GetTerm(), e.GetIndex(), e.GetType(), nil).WithSum(raftentry.Sum(e))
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

// Waiting returns Bytes without the first append.
func (s *Sender) Waiting() int {
	if len(s.queue) == 0 {
		return 0
	}
	return s.bytes - dataBytes(s.queue[0].Message)
}

func (s *Sender) pop() Append {
	a := s.queue[0].Append
	s.queue[0] = queued{}
	s.queue, s.bytes, s.offset, s.first = s.queue[1:], s.bytes-dataBytes(a.Message), 0, nil
	return a
}

// hasSameEntries recognizes a probe, which raft repeats after each heartbeat.
func hasSameEntries(a, b *raftpb.Message) bool {
	return a.GetTo() == b.GetTo() && a.GetTerm() == b.GetTerm() && a.GetIndex() == b.GetIndex() && len(a.Entries) == len(b.Entries)
}

func dataBytes(m *raftpb.Message) (bytes int) {
	for _, e := range m.Entries {
		bytes += len(e.Data)
	}
	return bytes
}
