package oracle

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// bound is one value that a topic's max.message.bytes has had.
type bound struct {
	// from is the time at which the value was committed.
	from env.Time
	// index is the entry of the meta log that set the value.
	index api.Index
	bytes int64
}

// boundGrace is how long a leader may accept batches under an old limit. After this time it has
// learned of the new limit, or that it is no longer the leader.
const boundGrace = 20 * env.Second

// noteBound notes the current size limit of a topic's batches.
func (l *logs) noteBound(t *Topic) {
	bytes, _ := l.Meta().Config(l.Meta().TopicByName(t.Name), meta.MaxMessageBytes)
	if n := len(t.bounds); n == 0 || t.bounds[n-1].bytes != bytes {
		t.bounds = append(t.bounds, bound{l.world.Now(), l.groups[api.MetaGroup].last(), bytes})
	}
}

// checkBound checks the size of a batch that a leader accepted. The leader may not know of a change
// of the limit yet. So an old limit still counts until the leader has applied the change and
// boundGrace has passed.
func (l *logs) checkBound(leader *host, g *group, index api.Index, data []byte) {
	if g.id == api.MetaGroup {
		return
	}
	data, batch := partition.Batch(data)
	p := l.Meta().PartitionOf(g.id)
	if !batch || p == nil {
		return
	}
	heard := leader.seen[api.MetaGroup].applied
	most := int64(0)
	bounds := l.topic(p.Topic.ID).bounds
	for i, b := range bounds {
		if i+1 == len(bounds) || bounds[i+1].from+boundGrace > l.world.Now() || bounds[i+1].index > heard {
			most = max(most, b.bytes)
		}
	}
	if int64(len(data)) > most {
		last := bounds[len(bounds)-1]
		known := ""
		if heard >= last.index {
			known = ", which includes that change"
		}
		l.fail(BatchTooLarge, leader.about(g.id).At(index),
			"%s: entry %d of group %d is a batch of %d bytes, and topic %s allows %d. "+
				"Its max.message.bytes became %d in meta's entry %d, %d ms ago, and %s has applied meta up to %d%s",
			leader.name, index, g.id, len(data), p.Topic.Name, most, last.bytes, last.index, millis(l.world.Now()-last.from), leader.name, heard, known)
	}
}
