package histories

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// Member adds to the history what one member of a consumer group does: which partitions it reads,
// what it receives and processes, and whether a partition is revoked or lost. Whenever the member
// gets a partition, the history shows its fetches there under a new process number. A Member is not
// safe for concurrent use.
type Member struct {
	// ID is the latest member id that the coordinator gave.
	ID uint64

	recorder *Recorder
	group    string
	spells   map[place]*Spell
}

type place struct {
	topic     string
	partition api.Partition
}

func (p place) compare(q place) int {
	return cmp.Or(cmp.Compare(p.topic, q.topic), cmp.Compare(p.partition, q.partition))
}

// Spell is a period in which a member owns a partition.
type Spell struct {
	process Process
	member  uint64
	place   place
	// The field next is the offset after the last record that the member received. The field done is
	// the offset after the last record that it has processed.
	next, done api.Offset
}

// NewMember returns a Member that owns no partition yet.
func NewMember(r *Recorder, group string) *Member {
	return &Member{recorder: r, group: group, spells: make(map[place]*Spell)}
}

// Assigned records that the member starts to read a partition at an offset. The argument committed
// says whether the group had committed this offset.
func (m *Member) Assigned(at Time, topic string, partition api.Partition, offset api.Offset, committed bool) {
	m.Begin(at, Note{Topic: topic, Partition: partition, Offset: offset, Committed: committed})
}

// Begin is Assigned with all fields of the note. It sets Op, Group and Member.
func (m *Member) Begin(at Time, n Note) {
	here := place{n.Topic, n.Partition}
	m.spells[here] = &Spell{process: m.recorder.NewProcess(), member: m.ID, place: here, next: n.Offset, done: n.Offset}
	n.Op, n.Group, n.Member = Assigned, m.group, m.ID
	m.recorder.Note(at, n)
}

// Reads returns the member's current period of ownership of a partition, or nil if the member does
// not own the partition.
func (m *Member) Reads(topic string, partition api.Partition) *Spell {
	return m.spells[place{topic, partition}]
}

// Processed adds to the history that the member has processed all records that it has received.
func (m *Member) Processed(at Time) {
	for _, p := range slices.SortedFunc(maps.Keys(m.spells), place.compare) {
		if s := m.spells[p]; s.done < s.next {
			s.done = s.next
			m.recorder.Note(at, Note{
				Op: Processed, Group: m.group, Member: s.member, Topic: s.place.topic, Partition: s.place.partition, Offset: s.done,
			})
		}
	}
}

// Ended records that the member has stopped reading a partition, because the partition was Revoked
// or Lost. If the period of ownership s has ended already, Ended does nothing.
func (m *Member) Ended(at Time, op Op, s *Spell) {
	if s == nil || m.spells[s.place] != s {
		return
	}
	delete(m.spells, s.place)
	m.recorder.Note(at, Note{Op: op, Group: m.group, Member: s.member, Topic: s.place.topic, Partition: s.place.partition})
}

// Handed adds a fetch to the history: the member received one or more records of a partition.
func (m *Member) Handed(at Time, topic string, partition api.Partition, records []Record) {
	s := m.Reads(topic, partition)
	if s == nil {
		// The member does not own the partition. Add the fetch nevertheless, so that the checker
		// sees the mistake.
		s = &Spell{process: m.recorder.NewProcess(), member: m.ID}
	}
	first := records[0].Offset
	if first != s.next {
		// The member skips offsets, for example those of deleted records. Record the fetch under a
		// new process, because a process is expected to read on where it stopped. If the member
		// skipped existing records, the checker finds that nobody received them.
		s.process = m.recorder.NewProcess()
	}
	m.recorder.Invoke(at, s.process, Call{
		Op: Fetch, Topic: topic, Partition: partition, Offset: first, Continue: first == s.next, Group: m.group, Member: s.member,
	})
	m.recorder.Ok(at, s.process, Answer{Records: records, HighWatermark: NoOffset, LogStart: NoOffset})
	s.next = records[len(records)-1].Offset + 1
}
