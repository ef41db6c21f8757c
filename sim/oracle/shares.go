package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// Deliverable reports whether a share group has to get the record at an offset of a partition, now or later.
// That is not so for a marker, nor for a record that is deleted or compacted away.
func (o *Oracle) Deliverable(id api.GroupID, offset api.Offset, readCommitted bool) bool {
	g := o.groups[id]
	batches := g.batchesFrom(offset)
	if len(batches) == 0 {
		return true
	}
	status := g.statusOf(batches[0])
	hidden := status == control || status == aborted && (readCommitted || offset < g.clean.point)
	return !hidden && offset >= o.LogStart(id) && !o.Cleaned(id, offset)
}

// BeginsBatch reports whether a record was the first of its batch, and compaction has not removed it.
func (o *Oracle) BeginsBatch(id api.GroupID, offset api.Offset) bool {
	batches := o.groups[id].batchesFrom(offset)
	return len(batches) > 0 && batches[0].base == offset && !o.Cleaned(id, offset)
}

// RecordAt returns the record that a partition's committed log has given an offset, even if it is gone by now.
func (o *Oracle) RecordAt(id api.GroupID, offset api.Offset, codecs batch.Codecs) (record batch.Record, found bool) {
	g := o.groups[id]
	if g == nil {
		return record, false
	}
	batches := g.batchesFrom(offset)
	if len(batches) == 0 {
		return record, false
	}
	first, _ := batch.Position(batches[0].batch)
	err := batch.Visit(batches[0].batch, codecs, func(at api.Offset, r batch.Record) {
		if batches[0].base+at-first == offset {
			record = r
			found = true
		}
	})
	return record, found && err == nil
}

// AppliedOn returns how far a node is known to have applied a group's log since its start.
func (o *Oracle) AppliedOn(node env.Endpoint, id api.GroupID) api.Index {
	return o.hosts.byName[node].seen[id].applied
}
