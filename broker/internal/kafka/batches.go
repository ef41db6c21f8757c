package kafka

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// allCodecs makes a fetch return batches as they are stored.
const allCodecs = 1<<batch.Gzip | 1<<batch.Snappy | 1<<batch.LZ4 | 1<<batch.Zstd

// Positions in the header of a batch, and two of its flags.
const (
	atLeaderEpoch                                     = 12
	atMagic, atFlags, atProducer, atEpoch, atSequence = 16, 22, 43, 51, 53
	appendTime, transactional                         = 1 << 3, 1 << 4
)

func isTransactional(records []byte) bool {
	return len(records) >= batch.Overhead && records[atMagic] == 2 && records[atFlags]&transactional != 0
}

// senderOf returns the sender of a transactional batch, or nil for any other batch.
func (x *exchange) senderOf(id *string, records []byte) *api.Transactor {
	if !isTransactional(records) {
		return nil
	}
	return x.transactor(emptyIfNull(id), int64(order.Uint64(records[atProducer:])), int16(order.Uint16(records[atEpoch:])))
}

// checkBatch returns the error of records that a produce of this version may not carry.
// An error always has a message. The node checks everything else.
func checkBatch(records []byte, version int16) (int16, *string) {
	const zstdVersion = 7
	switch {
	case len(records) <= atMagic || records[atMagic] < 2 || !isOneBatch(records):
		return codeInvalidRecord, new("a partition takes exactly one whole batch, in the format of Kafka 0.11 and later")
	case len(records) < batch.Overhead || records[atMagic] != 2:
	case batch.CompressionOf(records) == batch.Zstd && version < zstdVersion:
		return codeUnsupportedCompressionType, new("zstd needs version 7 of Produce")
	case records[atFlags]&appendTime != 0:
		return codeInvalidTimestamp, new("a producer may not set the timestamp type LogAppendTime")
	}
	return codeNone, nil
}

// isOneBatch reports whether the first batch ends with the records. It also passes a length that no
// batch can have, which the node reports as corruption.
func isOneBatch(records []byte) bool {
	const atLength, afterLength = 8, 12
	size := afterLength + int64(int32(order.Uint32(records[atLength:])))
	return size == int64(len(records)) || size < batch.Overhead
}
