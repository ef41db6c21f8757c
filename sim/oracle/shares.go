package oracle

import "github.com/reprise-mq/reprise/broker/api"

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
