package kafka

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file finds the topics that requests name by id (KIP-516). The node needs the names too, because ACLs
// go by them. An id never changes its name, so a connection looks each one up once.

const (
	// topicIDsFrom is the first version of Produce and of Fetch that has ids in place of names.
	topicIDsFrom = 13
	// A connection that knows maxKnownTopics forgets them all before it looks up another.
	maxKnownTopics = 1 << 14
)

// topicKey is what a request calls a topic. Only one of its fields is set.
type topicKey struct {
	name string
	uuid [16]byte
}

// partitionKey is what a request calls a partition.
type partitionKey struct {
	topicKey
	partition int32
}

// namedTopic is a topic that a request names.
type namedTopic struct {
	topicKey
	// ref is nil if an id was not found. Then refusal is the error of each partition.
	ref     *api.TopicRef
	refusal int16
	// partitions is how many the topic had when its id was found.
	partitions int32
}

// code corrects the error of a partition. Partitions are never removed, so one that existed is unknown
// only if its topic was deleted.
func (t *namedTopic) code(partition int32, code int16) int16 {
	if code == codeUnknownTopicOrPartition && 0 <= partition && partition < t.partitions {
		return codeUnknownTopicID
	}
	return code
}

// withTopicIDs calls a function when topicByID can answer for the ids, which usually is at once.
func (x *exchange) withTopicIDs(uuids [][16]byte, do func()) {
	c := x.conn
	if !slices.ContainsFunc(uuids, func(id [16]byte) bool { return c.knownTopics[id] == nil }) {
		do()
		return
	}
	if c.knownTopics == nil || len(c.knownTopics) >= maxKnownTopics {
		c.knownTopics = make(map[[16]byte]*namedTopic)
	}
	x.unfound = make(map[[16]byte]int16)
	// Ids of other clusters may have the same number. They share a lookup, because its answer lists all partitions.
	byNumber := make(map[uint64][][16]byte)
	for _, id := range distinct(uuids) {
		if c.knownTopics[id] != nil {
			continue
		}
		x.noteNamed(id)
		number := topicID(id)
		if byNumber[number] = append(byNumber[number], id); len(byNumber[number]) > 1 {
			continue
		}
		x.lookups++
		x.ask(&api.MetadataRequest{OnlyNamed: true, TopicId: number}, func(r *api.Response) {
			for _, id := range byNumber[number] {
				x.learnTopic(id, r)
			}
			if x.lookups--; x.lookups == 0 {
				do()
			}
		})
	}
}

func (x *exchange) learnTopic(id [16]byte, r *api.Response) {
	switch found := r.GetMetadata().GetTopics(); {
	case r.GetError() != nil:
		x.unfound[id] = errorCodeOr(r.Error, codeNotLeaderOrFollower)
	case len(found) == 0 || x.topicUUID(found[0].Id) != id:
		x.unfound[id] = codeUnknownTopicID
	default:
		t := found[0]
		ref := &api.TopicRef{Name: t.Name, Id: t.Id}
		if t.Name == api.GroupsTopic {
			ref.Id = 0 // the node serves commits only by this name, which never gets another id
		}
		x.conn.knownTopics[id] = &namedTopic{uuid: id, ref: ref, partitions: int32(len(t.Partitions))}
	}
}

// topicByID returns a topic whose id was given to withTopicIDs.
func (x *exchange) topicByID(id [16]byte) *namedTopic {
	if t := x.conn.knownTopics[id]; t != nil {
		return t
	}
	return &namedTopic{uuid: id, refusal: x.unfound[id]}
}

// usesTopicIDs reports whether a produce or a fetch names its topics by id.
func (x *exchange) usesTopicIDs() bool { return x.request.GetVersion() >= topicIDsFrom }

// topicOf returns a topic of a produce or a fetch.
func (x *exchange) topicOf(name string, id [16]byte) *namedTopic {
	if x.usesTopicIDs() {
		return x.topicByID(id)
	}
	return &namedTopic{name: name, ref: topicRef(name)}
}
