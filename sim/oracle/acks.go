package oracle

import (
	"bytes"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
)

// callKey identifies a client's request by the connection and the request's number on it.
type callKey struct {
	connection env.Endpoint
	id         uint64
}

// ackTracker checks the acknowledgements of produces.
type ackTracker struct {
	*logs
	// calls are the produce requests that have no response yet.
	calls map[callKey]produceCall
	// acks are the acknowledgements that a process has sent while it handles the current event.
	acks []ack
	// postponed are acknowledgements that are checked once a replica has written their entry to a
	// segment, where the oracle sees it. An acknowledgement needs only the journals, so a node with
	// a faulty disk may send one before that.
	postponed []ack
	// unwritten are acknowledgements that can never be checked, because the topic was deleted
	// before any replica had written the entry.
	unwritten []ack
}

// produceCall is a request, with the end of its partition's committed log when it was sent.
type produceCall struct {
	*api.ProduceRequest
	committed api.Index
	// offset is the one that a conditional append asks for.
	offset int64
}

// produceOf returns the produce of a request, or nil. A conditional append counts as one.
func produceOf(r *api.Request) *api.ProduceRequest {
	if a := r.GetAppendAt(); a != nil {
		return &api.ProduceRequest{Topic: a.GetTopic(), Partition: a.GetPartition(), Batch: a.GetBatch()}
	}
	return r.GetProduce()
}

// noteRequest remembers a produce until its response.
func (t *ackTracker) noteRequest(from, to env.Endpoint, r *api.Request) {
	if p := produceOf(r); p != nil && t.hosts.byName[to] != nil && t.hosts.byName[from] == nil {
		// The client may reuse the batch's memory before the acknowledgement can be checked.
		call := produceCall{ProduceRequest: &api.ProduceRequest{Topic: p.Topic, Partition: p.Partition, Batch: slices.Clone(p.Batch), KafkaRules: p.KafkaRules}}
		call.Unacknowledged = p.Unacknowledged
		call.offset = r.GetAppendAt().GetOffset()
		if part := t.partition(p.Topic, p.Partition); part != nil && t.groups[part.Group] != nil {
			call.committed = t.groups[part.Group].last()
		}
		t.calls[callKey{from, r.GetId()}] = call
		t.noteOffer(t.hosts.byName[to], p.Topic, p.Batch)
	}
}

// untoldTime is the append time of an acknowledgement that has no field for it.
const untoldTime = math.MinInt64

// ack is an acknowledgement that a node has sent.
type ack struct {
	from       env.Endpoint
	group      api.GroupID
	offset     api.Offset
	batch      []byte
	appendTime int64
	// untold: the gateway asked for a producer that wants no acknowledgement.
	untold bool
}

// returned checks the produce acknowledgements that a node sent while handling an event. It is
// called after the handler has finished, because only then do the messages leave the node.
func (t *ackTracker) returned() {
	if len(t.acks) == 0 {
		return
	}
	due := append(t.postponed, t.acks...)
	t.postponed = nil
	for _, a := range due {
		g := t.logOn(t.hosts.byName[a.from], a.group)
		_, known := g.find(a.offset)
		unseen := !known && t.excusesGap(t.hosts.byName[a.from], g)
		switch {
		case unseen && t.deleted(a.group):
			t.unwritten = append(t.unwritten, a)
			continue
		case t.deleted(a.group):
			continue
		case unseen:
			t.postponed = append(t.postponed, a)
			continue
		}
		fine := t.first == nil
		t.checkAck(&a)
		if fine && t.first != nil {
			t.first.Record = &Record{Group: a.group, Offset: a.offset, Batch: a.batch}
		}
	}
	t.acks = t.acks[:0]
}

// ended is called at the end of the run. It checks the acknowledgements that were put off because
// no replica had written their entry to a segment yet.
func (t *ackTracker) ended() {
	for _, a := range t.postponed {
		if t.deleted(a.group) {
			t.unwritten = append(t.unwritten, a)
			continue
		}
		t.checkAck(&a)
	}
	t.postponed = nil
}

// Unwritten calls f with each acknowledged batch of a group that never reached a segment. That is
// legal, because an acknowledgement needs only the journals. It happens if the leader's disk failed
// and then the topic was deleted. f gets each batch only once, even if a retry of the batch was
// acknowledged too.
func (o *Oracle) Unwritten(id api.GroupID, f func(base api.Offset, batch []byte)) {
	last := api.Offset(-1)
	for _, a := range o.acks.unwritten {
		if a.group == id && a.offset > last {
			last = a.offset
			f(a.offset, a.batch)
		}
	}
}

// deleted reports whether the topic of a partition was deleted.
func (l *logs) deleted(id api.GroupID) bool {
	m := l.Meta()
	return m == nil || m.PartitionOf(id) == nil
}

// noteResponse queues r for checking if it is a successful response to a produce request.
func (t *ackTracker) noteResponse(from, to env.Endpoint, r *api.Response) {
	key := callKey{to, r.GetId()}
	q, asked := t.calls[key]
	delete(t.calls, key)
	if asked && isIntakeRefusal(r.GetError()) {
		t.checkIntakeRefusal(t.hosts.byName[from], q, r.Error.Code)
	}
	p := r.GetProduce()
	if r.GetAppendAt().GetAppended() {
		p = &api.ProduceResponse{BaseOffset: q.offset, AppendTime: untoldTime}
	}
	if !asked || p == nil || r.GetError() != nil {
		return
	}
	part := t.partition(q.GetTopic(), q.GetPartition())
	switch {
	case part == nil && t.topic(api.TopicID(q.GetTopic().GetId())) != nil:
		return // the topic has been deleted, and the leader does not know yet
	case part == nil:
		t.fail(AckNotCommitted, About().On(from),
			"%s acknowledges a produce to %v/%d, a partition that meta does not know",
			from, q.GetTopic().GetName(), q.GetPartition())
		return
	}
	t.acks = append(t.acks, ack{from, part.Group, api.Offset(p.GetBaseOffset()), q.GetBatch(), p.GetAppendTime(), q.GetUnacknowledged()})
}

// checkAck checks that an acknowledged batch is at its offset in the log, and durable on a majority
// of the replicas.
//
// The voters may have changed since the batch was written, because a client that retries gets its
// acknowledgement late. So it is enough if the batch is on a majority of the voters of any
// configuration since then.
func (t *ackTracker) checkAck(a *ack) {
	t.stats.Acks++
	g := t.logOn(t.hosts.byName[a.from], a.group)
	index, ok := g.find(a.offset)
	if !ok {
		t.fail(AckNotCommitted, About().On(a.from).In(g.id),
			"%s acknowledges offset %d of group %d, which no replica has applied", a.from, a.offset, g.id)
		return
	}
	if f := &g.at(index).frame; f.Base != a.offset || !t.holdsBatch(f.Data, a.batch) {
		t.fail(AckMismatch, About().On(a.from).In(g.id).At(index),
			"%s acknowledges offset %d of group %d, but %s", a.from, a.offset, g.id, g.describeMismatch(index, a.batch))
		return
	}
	if stored, _ := partition.Batch(g.at(index).frame.Data); a.appendTime != untoldTime && appendTimeOf(stored) != a.appendTime {
		t.fail(AckMismatch, About().On(a.from).In(g.id).At(index),
			"%s acknowledges offset %d of group %d with the append time %d, but the batch has %d", a.from, a.offset, g.id, a.appendTime, appendTimeOf(stored))
	}
	t.checkMinimum(g, index, a)
	if t.isDurable(g, index, 0) || t.committedWithChange(g, index, a.from) {
		return
	}
	t.fail(AckNotDurable, About(Syncs).On(a.from).On(t.holders(g, index)...).In(g.id).At(index),
		"%s acknowledges offset %d of group %d, entry %d of term %d, before a majority has synced it: it is synced on %v only, and there are %s",
		a.from, a.offset, g.id, index, g.term(index), t.holders(g, index), g.confNames(g.conf(g.last())))
}

// holdsBatch reports whether an entry holds a batch, or an earlier attempt to send it.
func (l *logs) holdsBatch(entry, sent []byte) bool {
	stored, ok := partition.Batch(entry)
	return ok && (bytes.Equal(stored, sent) || isConverted(stored, sent, l.Codecs) || l.RetriesRestamp && isRestamped(stored, sent, l.Codecs))
}

// isRestamped reports whether two idempotent batches have the same producer, sequence and records, apart from
// their timestamps.
func isRestamped(stored, sent []byte, codecs batch.Codecs) bool {
	a, b := withoutTimestamps(stored, codecs), withoutTimestamps(sent, codecs)
	return a != nil && bytes.Equal(a, b)
}

// withoutTimestamps encodes a batch again. It returns nil unless the batch is valid and idempotent.
func withoutTimestamps(data []byte, codecs batch.Codecs) []byte {
	info, malformed := batch.Parse(data)
	records, err := batch.Records(data, codecs)
	if malformed != nil || err != nil || info.Producer == 0 {
		return nil
	}
	for i := range records {
		records[i].Timestamp = 0
	}
	data, _ = batch.Encode(records, batch.Producer{ID: info.Producer, Epoch: info.Epoch, Sequence: info.Sequence}, batch.Plain{}) // it has not grown
	return data
}

// sameBatch reports whether an entry holds a batch exactly as the client sent it.
func sameBatch(entry, sent []byte) bool {
	batch, ok := partition.Batch(entry)
	return ok && bytes.Equal(batch, sent)
}

// isDurable reports whether an entry is durable under any configuration since it was proposed. One
// replica does not count, unless it is 0.
func (t *ackTracker) isDurable(g *group, index api.Index, except api.ReplicaID) bool {
	for i := g.last(); i >= max(g.first.Index, index-1); i-- {
		if (i == g.last() || g.conf(i) != g.conf(i+1)) && t.durableUnder(g, index, g.conf(i), except) {
			return true
		}
	}
	return false
}

// committedWithChange reports whether a leader had an entry before it applied the preceding change of
// the voters, and the entry is durable on a majority of the former ones. raft counts those until it applies
// the change. That is safe, because the quorums of two successive configurations overlap.
func (t *ackTracker) committedWithChange(g *group, index api.Index, leader env.Endpoint) bool {
	for i := index; i > g.first.Index; i-- {
		if before := g.conf(i - 1); before != g.conf(index) {
			end, seen := g.endAtChange[application{leader, i}]
			return t.durableUnder(g, index, before, 0) &&
				(index <= end || !seen && t.excuses.Use(excuse.UnseenEntries, t.hosts.byName[leader].noteUnseen(g.id) >= i))
		}
	}
	return false
}

// application identifies an entry that a host has applied.
type application struct {
	host  env.Endpoint
	index api.Index
}

// noteChangeApplied notes where a host's log ends. A leader may send entries before it writes them.
func (g *group) noteChangeApplied(h *host, index api.Index) {
	end := index
	if im := h.written.image(g.id); im != nil {
		end = im.end()
	}
	for _, r := range g.leaderships {
		if r.host == h.name {
			end = max(end, r.last)
		}
	}
	g.endAtChange[application{h.name, index}] = end
}

// durableUnder reports whether an entry is durable on a majority of the voters in a configuration.
// Then it survives a power failure of all nodes.
func (t *ackTracker) durableUnder(g *group, index api.Index, c *raftpb.ConfState, except api.ReplicaID) bool {
	for _, half := range [][]uint64{c.GetVoters(), c.GetVotersOutgoing()} {
		have := 0
		for _, voter := range half {
			if api.ReplicaID(voter) != except && t.replicaHolds(g, api.ReplicaID(voter), index) {
				have++
			}
		}
		if len(half) > 0 && have <= len(half)/2 {
			return false
		}
	}
	return true
}

// replicaHolds reports whether a replica has an entry on stable storage. If its disk or journal was
// lost, the state before the loss counts.
func (t *ackTracker) replicaHolds(g *group, replica api.ReplicaID, index api.Index) bool {
	for _, h := range t.hosts.order {
		for _, im := range []*image{h.durable.logOf(g.id, replica), h.lost.logOf(g.id, replica)} {
			if im != nil && im.holds(index, g.term(index)) {
				return true
			}
		}
	}
	return false
}

// holders returns the names of the hosts that have an entry on stable storage.
func (t *ackTracker) holders(g *group, index api.Index) []env.Endpoint {
	var names []env.Endpoint
	for _, h := range t.hosts.order {
		if slices.ContainsFunc(h.durable.logs(g.id), func(im *image) bool { return im.holds(index, g.term(index)) }) {
			names = append(names, h.name)
		}
	}
	return names
}

// Meta is the state of the meta group after its last committed entry, nil if there is none. Callers
// must not change it.
func (l *logs) Meta() *meta.State {
	if g := l.groups[api.MetaGroup]; g != nil {
		return g.machine.meta()
	}
	return nil
}

// partition finds the partition of a request.
func (l *logs) partition(ref *api.TopicRef, number int32) *meta.Partition {
	state := l.Meta()
	if state == nil {
		return nil
	}
	p, err := state.Resolve(ref, number)
	if err != nil {
		return nil
	}
	return p
}
