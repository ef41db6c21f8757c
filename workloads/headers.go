package workloads

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

const (
	// headersMark fills the payload of a record with headers, so that a reader notices if all are lost.
	headersMark = "headers!"
	// headersBytes is more than the encoded headers take.
	headersBytes = 32
)

// AddHeaders gives headers to every other record whose payload can spare the bytes for them.
// ParseRecord checks them.
func AddHeaders(records []batch.Record) {
	for i := 0; i < len(records); i += 2 {
		r := &records[i]
		if size := len(r.Value) - headersBytes; size >= histories.MinPayload+len(headersMark) {
			v := histories.ParsePayload(0, r.Value).Value
			r.Value, r.Headers = histories.PayloadFilledWith([]byte(headersMark), v, size), headersOf(v)
		}
	}
}

// headersOf has a repeated key, an empty key, a null value and an empty value.
func headersOf(v histories.Value) []batch.Header {
	return []batch.Header{{Key: "id", Value: binary.AppendVarint(nil, int64(v))}, {Key: "", Value: []byte{}}, {Key: "id"}}
}

// hasItsHeaders reports whether the record of a value has the headers that it was produced with.
func hasItsHeaders(r batch.Record, v histories.Value) bool {
	if !bytes.HasPrefix(r.Value[histories.MinPayload:], []byte(headersMark)) {
		return len(r.Headers) == 0
	}
	return slices.EqualFunc(r.Headers, headersOf(v), func(a, b batch.Header) bool {
		return a.Key == b.Key && bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
	})
}
