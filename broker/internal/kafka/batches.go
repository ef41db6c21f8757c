package kafka

import "github.com/reprise-mq/reprise/broker/batch"

// allCodecs makes a fetch return batches as they are stored.
const allCodecs = 1<<batch.Gzip | 1<<batch.Snappy | 1<<batch.LZ4 | 1<<batch.Zstd

// checkBatch returns the error of records that a produce of this version may not carry.
// An error always has a message. The node checks everything else.
func checkBatch(records []byte, version int16) (int16, *string) {
	const (
		atMagic, atFlags          = 16, 22
		appendTime, transactional = 1 << 3, 1 << 4
		zstdVersion               = 7
	)
	switch {
	case len(records) <= atMagic || records[atMagic] < 2 || !isOneBatch(records):
		return codeInvalidRecord, new("a partition takes exactly one whole batch, in the format of Kafka 0.11 and later")
	case len(records) < batch.Overhead || records[atMagic] != 2:
	case records[atFlags]&transactional != 0:
		return codeTransactionalIDAuthorizationFailed, new("the batch belongs to a transaction, and transactions are not served")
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
