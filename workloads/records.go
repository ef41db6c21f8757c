package workloads

import (
	"encoding/binary"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

// KeyedRecord returns a record that carries a payload. The key is at most 2^32, and 0 means none.
// Keys 1 and 2 have the same bytes as the keys of markers, which compaction must not confuse them with.
func KeyedRecord(key histories.Key, payload []byte, tombstone bool) batch.Record {
	r := batch.Record{Value: payload}
	if tombstone {
		r = batch.Record{Headers: []batch.Header{{Key: histories.PayloadHeader, Value: payload}}}
	}
	if key != 0 {
		r.Key = binary.BigEndian.AppendUint32(nil, uint32(key-1))
	}
	return r
}

// ParseRecord converts a record that a client read, which may be a tombstone, to that of a history.
func ParseRecord(offset api.Offset, r batch.Record) histories.Record {
	if r.Value == nil {
		return histories.ParsePayload(offset, r.Header(histories.PayloadHeader))
	}
	parsed := histories.ParsePayload(offset, r.Value)
	parsed.Corrupt = parsed.Corrupt || !hasItsHeaders(r, parsed.Value)
	return parsed
}
