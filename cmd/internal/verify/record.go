package verify

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/histories"
)

// maxSkew is how far a record's timestamp is from the time of its writing at most. In milliseconds, the
// difference of two timestamps can need more than 16 bits.
const maxSkew = 40 * time.Second

// stamps is a topic's message.timestamp.type.
type stamps uint8

const (
	// unknownStamps: the cluster does not show the config, so each batch may have either type.
	unknownStamps stamps = iota
	createTime
	appendTime
)

// written remembers of each record what its value does not determine, so that a reader can check all of it.
type written struct {
	// bare: the cluster's record format has no headers, so records have only a payload. It is fixed after Start.
	bare bool
	// reappends: a retry may get the offset that its first attempt had, at a later time. It is fixed after Start.
	reappends bool

	mu      sync.Mutex
	byValue []original
}

// original is a record as it was sent. It is small, because a run keeps up to a million.
type original struct {
	// millis is the producer's timestamp. Once stamped, it is the broker's for the copy at stampedAt.
	millis    int64
	stampedAt api.Offset
	// key is 0 unless a workload has chosen the key.
	key                      histories.Key
	sent, tombstone, stamped bool
}

// newRecord adds a new value to a produce, and returns the record that carries it.
func (r *Run) newRecord(p *partition, call *histories.Call) *kgo.Record {
	at := time.Now()
	if p.skewed && rand.N(4) == 0 {
		at = at.Add(rand.N(2*maxSkew) - maxSkew)
	}
	return r.addRecord(p, call, original{millis: at.UnixMilli()})
}

// newKeyedRecord is newRecord for a compacted topic. Its timestamp is the present, because a broker
// decides by timestamps when to roll and clean a segment.
func (r *Run) newKeyedRecord(p *partition, call *histories.Call, key histories.Key, tombstone bool) *kgo.Record {
	record := r.addRecord(p, call, original{millis: time.Now().UnixMilli(), key: key, tombstone: tombstone})
	call.Keys = append(call.Keys, key)
	if tombstone {
		call.Tombstones = append(call.Tombstones, call.Values[len(call.Values)-1])
	}
	return record
}

func (r *Run) addRecord(p *partition, call *histories.Call, o original) *kgo.Record {
	v := r.newValue()
	call.Values = append(call.Values, v)
	record := &kgo.Record{Topic: p.name, Partition: p.number, Timestamp: time.UnixMilli(o.millis)}
	if p.written.bare {
		record.Value = histories.Payload(v, r.config.RecordBytes)
		return record
	}
	if p.stamps == createTime {
		call.Times = append(call.Times, o.millis)
	}
	s := shapeOf(v, o)
	record.Key = s.key
	record.Headers = s.headers
	record.Value = s.value(v, r.config.RecordBytes)
	p.written.add(v, o)
	return record
}

// encodeBatch returns records as one uncompressed batch, for a request that bypasses the producer.
func encodeBatch(records []*kgo.Record, producer batch.Producer) ([]byte, error) {
	all := make([]batch.Record, len(records))
	for i, r := range records {
		all[i] = batch.Record{Key: r.Key, Value: r.Value, Timestamp: api.Milliseconds(r.Timestamp.UnixMilli())}
		for _, h := range r.Headers {
			all[i].Headers = append(all[i].Headers, batch.Header{Key: h.Key, Value: h.Value})
		}
	}
	return batch.Encode(all, producer, batch.Plain{})
}

// recordsOf turns records that were read from a topic into those of a history. It marks each that differs
// from what was sent.
func (t *topic) recordsOf(fetched []*kgo.Record) []histories.Record {
	records := make([]histories.Record, len(fetched))
	for i, record := range fetched {
		records[i] = t.check(record)
	}
	return records
}

func (t *topic) check(got *kgo.Record) histories.Record {
	payload := got.Value
	if len(payload) == 0 && len(got.Headers) > 0 {
		payload = got.Headers[len(got.Headers)-1].Value
	}
	record := histories.ParsePayload(api.Offset(got.Offset), payload)
	if record.Corrupt {
		return record
	}
	o := t.written.find(record.Value, got)
	if !o.sent {
		return record // the checker knows whether anybody has sent this value
	}
	want := shapeOf(record.Value, o)
	switch {
	case want.body != bodyOf(got.Value):
		record.Changed = histories.ValuePart
	case !sameBytes(got.Key, want.key):
		record.Changed = histories.KeyPart
	case !slices.EqualFunc(got.Headers, want.headers, sameHeader):
		record.Changed = histories.HeadersPart
	case !t.hasRightTime(got, o):
		record.Changed = histories.TimestampPart
	}
	return record
}

// hasRightTime does not compare a broker's timestamp with our clock, because the two clocks may differ.
func (t *topic) hasRightTime(got *kgo.Record, o original) bool {
	millis := got.Timestamp.UnixMilli()
	if !hasAppendTime(got) {
		return t.stamps != appendTime && !o.stamped && millis == o.millis
	}
	anotherCopy := t.written.reappends || o.stampedAt != api.Offset(got.Offset)
	return t.stamps != createTime && millis > 0 && (anotherCopy || millis == o.millis)
}

func hasAppendTime(r *kgo.Record) bool { return r.Attrs.TimestampType() == 1 }

// sameBytes tells null from empty, as Kafka does.
func sameBytes(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

func sameHeader(a, b kgo.RecordHeader) bool { return a.Key == b.Key && sameBytes(a.Value, b.Value) }

func (w *written) add(v histories.Value, o original) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.byValue) <= int(v) {
		w.byValue = append(w.byValue, original{})
	}
	o.sent = true
	w.byValue[v] = o
}

// find returns the original of a record. The first read of a broker's timestamp fixes it for later reads.
func (w *written) find(v histories.Value, got *kgo.Record) original {
	w.mu.Lock()
	defer w.mu.Unlock()
	if v < 0 || v >= histories.Value(len(w.byValue)) {
		return original{}
	}
	o := &w.byValue[v]
	if hasAppendTime(got) && !o.stamped {
		o.stamped = true
		o.stampedAt = api.Offset(got.Offset)
		o.millis = got.Timestamp.UnixMilli()
	}
	return *o
}

// body says what the value field of a record is.
type body uint8

const (
	payloadBody body = iota
	nullBody
	emptyBody
)

func bodyOf(value []byte) body {
	switch {
	case value == nil:
		return nullBody
	case len(value) == 0:
		return emptyBody
	}
	return payloadBody
}

// shape is the part of a record that its value determines.
type shape struct {
	key []byte
	// headers end with the payload, unless the body has it.
	headers []kgo.RecordHeader
	body    body
}

// headerKeys are few, so that a record often has one of them twice.
var headerKeys = [...]string{"trace", "Trace", "", "größe", strings.Repeat("long-", 30)}

func shapeOf(v histories.Value, o original) (s shape) {
	const mostHeaders, oddBodyEvery = 4, 16
	draws := prng.New(prng.Hash(uint64(v)))
	s.key = drawBytes(draws)
	for range max(draws.Uint64()%(2*mostHeaders), mostHeaders-1) - (mostHeaders - 1) { // half have none
		key := headerKeys[draws.Uint64()%uint64(len(headerKeys))]
		s.headers = append(s.headers, kgo.RecordHeader{Key: key, Value: drawBytes(draws)})
	}
	if o.key != 0 {
		s.key = fmt.Append(nil, "key-", o.key)
	}
	switch odd := draws.Uint64() % (2 * oddBodyEvery); {
	case o.tombstone, odd == 0 && o.key == 0:
		s.body = nullBody
	case odd == 1:
		s.body = emptyBody
	}
	if s.body != payloadBody {
		s.headers = append(s.headers, kgo.RecordHeader{Key: histories.PayloadHeader, Value: histories.Payload(v, 0)})
	}
	return s
}

// drawBytes returns null, nothing, or bytes that are seldom UTF-8. Some lengths need a varint of two bytes.
func drawBytes(draws *prng.Stream) []byte {
	const null = -1
	sizes := [...]int{null, null, 0, 1, 4, 9, 16, 70}
	size := sizes[draws.Uint64()%uint64(len(sizes))]
	if size == null {
		return nil
	}
	b := make([]byte, size)
	draws.Read(b)
	return b
}

// value makes half of the payloads repetitive, because a producer sends a batch plain unless compression shrinks it.
func (s shape) value(v histories.Value, size int) []byte {
	switch {
	case s.body == nullBody:
		return nil
	case s.body == emptyBody:
		return []byte{}
	case v%2 == 0:
		return histories.PayloadFilledWith([]byte("reprise "), v, size)
	}
	return histories.Payload(v, size)
}
