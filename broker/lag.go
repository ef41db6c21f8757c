package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/coordinator"
	"github.com/reprise-mq/reprise/broker/replica"
)

// Lag counts only records that can still be read. Deleted records do not count, nor does anything
// after the last committed record below the stable offset.

// logPlace says where a partition's log is: on this node, on other nodes, or deleted with its
// topic.
type logPlace uint8

const (
	logElsewhere logPlace = iota
	logHere
	logDeleted // the topic is gone
)

// followerLag counts the committed entries that the leader's slowest follower still lacks. Entries
// that the leader has dropped do not count, because no follower will get them.
func followerLag(r *replica.Replica, s replica.Status) uint64 {
	dropped := uint64(0)
	if log := r.Store(); log != nil {
		dropped = uint64(log.First())
	}
	most := uint64(0)
	for _, follower := range s.Progress {
		most = max(most, uint64(s.Commit)-min(max(follower.Match, dropped), uint64(s.Commit)))
	}
	return most
}

// lagOf returns how many records a consumer group has yet to read. unknown is the number of
// partitions for which this node cannot tell: it has no replica of the partition, or the group has
// committed no offset there.
func (n *Node) lagOf(shard *coordinator.Shard, name string) (lag uint64, unknown int) {
	d, _ := shard.Describe(name)
	committed := make(map[consumergroup.Partition]bool, len(d.Offsets))
	for _, o := range d.Offsets {
		if o.Offset < 0 {
			continue // a Kafka client may commit that it has no position
		}
		committed[o.Partition] = true
		switch start, end, place := n.logOf(o.Partition); place {
		case logHere:
			lag += uint64(max(0, end-max(start, o.Offset)))
		case logElsewhere:
			unknown++
		}
	}
	for _, m := range d.Members {
		for _, p := range slices.Concat(m.Keeps, m.Gives) {
			if committed[p] {
				continue
			}
			// The group has committed no offset here, so its lag is unknown. But if the log is
			// empty or deleted, nothing is left to read.
			if start, end, place := n.logOf(p); place == logElsewhere || place == logHere && start < end {
				unknown++
			}
		}
	}
	return lag, unknown
}

// logOf returns the start and end offsets of a partition's log. The third result says whether the
// log is on this node, only on others, or deleted; the offsets are valid only in the first case.
func (n *Node) logOf(p consumergroup.Partition) (start, end api.Offset, place logPlace) {
	t := n.meta.state.TopicByID(p.Topic)
	if t == nil && p.Topic <= n.meta.state.LastTopic() {
		return 0, 0, logDeleted
	}
	if t == nil || int(p.Number) >= len(t.Partitions) {
		return 0, 0, logElsewhere
	}
	g := n.local.groups[t.Partitions[p.Number].Group]
	if g == nil || g.replica == nil || !g.hasRecords() {
		return 0, 0, logElsewhere
	}
	state := g.partition().state
	return state.LogStart(), state.CommittedEnd(), logHere
}
