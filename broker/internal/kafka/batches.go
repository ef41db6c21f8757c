package kafka

import "github.com/reprise-mq/reprise/broker/batch"

// allCodecs makes a fetch return batches as they are stored.
const allCodecs = 1<<batch.Gzip | 1<<batch.Snappy | 1<<batch.LZ4 | 1<<batch.Zstd

// checkBatch returns the error of a batch whose attributes a produce of this version may not carry.
// An error always has a message. The node checks everything else.
func checkBatch(records []byte, version int16) (int16, *string) {
	const (
		atMagic, atFlags          = 16, 22
		appendTime, transactional = 1 << 3, 1 << 4
		zstdVersion               = 7
	)
	switch {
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
