package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// producer holds a client's partition writers: one for each combination of partition and
// acknowledgement mode in use.
type producer struct {
	client  *Client
	writers map[writerKey]*partitionWriter
	// scheduled lists, without duplicates, the writers that have work to do in the next Flush.
	// spare is an empty slice that the pump method swaps with it, so that both arrays are reused.
	scheduled, spare []*partitionWriter
	// records is a scratch buffer in which encode collects the records of a batch.
	records []batch.Record
	buffers batchBuffers
	// transactions counts the transactions that the client has begun.
	transactions uint64
}

type writerKey struct {
	topic     string
	partition api.Partition
	mode      Mode
	// transaction is Transaction.serial, or 0 outside transactions.
	transaction uint64
}

// writer returns the writer for a key, and makes it if there is none. If there are too many writers
// already, it returns nil.
func (p *producer) writer(key writerKey) *partitionWriter {
	w := p.writers[key]
	if w == nil && len(p.writers) < maxWriters {
		w = p.newWriter(key)
		p.writers[key] = w
	}
	return w
}

func (p *producer) newWriter(key writerKey) *partitionWriter {
	w := &partitionWriter{client: p.client, key: key, expireAt: never, limit: p.client.config.BatchBytes}
	w.schedule = func() { p.schedule(w) }
	w.remove = func() { delete(p.writers, key) }
	w.writerTo = func(other api.Partition) *partitionWriter {
		return p.writer(writerKey{key.topic, other, key.mode, key.transaction})
	}
	w.timer.Do = w.schedule
	return w
}

// schedule marks a writer, so that the next Flush calls its pump method.
func (p *producer) schedule(w *partitionWriter) {
	if !w.scheduled {
		w.scheduled = true
		p.scheduled = append(p.scheduled, w)
	}
}

// pump lets each scheduled writer build and send the batches that are due. A writer that is
// scheduled during this call waits for the next call.
func (p *producer) pump() {
	writers := p.scheduled
	p.scheduled, p.spare = p.spare, nil
	for _, w := range writers {
		w.scheduled = false
		w.pump()
	}
	clear(writers)
	p.spare = writers[:0]
}

// encode encodes the records of the given calls as one batch, and returns it with the number of
// records. bytes is the estimated size of the records.
func (p *producer) encode(calls []*produceCall, bytes int, identity batch.Producer) (data []byte, count int) {
	records := p.records
	for _, call := range calls {
		records = append(records, call.records...)
	}
	buffer := p.buffers.take(bytes)
	if buffer != nil {
		p.client.config.traceMark("client recycled the buffer of a batch")
	}
	codec := p.client.config.Codec
	if p.client.cluster.level < codec.ID().Level() {
		codec = batch.Plain{} // some nodes may not know the codec yet
	}
	data, err := batch.EncodeInto(buffer, records, identity, codec)
	if err != nil { // the codec has made the batch larger
		data, err = batch.EncodeInto(buffer, records, identity, batch.Plain{})
	}
	if err != nil {
		panic(fmt.Sprintf("core: a batch of %d bytes, bounded by %d, is too large", encodedSize(records), batch.LargestBytes))
	}
	clear(records)
	p.records = records[:0]
	return data, len(records)
}

// topics returns the topics that the client writes to.
func (p *producer) topics() map[string]bool {
	topics := map[string]bool{}
	for _, key := range slices.SortedFunc(maps.Keys(p.writers), compareWriterKeys) {
		topics[key.topic] = true
	}
	return topics
}

func compareWriterKeys(a, b writerKey) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition), cmp.Compare(a.mode, b.mode), cmp.Compare(a.transaction, b.transaction))
}
