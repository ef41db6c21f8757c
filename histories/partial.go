package histories

import "github.com/reprise-mq/reprise/broker/api"

// ProcessedBefore records in the history that the member has processed a partition's records below
// the given offset, but not yet the later ones.
func (m *Member) ProcessedBefore(at Time, topic string, partition api.Partition, offset api.Offset) {
	s := m.Reads(topic, partition)
	if s == nil || offset <= s.done || offset > s.next {
		return
	}
	s.done = offset
	m.recorder.Note(at, Note{
		Op: Processed, Group: m.group, Member: s.member, Topic: topic, Partition: partition, Offset: offset,
	})
}
