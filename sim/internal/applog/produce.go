package applog

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"reflect"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// batchKey recognizes a batch in a log: by its producer if it is idempotent, otherwise by its bytes.
type batchKey struct {
	producer batch.Producer
	count    int32
	sum      uint32
}

func keyOf(data []byte) (_ batchKey, valid bool) {
	const setByNode = 21 // the part of the header that the checksum does not cover
	info, err := batch.Parse(data)
	if err != nil || info.Control {
		return batchKey{}, false
	}
	key := batchKey{producer: batch.Producer{ID: info.Producer, Epoch: info.Epoch, Sequence: info.Sequence}, count: info.Count}
	if key.producer == batch.NoProducer {
		key.sum = batch.Sum(data[setByNode:])
	}
	return key, true
}

func (r *Recorder) produce(in *Instance, connection env.Endpoint, q *api.ProduceRequest) func(*api.Response) {
	p := r.partition(q.Topic, q.Partition)
	key, valid := keyOf(q.Batch)
	if p == nil || !valid {
		return nil
	}
	b := r.retried(p, key, q.Batch)
	if b == nil {
		if b = r.decode(p, q.Batch); b == nil {
			return nil
		}
		if p.sent[key], b.Idempotent = append(p.sent[key], b), key.producer != batch.NoProducer; !b.Idempotent {
			p.noteAttempt(in, connection, b)
		}
	}
	sent := r.add(Event{Kind: Sent, By: in, Partition: p.Partition, Records: b.Records})
	if q.Transactor != nil && b.Transaction == nil {
		b.Transaction = &Transaction{ID: q.Transactor.TransactionalId, Begin: sent} // until readTail knows which it is
	}
	b.Sent, sent.Transaction = cmp.Or(b.Sent, sent), b.Transaction
	if q.Acks == api.Acks_NONE {
		in.NoAcks = true
		return nil
	}
	return func(a *api.Response) {
		if a.Error == nil && b.Idempotent && len(p.sent[key]) > 1 {
			r.readTail(p)
			if other := p.stored[api.Offset(a.GetProduce().GetBaseOffset())]; other != b && slices.Contains(p.sent[key], other) {
				b.TakenFor = other
			}
		}
		r.produced(p, sent, a)
	}
}

// retried returns the idempotent batch that data repeats, or nil.
func (r *Recorder) retried(p *partition, key batchKey, data []byte) *Batch {
	const maxRivals = 100 // a producer whose batches are all refused may use one sequence without end
	if rivals := p.sent[key]; key.producer != batch.NoProducer {
		for _, b := range slices.Backward(rivals[max(len(rivals)-maxRivals, 0):]) {
			if r.repeats(b, data) {
				return b
			}
		}
	}
	return nil
}

// repeats reports whether data has the records of b. A producer may reuse the sequence of a refused batch.
func (r *Recorder) repeats(b *Batch, data []byte) bool {
	records, _ := r.records(data)
	return slices.EqualFunc(b.Records, records, func(x *Record, y batch.Record) bool { return digest(x.Record) == digest(y) })
}

// decode returns nil for a batch that no node accepts.
func (r *Recorder) decode(p *partition, data []byte) *Batch {
	records, err := r.records(bytes.Clone(data))
	if err != nil || len(records) == 0 {
		return nil
	}
	b := &Batch{}
	for _, record := range records {
		b.Records = append(b.Records, &Record{Record: record, Partition: p.Partition, Offset: -1, Batch: b})
		r.spend(1, len(record.Key)+len(record.Value))
		for _, h := range record.Headers {
			r.spend(0, len(h.Key)+len(h.Value))
		}
	}
	return b
}

// records returns the records of a batch as the account has them.
func (r *Recorder) records(data []byte) ([]batch.Record, error) {
	records, err := batch.Records(data, r.run.Oracle.Codecs)
	if r.Decode != nil {
		for i, record := range records {
			records[i].Key = r.decodePart(record.Key, record.Headers, "__key_schema_id")
			records[i].Value = r.decodePart(record.Value, record.Headers, "__value_schema_id")
		}
	}
	return records, err
}

// decodePart decodes a key or value. Confluent's serializers can move its prefix, which names its schema and its
// type, into a header.
func (r *Recorder) decodePart(data []byte, headers []batch.Header, prefixHeader string) []byte {
	for _, h := range slices.Backward(headers) {
		if h.Key != prefixHeader || data == nil {
			continue
		}
		whole := slices.Concat(h.Value, data)
		if decoded := r.Decode(whole); !bytes.Equal(decoded, whole) {
			return decoded
		}
		break // of several such headers, deserializers take the last
	}
	return r.Decode(data)
}

func (r *Recorder) produced(p *partition, sent *Event, a *api.Response) {
	b, base := sent.Records[0].Batch, api.Offset(a.GetProduce().GetBaseOffset())
	if a.Error != nil {
		b.Refused = r.follow(sent, Refused, -1)
		b.Refused.Code = a.Error.Code
		return
	}
	if base >= 0 && p.stored[base] == nil && b.Stored == nil {
		r.store(p, b, base)
	}
	if r.readTail(p); !sent.By.NoAcks {
		b.Acknowledged = cmp.Or(b.Acknowledged, r.follow(sent, Acknowledged, base))
	}
}

// readTail takes in the batches that the oracle has learned of. It may lag behind a node's answers.
func (r *Recorder) readTail(p *partition) {
	if r.closed {
		return
	}
	r.run.Oracle.Tail(p.group, p.tail, func(base api.Offset, data []byte, id oracle.Transaction) {
		p.tail = base + 1
		b := r.locate(p, base, data)
		if b == nil {
			return
		}
		if r.borrow(b, data); b.Transaction != nil {
			t := r.transaction(id, b.Transaction.ID, b.Sent)
			b.Transaction, b.Sent.Transaction, b.Stored.Transaction = t, t, t
		}
	})
}

// borrow lets the records of b use the oracle's copy of their batch, which frees their own.
func (r *Recorder) borrow(b *Batch, data []byte) {
	if batch.CompressionOf(data) != batch.None {
		return
	}
	records, _ := batch.Records(data, r.run.Oracle.Codecs) // the oracle has checked the batch
	for i, stored := range records[:min(len(records), len(b.Records))] {
		if own := &b.Records[i].Record; reflect.DeepEqual(*own, stored) {
			*own = stored
		}
	}
}

// locate returns the batch that a log has at an offset, or nil if no produce has brought it.
func (r *Recorder) locate(p *partition, base api.Offset, data []byte) *Batch {
	if b := p.stored[base]; b != nil {
		return b
	}
	key, _ := keyOf(data)
	if len(p.sent[key]) > 1 {
		if b := r.retried(p, key, data); b != nil && b.Stored == nil {
			r.store(p, b, base)
			return b
		}
	}
	for list := p.sent[key]; len(list) > 0; list = list[1:] {
		if b := list[0]; b.Stored == nil && (len(list) == 1 || b.Refused == nil || !b.Refused.Code.Definite()) {
			p.sent[key] = list
			r.store(p, b, base)
			return b
		}
	}
	return nil
}

func (r *Recorder) store(p *partition, b *Batch, base api.Offset) {
	for i, record := range b.Records {
		record.Offset = base + api.Offset(i)
	}
	p.stored[base], b.Stored = b, r.follow(b.Sent, Stored, base)
	if p.newest = max(p.newest, base); base >= p.tail && !slices.Contains(r.lagging, p) {
		r.lagging = append(r.lagging, p)
	}
	all := r.log.Stored[p.Partition]
	r.log.Stored[p.Partition] = slices.Insert(all, len(all)-len(From(all, base)), b.Records...)
}

// From returns the records from an offset on. They must be in the order of their offsets.
func From(records []*Record, offset api.Offset) []*Record {
	i, _ := slices.BinarySearchFunc(records, offset, func(r *Record, o api.Offset) int { return cmp.Compare(r.Offset, o) })
	return records[i:]
}

// content is a record of an instance, without its timestamp.
type content struct {
	by     *Instance
	digest [sha256.Size]byte
}

func digest(r batch.Record) [sha256.Size]byte {
	return sha256.Sum256(append(fmt.Appendf(nil, "%x %x ", r.Key, r.Headers), r.Value...))
}

// attempt is the last time that a content was sent.
type attempt struct {
	*Record
	connection env.Endpoint
	// common: the instance also repeats this content when nothing has failed.
	common bool
}

// noteAttempt sets RetryOf. A client retries only after an error or on a new connection. It may batch
// the records differently then, and some clients renew the timestamps.
func (p *partition) noteAttempt(in *Instance, connection env.Endpoint, b *Batch) {
	for _, record := range b.Records {
		key := content{in, digest(record.Record)}
		last, seen := p.attempts[key]
		retry := seen && (last.Batch.Refused != nil || last.connection != connection) &&
			(last.Timestamp == record.Timestamp || !last.common && p.lastOn[last.connection] == last.Batch)
		if retry {
			record.RetryOf = cmp.Or(last.RetryOf, last.Record)
		}
		p.attempts[key] = attempt{record, connection, last.common || seen && !retry}
	}
	p.lastOn[connection] = b
}
