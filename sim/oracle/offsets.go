package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

// nextOffset returns the offset after those that a frame takes.
func nextOffset(f *segment.Frame) api.Offset {
	switch f.Kind {
	case segment.KindRecords:
		return f.Base + api.Offset(f.Count)
	case segment.KindLeap:
		return f.Base + api.Offset(f.Count)<<31
	}
	return f.Base
}

// batchesOf returns the batch of a produce, or the batches of a restored range.
func batchesOf(command []byte) (batches []byte, restored bool) {
	if r, ok := partition.RangeOf(command); ok {
		return r.Batches, true
	}
	batches, _ = partition.Batch(command)
	return batches, false
}

// locate adds the batches of a command to g.records. at describes its entry.
func (g *group) locate(command []byte, at located) {
	rest, restored := batchesOf(command)
	if !restored || g.machine.partition() == nil {
		at.batch = rest
		g.records = append(g.records, at)
		return
	}
	for len(rest) > 0 {
		at.batch, rest, _ = batch.Next(rest) // the partition has taken them
		at.base, _ = batch.Position(at.batch)
		at.count = int32(batch.End(at.batch) - at.base)
		g.records = append(g.records, at)
	}
}
