package oracle

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
)

// boundGrace is how long a leader may accept batches under an old limit. After this time it has
// learned of the new limit, or that it is no longer the leader.
const boundGrace = 20 * env.Second

// kafkaDefaultBytes is the default of max.message.bytes for Kafka's clients. An entry does not say which
// protocol brought it.
const kafkaDefaultBytes = 1_048_588

// checkBound checks the size of a batch that a leader accepted. The leader may not know of a change
// of the limit yet. So an old limit still counts until the leader has applied the change and
// boundGrace has passed.
func (l *logs) checkBound(leader *host, g *group, index api.Index, entry []byte) {
	if g.id == api.MetaGroup {
		return
	}
	data, ok := partition.Batch(entry)
	t, _ := l.topicOf(g.id)
	if !ok || t == nil || t.Name == api.GroupsTopic || batch.IsControl(data) {
		return
	}
	l.checkIntake(leader, g, index, entry)
	heard := leader.seen[api.MetaGroup].applied
	most := slices.Max(l.possible(t, messageBytes, func(o *order) bool {
		return o.settled && o.index <= heard && o.acked+boundGrace <= l.world.Now()
	}))
	if most == l.orders.defaults[messageBytes] {
		most = kafkaDefaultBytes
	}
	if int64(len(data)) > most {
		l.fail(BatchTooLarge, leader.about(g.id).At(index),
			"%s: entry %d of group %d is a batch of %d bytes, and topic %s allows %d. "+
				"No higher max.message.bytes was in force in the last %d ms, and %s has applied meta up to %d, which includes the change",
			leader.name, index, g.id, len(data), t.Name, most, millis(boundGrace), leader.name, heard)
	}
}
