package consumergroup

import (
	"encoding/binary"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
)

// consumerProtocol is the protocol type of Kafka's consumers. A classic group passes metadata and
// assignments on unread. Those of this type are read for operators and for guests:
//
//	metadata    int16 version; list of topics; user data; from version 1 on the owned partitions;
//	            from 2 on int32 generation; from 3 on the rack, written like a topic
//	assignment  int16 version; partitions; user data
//	partitions  list of topic, list of int32
//
// Numbers are big-endian. A topic begins with its int16 length, and a list or user data with an int32.
// The length -1 means null. Versions above consumerVersion only add fields.
const consumerProtocol, consumerVersion = "consumer", 3

// subscription is a consumer's metadata.
type subscription struct {
	valid   bool
	version int32
	topics  []string // ascending
	// owned is what a cooperative member goes on reading while it joins. It got that in generation.
	owned      map[string][]api.Partition
	generation int32
	rack       string
}

func readSubscription(data []byte) subscription {
	r := newConsumerReader(data)
	s := subscription{version: min(r.version, consumerVersion), topics: r.topics(), generation: -1}
	if i := slices.Index(s.topics, api.OffsetsTopic); i >= 0 {
		s.topics[i] = api.GroupsTopic
		s.topics = sortedSet(s.topics)
	}
	r.nullable(4)
	if s.version >= 1 {
		s.owned = r.partitions()
	}
	if s.version >= 2 {
		s.generation = r.signed(4)
	}
	if s.version >= 3 {
		if rack := r.nullable(2); len(rack) <= MaxName && utf8.Valid(rack) {
			s.rack = string(rack)
		}
	}
	s.valid = r.ok && s.version >= 0
	return s
}

func (m *classicMember) subscription() subscription {
	return readSubscription(m.protocols[0].GetData())
}

// claims returns what a member said it owns when it last joined. Some clients say that only in the
// metadata of their cooperative protocols.
func (m *classicMember) claims(topics topicsByName) (list []Partition) {
	for _, p := range m.protocols {
		list = append(list, topics.resolve(readSubscription(p.GetData()).owned)...)
	}
	return list
}

// isPlainAssignment reports whether an assignment has nothing but partitions.
func isPlainAssignment(data []byte) bool {
	r := newConsumerReader(data)
	r.partitions()
	return len(data) == 0 || len(r.nullable(4)) == 0 && r.ok
}

// encodeAssignment writes ascending partitions in the version of a member's subscription.
func (g *group) encodeAssignment(m *member, list []Partition) []byte {
	const null = 1<<32 - 1
	be, numbers := binary.BigEndian, make(map[api.TopicID][]byte)
	for _, p := range list {
		numbers[p.Topic] = be.AppendUint32(numbers[p.Topic], uint32(p.Number))
	}
	topics := slices.DeleteFunc(slices.Clone(g.topics), func(t Topic) bool { return numbers[t.ID] == nil })
	b := be.AppendUint32(be.AppendUint16(nil, uint16(m.kafka.subscription().version)), uint32(len(topics)))
	for _, t := range topics {
		b = append(be.AppendUint16(b, uint16(len(t.kafkaName()))), t.kafkaName()...)
		b = append(be.AppendUint32(b, uint32(len(numbers[t.ID])/4)), numbers[t.ID]...)
	}
	return be.AppendUint32(b, null)
}

func (t Topic) kafkaName() string {
	if t.Name == api.GroupsTopic {
		return api.OffsetsTopic
	}
	return t.Name
}

// topicsByName has a group's topics as classic members name them.
type topicsByName map[string]Topic

func (g *group) topicsByName() topicsByName {
	topics := make(topicsByName)
	for _, t := range g.topics {
		topics[t.kafkaName()] = t
	}
	return topics
}

// resolve returns those of the named partitions that exist.
func (topics topicsByName) resolve(named map[string][]api.Partition) (list []Partition) {
	for _, name := range slices.Sorted(maps.Keys(named)) {
		t := topics[name]
		for _, number := range named[name] {
			if int32(number) < t.Partitions {
				list = append(list, Partition{t.ID, number})
			}
		}
	}
	return list
}

// subscriptions counts the members that subscribe to each topic. It returns false if the metadata of
// a classic member does not tell.
func (g *group) subscriptions() (map[string]int, bool) {
	if !g.hasClassicMembers() {
		return g.wants, true
	}
	wants := make(map[string]int)
	for _, m := range g.sortedMembers() {
		topics, ok := g.classicTopics(m)
		if !ok {
			return nil, false
		}
		for _, name := range topics {
			wants[name]++
		}
	}
	return wants, true
}

// classicTopics returns the topics that a classic member subscribes to, if its metadata tells.
func (g *group) classicTopics(m *member) ([]string, bool) {
	r := g.consumerBytes(m.kafka.protocols[0].GetData())
	topics := r.topics()
	return topics, r.ok
}

// classicPartitions returns what the leader has assigned to a classic member, by the name of the
// topic, if the assignment tells.
func (g *group) classicPartitions(m *member) map[string][]api.Partition {
	return g.consumerBytes(m.kafka.assignment).partitions()
}

// consumerBytes returns a reader that fails unless the classic group is one of consumers.
func (g *group) consumerBytes(data []byte) *consumerReader {
	r := newConsumerReader(data)
	r.ok = r.ok && g.classic.protocolType == consumerProtocol
	return r
}

// consumerReader reads a consumer's metadata or assignment. After a failure, ok stays false.
type consumerReader struct {
	version int32
	rest    []byte
	ok      bool
}

// newConsumerReader returns a reader that stands after the version.
func newConsumerReader(data []byte) *consumerReader {
	r := &consumerReader{rest: data, ok: true}
	r.version = r.signed(2)
	return r
}

func (r *consumerReader) topics() (topics []string) {
	for n := r.number(4); n > 0 && r.ok; n-- {
		topics = append(topics, r.topic())
	}
	if !r.ok {
		return nil
	}
	return sortedSet(topics)
}

func (r *consumerReader) partitions() map[string][]api.Partition {
	named := make(map[string][]api.Partition)
	for topics := r.number(4); topics > 0 && r.ok; topics-- {
		name := r.topic()
		for n := r.number(4); n > 0 && r.ok; n-- {
			named[name] = append(named[name], api.Partition(r.number(4)))
		}
	}
	if !r.ok {
		return nil
	}
	return named
}

func (r *consumerReader) take(n int) (b []byte) {
	if r.ok = r.ok && n <= len(r.rest); r.ok {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

// nullable reads bytes whose length takes 2 or 4 bytes.
func (r *consumerReader) nullable(size int) []byte { return r.take(int(max(0, r.signed(size)))) }

// signed reads a number of 2 or 4 bytes.
func (r *consumerReader) signed(size int) int32 {
	var b [4]byte
	copy(b[:], r.take(size))
	return int32(binary.BigEndian.Uint32(b[:])) >> (32 - 8*size)
}

// number is like signed, but fails for a negative number.
func (r *consumerReader) number(size int) int32 {
	n := r.signed(size)
	r.ok = r.ok && n >= 0
	return n
}

func (r *consumerReader) topic() string {
	name := string(r.take(int(r.number(2))))
	r.ok = r.ok && validName(name) && utf8.ValidString(name)
	return name
}
