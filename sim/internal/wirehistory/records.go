package wirehistory

import (
	"encoding/binary"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// records numbers the records that clients send, and recognizes them in logs and fetches.
type records struct {
	contents
	last histories.Value
	// senders has the produces of the batches with one key, oldest first.
	senders map[batchKey][]*operation
	placed  map[location]*operation
	fetches []fetch
	// bySum has the values of the latest batch with each checksum.
	bySum map[uint32][]histories.Value
}

// batchKey identifies an idempotent batch. Other batches have the same key if their bytes are equal.
type batchKey struct {
	partition checker.Key
	count     int32
	producer  batch.Producer
	// sum is 0 for an idempotent batch, because a retry may be encoded differently.
	sum uint32
}

// location is a batch at an offset.
type location struct {
	batchKey
	base api.Offset
}

// fetch is the answer to a fetch. Its records get their values when the run has ended, because a
// batch may be fetched before an acknowledgement tells which of several equal ones it is.
type fetch struct {
	from    api.Offset
	batches []location
	// records shares its memory with the event in the history.
	records []histories.Record
	// log is set if the partition is compacted. sums then has the checksums of the records.
	log  map[api.Offset]histories.Value
	sums []uint32
}

func newRecords(codecs batch.Codecs) records {
	return records{
		contents: contents{codecs, map[string]histories.Key{}, map[histories.Value]uint32{}, map[checker.Key]map[api.Offset]histories.Value{}},
		senders:  map[batchKey][]*operation{}, placed: map[location]*operation{}, bySum: map[uint32][]histories.Value{},
	}
}

func keyOf(partition checker.Key, info batch.Info, data []byte) batchKey {
	key := batchKey{partition: partition, count: info.Count, producer: batch.Producer{ID: info.Producer, Epoch: info.Epoch, Sequence: info.Sequence}}
	if key.producer == batch.NoProducer {
		key.sum = checksum(data)
	}
	return key
}

// checksum returns the CRC in a batch's header. It covers no field that a node sets.
func checksum(data []byte) uint32 {
	const position = 17
	return binary.BigEndian.Uint32(data[position:])
}

// sent numbers the records of a produce, and returns it. For a retry it returns the first attempt
// instead, and for a malformed batch nil.
func (r *records) sent(o *operation, data []byte) *operation {
	info, err := batch.Parse(data)
	if err != nil || info.Count > batch.MaxUnpackedBytes {
		return nil
	}
	o.batch = keyOf(o.partition(), info, data)
	if earlier := r.senders[o.batch]; len(earlier) > 0 && o.batch.producer != batch.NoProducer {
		return earlier[0]
	}
	for range info.Count {
		r.last++
		o.Values = append(o.Values, r.last)
	}
	r.describe(o, data)
	r.senders[o.batch] = append(r.senders[o.batch], o)
	r.bySum[checksum(data)] = o.Values
	if info.Transactional {
		plain := slices.Clone(data)
		batch.ClearTransactional(plain) // as our own client fetches it
		r.bySum[checksum(plain)] = o.Values
	}
	return o
}

// valuesOf returns the values of a batch, for display.
func (r *records) valuesOf(data []byte) []histories.Value {
	if len(data) < batch.Overhead {
		return nil
	}
	return r.bySum[checksum(data)]
}

// place notes the offset of a produce's batch.
func (r *records) place(o *operation, base api.Offset) {
	r.placed[location{o.batch, base}], o.placed = o, true
}

// fetched returns room for the records in the answer to a fetch. identifyFetched fills it. If a gap
// follows the records, next is where it ends.
func (r *records) fetched(o *operation, answer *api.FetchResponse) (_ []histories.Record, next api.Offset) {
	f, filter := fetch{from: o.Offset, log: r.logs[o.partition()]}, abortFilter{answer.GetAborted(), map[api.ProducerID]bool{}}
	for batches := answer.GetBatches(); len(batches) > 0; {
		data, rest, _ := batch.Next(batches) // after an error, Parse fails too
		info, err := batch.ParseStored(data)
		if err != nil {
			return []histories.Record{{Offset: o.Offset, Value: histories.Unreadable, Corrupt: true}}, 0
		}
		if batches, next = rest, 0; filter.drops(info) {
			next = info.BaseOffset + api.Offset(info.Count)
			continue
		}
		if f.log != nil {
			r.addSums(&f, data)
			continue
		}
		f.batches = append(f.batches, location{keyOf(o.partition(), info, data), info.BaseOffset})
		for offset := max(info.BaseOffset, f.from); offset < info.BaseOffset+api.Offset(info.Count); offset++ {
			f.records = append(f.records, histories.Record{Offset: offset})
		}
	}
	r.fetches = append(r.fetches, f)
	return f.records, max(next, api.Offset(answer.GetNextOffset()))
}

func (r *records) identifyFetched() {
	for _, f := range r.fetches {
		if f.log != nil {
			r.identify(f)
			continue
		}
		list := f.records[:0]
		for _, at := range f.batches {
			list = r.appendBatch(list, at, f.from)
		}
	}
}

// appendBatch appends the records of a batch to a list, except those below an offset.
func (r *records) appendBatch(list []histories.Record, at location, from api.Offset) []histories.Record {
	sender := r.senderOf(at)
	for offset := max(at.base, from); offset < at.base+api.Offset(at.count); offset++ {
		record := histories.Record{Offset: offset, Value: histories.Unreadable, Corrupt: true}
		if sender != nil {
			record = histories.Record{Offset: offset, Value: sender.Values[offset-at.base]}
		}
		list = append(list, record)
	}
	return list
}

// senderOf returns the produce that has put a batch at an offset, or nil if nobody sent the batch.
// Without an acknowledgement it takes the oldest produce that has no offset, because that one fits
// whenever a later one does. If all have an offset it takes the last, and the checker sees a duplicate.
func (r *records) senderOf(at location) *operation {
	if list := r.senders[at.batchKey]; r.placed[at] == nil && len(list) > 0 {
		for len(list) > 1 && list[0].placed {
			list = list[1:]
		}
		r.senders[at.batchKey] = list
		r.place(list[0], at.base)
	}
	return r.placed[at]
}
