package meta

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

const maxDeletedTopics = 1000

// deletedTopics has the topics that were deleted last, the oldest first. Groups keep their offsets by topic id, but
// the tombstones in api.OffsetsTopic need the name. It is empty below api.ShareLevel.
type deletedTopics []deletedTopic

type deletedTopic struct {
	id   api.TopicID
	name string
}

// TopicName returns the name of a topic that exists or was deleted lately, or else "".
func (s *State) TopicName(id api.TopicID) string {
	if t := s.TopicByID(id); t != nil {
		return t.Name
	}
	for _, t := range slices.Backward(s.deleted) {
		if t.id == id {
			return t.name
		}
	}
	return ""
}

func (d deletedTopics) with(t *Topic) deletedTopics {
	return append(d[max(0, len(d)+1-maxDeletedTopics):], deletedTopic{t.ID, t.Name})
}

func (d deletedTopics) append(b []byte) []byte {
	b = codec.AppendUvarint(b, uint64(len(d)))
	for _, t := range d {
		b = codec.AppendBytes(codec.AppendUvarint(b, uint64(t.id)), t.name)
	}
	return b
}

func (r *loader) readDeletedTopics() {
	const leastBytes = 3
	s := r.state
	for range r.Count(leastBytes) {
		t := deletedTopic{api.TopicID(r.Uvarint()), r.String()}
		r.need(t.id <= s.lastTopic && ValidName(t.name) && len(s.deleted) < maxDeletedTopics)
		s.deleted = append(s.deleted, t)
	}
}
