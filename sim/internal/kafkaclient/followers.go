package kafkaclient

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// StaleFollower is the violation of a follower that serves an outdated log, or that keeps its readers
// waiting while it is behind.
const StaleFollower oracle.Name = "stale-follower"

// starvationTicks is how long a follower may let a reader wait for a committed record. The longest case is
// a follower that is cut off together with its leader: that one steps down, and then the follower misses it.
const starvationTicks = 120

// following is what a consumer needs to read from followers (KIP-392).
type following struct {
	// rack is empty if the consumer reads only from leaders.
	rack string
	// sources has the partitions that are read from another node than their leader.
	sources map[place]env.Endpoint
	// starved has the partitions whose last answer lacked a committed record.
	starved map[place]starvation
	// served has the offset of each partition's last fetch that got records or a referral.
	served map[servedAt]api.Offset
}

type servedAt struct {
	place
	conn *conn
}

// starvation says for how long a node has let a reader wait, although the log had reached the offset end.
type starvation struct {
	node   env.Endpoint
	end    api.Offset
	waited env.Time
}

// floor has the lowest log start and end that an answer may show, and the oldest metadata that it may follow from.
type floor struct {
	start, end api.Offset
	meta       api.Index
}

// drawRack gives most consumers a rack, if the plan has the habit.
func (r *consumer) drawRack() {
	if p := r.Run.Plan; p.Habits.Followers && r.random.Chance(3, 4) {
		rack := cmp.Or(p.RackOf(int(r.random.Between(1, int64(p.Nodes)))), "elsewhere")
		r.following = following{rack, make(map[place]env.Endpoint), make(map[place]starvation), make(map[servedAt]api.Offset)}
		r.floors[kmsg.Fetch] = 11
	}
}

// sourceOf returns the address at which a partition is read, or "" if its leader is unknown.
func (r *consumer) sourceOf(partition place) env.Endpoint {
	if l, known := r.leaders[partition]; known {
		return cmp.Or(r.sources[partition], l.address)
	}
	return ""
}

// strays draws whether the consumer turns to any node, as if a leader had named it long ago.
func (r *consumer) strays() bool { return r.rack != "" && !r.Run.Healed() && r.random.Chance(1, 5) }

// floorAt returns what is committed now. Only a deposed leader may serve less to a later fetch.
func (r *consumer) floorAt(c *conn, partition place) floor {
	o, id := r.Run.Oracle, r.Run.GroupOf(partition)
	if r.rack == "" || r.Run.Plan.Unrestricted || o.MayBeDeposed(c.stream.Peer(), id) {
		return floor{}
	}
	start, end := o.LeastBounds(id)
	return floor{start, end, r.Run.MetaApplied(c.stream.Peer())}
}

// follow judges the answer to a fetch, and chooses the node for the next one.
func (r *consumer) follow(at reading, p *kmsg.FetchResponseTopicPartition) {
	before := r.starved[at.partition]
	delete(r.starved, at.partition)
	switch {
	case p.ErrorCode != 0:
		delete(r.sources, at.partition)
	case p.PreferredReadReplica >= 0:
		r.referred(at, p)
		r.noteRackRead(at, true)
	case r.rack == "":
	case len(p.RecordBatches) > 0:
		r.checkFresh(at, p)
		r.noteRackRead(at, false)
	case api.Offset(p.HighWatermark) < at.floor.end:
		r.starve(at, before, api.Offset(p.HighWatermark))
	}
}

// noteRackRead reports the fetches at which a leader must have chosen the reader's replica. Within a session it
// does so only for a new position, and one that has a minimum of bytes has often been awaited already.
func (r *consumer) noteRackRead(at reading, referred bool) {
	if r.Run.RackRead == nil || r.rack == "" {
		return
	}
	key := servedAt{at.partition, at.conn}
	if referred || !r.Run.Plan.Habits.FetchSessions || r.minBytes == 1 && r.served[key] != at.offset {
		r.Run.RackRead(at.conn.stream.Peer(), r.Run.GroupOf(at.partition), r.rack, r.Run.World.Agenda.Now()-at.sent, referred)
	}
	r.served[key] = at.offset
}

// referred follows a leader's preferred read replica. If that node is unknown, the client asks for metadata.
func (r *consumer) referred(at reading, p *kmsg.FetchResponseTopicPartition) {
	i := slices.IndexFunc(r.brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == p.PreferredReadReplica })
	if i < 0 {
		delete(r.leaders, at.partition)
		return
	}
	b := r.brokers[i]
	switch {
	case len(p.RecordBatches) > 0:
		at.conn.reject("sends a reader of %v to node %d, and gives it records, too", at.partition, b.NodeID)
	case r.rack == "" || b.Rack != nil && *b.Rack != r.rack && !r.Run.Oracle.ExcusesRack(api.NodeID(b.NodeID), r.rack, at.floor.meta):
		at.conn.reject("sends a reader of %v to node %d, which is not in its rack %q", at.partition, b.NodeID, r.rack)
	case address(b.Host, b.Port) == at.conn.key.address:
		// The node that answers has taken over that address. A real client learns this when its metadata expires.
		delete(r.sources, at.partition)
		delete(r.leaders, at.partition)
	default:
		r.sources[at.partition] = address(b.Host, b.Port)
	}
}

func (r *consumer) checkFresh(at reading, p *kmsg.FetchResponseTopicPartition) {
	if node := at.conn.stream.Peer(); api.Offset(p.LogStartOffset) < at.floor.start || api.Offset(p.HighWatermark) < at.floor.end {
		r.fail(StaleFollower, r.about(at.partition).On(node), "%s serves offset %d of %v from a log with the offsets %d to %d; before the fetch, the log had %d to %d",
			node, at.offset, at.partition, p.LogStartOffset, p.HighWatermark, at.floor.start, at.floor.end)
	}
}

// starve adds up the waits of fetches, and not the time between them, because the node may have been paused.
func (r *consumer) starve(at reading, s starvation, shown api.Offset) {
	if node := at.conn.stream.Peer(); s.node != node || shown >= s.end {
		s = starvation{node: node, end: at.floor.end}
	}
	patience := starvationTicks * env.Time(r.Run.Plan.Config.TickMillis) * env.Millisecond
	s.waited += min(r.Run.World.Agenda.Now()-at.sent, at.wait, patience/10)
	if r.starved[at.partition] = s; s.waited > patience {
		r.fail(StaleFollower, r.about(at.partition).On(s.node), "%s has let a reader of %v wait for %d ms at offset %d, although the log had reached %d",
			s.node, at.partition, s.waited/env.Millisecond, at.offset, s.end)
	}
}
