package conformance_test

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Positions in a record batch. The tests do not use broker/batch, because it is under test.
const (
	afterLength = 12
	afterCRC    = 21
	afterHeader = 61
)

// controlBit is the attribute of a transaction's marker.
const controlBit = 1 << 5

// A batchSpec is what a script says about a batch. The header is right unless the script sets it.
type batchSpec struct {
	kmsg.RecordBatch
	Values  []string
	Times   []int64 // the timestamp delta of each record
	Deltas  []int32 // the offset delta of each record
	Key     []byte
	Headers []kmsg.Header
	Codec   string
	Copies  int // of the whole batch
}

func (r *run) batch(fields []term) []byte {
	spec := batchSpec{Copies: 1, Times: []int64{0}}
	r.setFields(reflect.ValueOf(&spec).Elem(), fields)
	codec, payload := r.compress(spec.Codec, spec.records())
	r.payloads[string(payload)] = r.formatText(strings.Join(spec.Values, ","))
	first, count := cmp.Or(spec.FirstTimestamp, r.start), int32(len(spec.Values))
	spec.RecordBatch = kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: codec, LastOffsetDelta: count - 1,
		FirstTimestamp: first, MaxTimestamp: first + slices.Max(spec.Times),
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: count, Records: payload,
	}
	r.setFields(reflect.ValueOf(&spec).Elem(), fields)
	spec.Length = cmp.Or(spec.Length, int32(afterHeader-afterLength+len(spec.Records)))
	spec.CRC = cmp.Or(spec.CRC, checksum(spec.AppendTo(nil)))
	return bytes.Repeat(spec.AppendTo(nil), spec.Copies)
}

func (spec *batchSpec) records() (encoded []byte) {
	for i, value := range spec.Values {
		record := kmsg.Record{OffsetDelta: int32(i), Key: spec.Key, Value: []byte(value), Headers: spec.Headers}
		if i < len(spec.Times) {
			record.TimestampDelta64 = spec.Times[i]
		}
		if i < len(spec.Deltas) {
			record.OffsetDelta = spec.Deltas[i]
		}
		record.Length = int32(len(record.AppendTo(nil)) - 1)
		encoded = record.AppendTo(encoded)
	}
	return encoded
}

func (r *run) compress(codec string, records []byte) (attributes int16, payload []byte) {
	switch codec {
	case "":
	case "gzip":
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		w.Write(records)
		r.check(w.Close())
		return 1, packed.Bytes()
	case "snappy":
		return 2, snappy.Encode(nil, records)
	case "xerial": // snappy as Java frames it
		return 2, append([]byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"), withSize(snappy.Encode(nil, records))...)
	case "lz4": // a frame with one stored block
		head := binary.LittleEndian.AppendUint32([]byte("\x04\x22\x4d\x18\x60\x40\x82"), uint32(len(records))|1<<31)
		return 3, slices.Concat(head, records, make([]byte, 4))
	case "zstd":
		w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		r.check(err)
		return 4, w.EncodeAll(records, nil)
	default:
		r.t.Fatalf("%s: unknown codec %q", r.step.place, codec)
	}
	return 0, records
}

func checksum(batch []byte) int32 {
	return int32(crc32.Checksum(batch[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
}

// formatBatches shows fetched batches. Their records show as values only if they are byte for byte
// those of a batch that was sent.
func (r *run) formatBatches(data []byte) string {
	var batches []string
	for len(data) > 0 {
		var b kmsg.RecordBatch
		if b.ReadFrom(data) != nil {
			batches = append(batches, "partial")
			break
		}
		if r.step.lists("show", "records") {
			batches = append(batches, r.formatRecords(b)...)
		} else {
			batches = append(batches, r.formatBatch(b))
		}
		data = data[afterLength+b.Length:]
	}
	return "[" + strings.Join(batches, " ") + "]"
}

// formatRecords shows the records of an uncompressed batch that the broker has written itself. How such records are
// divided into batches depends on timing.
func (r *run) formatRecords(b kmsg.RecordBatch) (records []string) {
	field := func(data []byte) string {
		if data == nil {
			return "null"
		}
		return r.formatText(string(data))
	}
	for data := b.Records; len(data) > 0; {
		var record kmsg.Record
		r.check(record.ReadFrom(data))
		data = data[len(record.AppendTo(nil)):]

		var headers []string
		for _, h := range record.Headers {
			headers = append(headers, h.Key+"="+field(h.Value))
		}
		written := b.FirstTimestamp + record.TimestampDelta64
		records = append(records, fmt.Sprintf("{Attributes=%d ProducerID=%d Recent=%t Key=%s Value=%s Headers=%v}",
			b.Attributes, b.ProducerID, time.Since(time.UnixMilli(written)).Abs() < 10*time.Minute,
			field(record.Key), field(record.Value), headers))
	}
	return records
}

// formatBatch leaves out the fields that are as in a plain batch.
func (r *run) formatBatch(b kmsg.RecordBatch) string {
	usual := reflect.ValueOf(kmsg.RecordBatch{
		FirstOffset: -1, Length: b.Length, PartitionLeaderEpoch: max(b.PartitionLeaderEpoch, 0), Magic: 2,
		CRC: checksum(b.AppendTo(nil)), LastOffsetDelta: b.NumRecords - 1, FirstTimestamp: r.start, MaxTimestamp: r.start,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1,
	})
	text := "{"
	for field, v := range reflect.ValueOf(b).Fields() {
		if v.CanInt() && v.Int() != usual.FieldByName(field.Name).Int() {
			text += field.Name + "=" + r.format(field.Name, v) + " "
		}
	}
	var marker kmsg.Record
	if b.Attributes&controlBit != 0 && marker.ReadFrom(b.Records) == nil {
		// The value ends with the coordinator's epoch, which depends on elections.
		return text + fmt.Sprintf("Marker=%x ValueBytes=%d}", marker.Key, len(marker.Value))
	}
	return text + "Values=" + cmp.Or(r.payloads[string(b.Records)], fmt.Sprintf("%x", b.Records)) + "}"
}
