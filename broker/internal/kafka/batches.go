package kafka

import "github.com/reprise-mq/reprise/broker/batch"

// checkBatch returns the error of a batch that a produce of this version may not carry. An error
// always has a message.
func checkBatch(records []byte, version int16) (int16, *string) {
	const atCompression, zstdVersion = 22, 7
	switch {
	case len(records) == 0:
		return codeInvalidRecord, new("there is no record batch")
	case len(records) > atCompression && batch.Compression(records[atCompression]&7) == batch.Zstd && version < zstdVersion:
		return codeUnsupportedCompressionType, new("zstd needs version 7 of Produce")
	}
	return codeNone, nil
}
