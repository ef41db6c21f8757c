package consumergroup

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/reprise-mq/reprise/broker/api"
)

// consumerProtocol is the protocol type of Kafka's consumers. A classic group passes metadata and
// assignments on unread. Only for operators it reads those of this type, which begin alike in all
// versions, with big-endian numbers:
//
//	metadata    int16 version, int32 count, then each topic as int16 length and bytes
//	assignment  the same, and after each topic int32 count, then each partition as int32
const consumerProtocol = "consumer"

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
	var topics []string
	r := g.consumerBytes(m.kafka.protocols[0].GetData())
	for n := r.number(4); n > 0 && r.ok; n-- {
		topics = append(topics, r.topic())
	}
	if !r.ok {
		return nil, false
	}
	return sortedSet(topics), true
}

// classicPartitions returns what the leader has assigned to a classic member, by the name of the
// topic, if the assignment tells.
func (g *group) classicPartitions(m *member) map[string][]api.Partition {
	assigned := make(map[string][]api.Partition)
	r := g.consumerBytes(m.kafka.assignment)
	for topics := r.number(4); topics > 0 && r.ok; topics-- {
		name := r.topic()
		for n := r.number(4); n > 0 && r.ok; n-- {
			assigned[name] = append(assigned[name], api.Partition(r.number(4)))
		}
	}
	if !r.ok {
		return nil
	}
	return assigned
}

// consumerReader reads a consumer's metadata or assignment. After a failure, ok stays false.
type consumerReader struct {
	rest []byte
	ok   bool
}

// consumerBytes returns a reader that stands after the version.
func (g *group) consumerBytes(data []byte) *consumerReader {
	r := &consumerReader{data, g.classic.protocolType == consumerProtocol}
	r.take(2)
	return r
}

func (r *consumerReader) take(n int) (b []byte) {
	if r.ok = r.ok && n <= len(r.rest); r.ok {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

// number reads a number of 2 or 4 bytes that must not be negative.
func (r *consumerReader) number(size int) int32 {
	var b [4]byte
	copy(b[4-size:], r.take(size))
	n := int32(binary.BigEndian.Uint32(b[:]))
	r.ok = r.ok && n >= 0
	return n
}

func (r *consumerReader) topic() string {
	name := string(r.take(int(r.number(2))))
	r.ok = r.ok && validName(name) && utf8.ValidString(name)
	return name
}
