package kafka

import (
	"hash/crc32"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// maxPipelines limits the pipelines that a connection remembers.
const maxPipelines = 1 << 14

// pipeline identifies the batches of one producer epoch for one partition. It has only a checksum of
// the topic's name, which may be long, or the end of its id.
type pipeline struct {
	topic     uint32
	partition int32
	producer  int64
	epoch     uint16
}

// pipelines finds the api.Precedence of a connection's batches.
type pipelines struct {
	// last has the sequence of each pipeline's latest batch, until that is acknowledged.
	last map[pipeline]uint32
	// overflowed: last was cleared, so a pipeline that it lacks may have unacknowledged batches.
	overflowed bool
}

// place is where a batch stands. It is zero for a batch without a producer.
type place struct {
	pipeline
	sequence uint32
}

func placeOf(topic topicKey, partition int32, records []byte) place {
	if len(records) < batch.Overhead || int64(order.Uint64(records[atProducer:])) < 1 {
		return place{}
	}
	digest := crc32.ChecksumIEEE([]byte(topic.name)) ^ uint32(topicID(topic.uuid))
	return place{
		pipeline{digest, partition, int64(order.Uint64(records[atProducer:])), order.Uint16(records[atEpoch:])},
		order.Uint32(records[atSequence:]),
	}
}

// received notes a batch. A sequence that does not advance is a retry, and clients begin their
// retries with the oldest unacknowledged batch.
func (p *pipelines) received(at place) api.Precedence {
	if at == (place{}) {
		return api.Precedence_UNSTATED
	}
	previous, waiting := p.last[at.pipeline]
	if full := len(p.last) >= maxPipelines; full || p.last == nil {
		p.last, p.overflowed = make(map[pipeline]uint32), full
	}
	p.last[at.pipeline] = at.sequence
	switch back := (previous - at.sequence) & math.MaxInt32; { // sequences wrap
	case waiting && back <= math.MaxInt32/2:
		return api.Precedence_REPEATED
	case waiting || p.overflowed:
		return api.Precedence_BEHIND_OTHERS
	}
	return api.Precedence_FIRST_ON_CONNECTION
}

func (p *pipelines) acknowledged(at place) {
	if p.last[at.pipeline] == at.sequence {
		delete(p.last, at.pipeline)
	}
}
