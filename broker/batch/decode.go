package batch

import "github.com/reprise-mq/reprise/broker/api"

// Records returns the records of exactly one batch. Record i has the offset Info.BaseOffset + i.
// Keys and values alias data unless the batch is compressed.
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

// Visit calls visit with each record of exactly one batch, in order. Keys and values alias data
// unless the batch is compressed. After an error, the caller must discard the records that it got.
func Visit(data []byte, codecs Codecs, visit func(api.Offset, Record)) error {
	info, err := Parse(data)
	if err != nil {
		return err
	}
	plain, err := codecs.decompress(info.Compression, data[headerSize:], MaxBytes)
	if err != nil {
		return err
	}
	c := cursor{data: plain}
	var headers headerReader
	for i := range info.Count {
		r := Record{Timestamp: info.BaseTimestamp + c.open(i), Key: c.field(), Value: c.field()}
		if count := c.number(); count > 0 {
			r.Headers = headers.read(&c, count, int(info.Count-i))
		}
		if !c.close() {
			return corruptError("malformed record")
		}
		visit(info.BaseOffset+api.Offset(i), r)
	}
	if c.left() > 0 {
		return corruptError("bytes after the last record")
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
