package batch

import "github.com/reprise-mq/reprise/broker/api"

// Records returns the records of exactly one batch. Record i has the offset Info.BaseOffset + i,
// unless the batch is sparse. Keys and values alias data unless the batch is compressed.
func Records(data []byte, codecs Codecs) ([]Record, error) {
	records := make([]Record, 0, EstimateCount(data))
	if err := Visit(data, codecs, func(_ api.Offset, r Record) { records = append(records, r) }); err != nil {
		return nil, err
	}
	return records, nil
}

// EstimateCount estimates the number of records in concatenated batches, so that the caller can
// preallocate. The number is exact for valid batches without compression. A header may be corrupt,
// so its count is capped at the number of records that would fit into the batch uncompressed.
func EstimateCount(data []byte) int {
	count := 0
	for len(data) > 0 {
		first, rest, err := Next(data)
		if err != nil {
			break
		}
		count += int(min(order.Uint32(first[atCount:]), uint32(len(first)/minRecordSize)))
		data = rest
	}
	return count
}

// End returns the offset after the last record of a batch that Next has split off. It trusts the
// header, which Parse checks.
func End(data []byte) api.Offset {
	return api.Offset(order.Uint64(data)) + api.Offset(lastDelta(data)) + 1
}

// CompressionOf returns the compression that a batch's header names, and None if data is too short
// for a header.
func CompressionOf(data []byte) Compression {
	if len(data) < headerSize {
		return None
	}
	return Compression(data[atAttributes+1] & compressionBits)
}

// RetryKey returns a number that is equal for an idempotent batch and its retries, and hardly ever for two
// others. It is 0 for a batch without a producer. The batch need not be valid.
func RetryKey(data []byte) uint64 {
	if len(data) < headerSize || int64(order.Uint64(data[atProducerID:])) < 1 {
		return 0
	}
	return order.Uint64(data[atProducerID:])<<32 | uint64(order.Uint32(data[atSequence:]))
}

// AppendPlain appends a valid batch to dst without its compression. The error is ErrTooLarge if
// its records take more than limit bytes then. With an error, nothing is appended.
func AppendPlain(dst, data []byte, codecs Codecs, limit int) ([]byte, error) {
	out, err := codecs.decompress(append(dst, data[:headerSize]...), data, limit)
	if err != nil {
		return dst, err
	}
	sealAs(out[len(dst):], None)
	return out, nil
}

// Visit calls visit with each record of exactly one batch, in order. Keys and values alias data
// unless the batch is compressed. After an error, the caller must discard the records that it got.
func Visit(data []byte, codecs Codecs, visit func(api.Offset, Record)) error {
	d, err := NewDecoder(data, codecs)
	for err == nil && d.More() {
		var r Record
		offset := d.Offset()
		if err = d.Decode(&r); err == nil {
			visit(offset, r)
		}
	}
	return err
}

// Decoder reads the records of one batch one at a time, because a small record takes ten times its
// bytes once it is decoded. The zero Decoder has no records.
type Decoder struct {
	info    Info
	cursor  cursor
	headers headerReader
	// decoded counts the records that Decode has returned.
	decoded int32
	deltas  deltas
}

// NewDecoder checks exactly one batch as ParseStored does, and decompresses its records.
func NewDecoder(data []byte, codecs Codecs) (Decoder, error) {
	info, err := ParseStored(data)
	if err != nil {
		return Decoder{}, err
	}
	plain, err := codecs.decompress(nil, data, LargestBytes)
	if err != nil {
		return Decoder{}, err
	}
	return Decoder{info: info, cursor: cursor{data: plain}, deltas: deltasOf(data)}, nil
}

// NewUnpackedDecoder is NewDecoder for a caller that has decompressed the batch's records.
func NewUnpackedDecoder(data, plain []byte) (Decoder, error) {
	info, err := ParseStored(data)
	if err != nil {
		return Decoder{}, err
	}
	return Decoder{info: info, cursor: cursor{data: plain}, deltas: deltasOf(data)}, nil
}

// More reports whether a record is left.
func (d *Decoder) More() bool { return d.decoded < d.info.Count }

// Offset returns the offset of the next record.
func (d *Decoder) Offset() api.Offset { return d.info.BaseOffset + api.Offset(d.deltas.next) }

// Decompressed returns the bytes that decompression has allocated: 0 for a batch without
// compression.
func (d *Decoder) Decompressed() int {
	if d.info.Compression == None {
		return 0
	}
	return len(d.cursor.data)
}

// Decode reads the next record into r. Its key and values alias the batch, unless that is
// compressed. The only error is ErrCorrupt.
func (d *Decoder) Decode(r *Record) error {
	c := &d.cursor
	r.Timestamp = d.info.timestamp(c.open(d.deltas.next))
	r.Key, r.Value, r.Headers = c.field(), c.field(), nil
	if count := c.number(); count > 0 {
		r.Headers = d.headers.read(c, count, int(d.info.Count-d.decoded))
	}
	return d.endRecord()
}

func (d *Decoder) endRecord() error {
	d.decoded++
	d.deltas.advance(&d.cursor, d.info.Count-d.decoded)
	switch c := &d.cursor; {
	case !c.close():
		return invalidError("malformed record")
	case !d.More() && c.left() > 0:
		return invalidError("bytes after the last record")
	}
	return nil
}

// headerReader reads the headers of a batch's records with few allocations. It expects that the
// records have the same header keys, as they usually do.
type headerReader struct {
	// room is the unused rest of the last allocation. previous holds the headers that were read
	// last, so that the next record can reuse their key strings.
	room, previous []Header
}

// headersAtOnce limits how many record headers are allocated in one slice for several records to
// share.
const headersAtOnce = 256

// read reads the count headers of one record. When it allocates, it also makes room for the
// following records, assuming that they have as many headers. recordsLeft includes this record.
func (h *headerReader) read(c *cursor, count, recordsLeft int) []Header {
	if len(h.room) < count {
		h.room = make([]Header, count*max(1, min(recordsLeft, headersAtOnce/count)))
	}
	headers := h.room[:count:count]
	for i := range headers {
		key, value := c.header()
		if i < len(h.previous) && h.previous[i].Key == string(key) {
			headers[i] = Header{h.previous[i].Key, value}
		} else {
			headers[i] = Header{string(key), value}
		}
	}
	h.room, h.previous = h.room[count:], headers
	return headers
}
