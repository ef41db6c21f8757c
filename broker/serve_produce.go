package broker

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/internal/invariant"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/trace"
)

// This file handles produces, conditional appends and deletions of records. A write waits for room at the
// gate (admitWrite), has its bytes checked (write), and is then proposed or refused (appendBatch).

// produce appends a batch to a partition that this node leads. It answers when the entry is applied
// here. By then, a majority has synced the entry. A duplicate, or a batch of an old producer epoch,
// is answered at once and gets no entry.
func (h *handlers) produce(c caller, q *api.ProduceRequest) {
	answer := func(response *api.Response) { h.reply(c, response) }
	w := flow.Write{Bytes: len(q.GetBatch()), Client: c.endpoint, Key: batch.RetryKey(q.GetBatch())}
	switch q.GetAcks() {
	case api.Acks_ALL:
	case api.Acks_NONE:
		answer = func(*api.Response) {}
		w.Unanswered = true
	default:
		h.refuse(c, api.Errorf(api.Code_INVALID_REQUEST,
			"produce with acks %d: ask for ALL (0) or NONE (1)", q.GetAcks()))
		return
	}

	refuse := func(e *api.Error) { answer(&api.Response{Error: e}) }
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		if e := h.quotas.charge(c.metered, uint32(len(q.GetBatch()))); e != nil {
			refuse(e)
			return
		}

		// The retry of a stored batch must not use up its client's turn at the gate. Otherwise a client that
		// times out in an overload would get no further.
		w.Decided = w.Key != 0 && g.seemsDecided(q.GetBatch())
		h.admitWrite(g, w, answer, func(g *group, answer responder) {
			in := h.newIntake(g, q)
			h.write(g, checkedWrite{
				client: c.endpoint,
				bytes:  len(q.GetBatch()),
				plain:  in.isPlain(),
				grows:  in.grows(),
				check:  in.check,
				decide: func(g *group) { h.appendGrown(g, in, answer) },
				refuse: answer.refuse,
			})
		})
	})
}

// appendGrown is checkedWrite.decide for a produce. What a conversion has added counts until the answer.
func (h *handlers) appendGrown(g *group, in *intake, answer responder) {
	growth := max(0, len(in.write.Batch)-len(in.request.GetBatch()))
	h.jobs.Grow(growth)
	h.appendBatch(g, in, func(response *api.Response) {
		h.jobs.Grow(-growth)
		if ack := response.GetProduce(); ack != nil {
			g.assertAppended(in.info, api.Offset(ack.GetBaseOffset()))
		}
		answer(response)
	})
}

// appendBatch proposes a checked batch, or refuses it.
func (h *handlers) appendBatch(g *group, in *intake, answer responder) {
	q := in.request
	info := in.info
	if e := h.judgeBatch(g, in); e != nil {
		answer.refuse(e)
		return
	}
	if g.machine.level() < info.Compression.Level() {
		h.refuseCompression(info.Compression, answer.refuse)
		return
	}

	// This comes before duplicates, because a recovery keeps batches that only its survivor has.
	if e := h.checkMinimum(g, q); e != nil {
		answer.refuse(e)
		return
	}

	// A duplicate is recognized before the disk space and the topic's configs are checked, because a stored
	// batch must get its offset whatever has changed since. Past is valid only on a leader that has applied
	// everything that was acknowledged before its election.
	if out, certain := g.partition().state.Past(info); certain && g.replica.Serves() {
		answer(partitionResponse(out))
		return
	}

	if e := h.space.checkRoom(g); e != nil {
		answer.refuse(e)
		return
	}
	write, e := h.conform(g, in)
	if e != nil {
		g.refuseUnlessStored(info, e, answer)
		return
	}

	h.traffic.addProduced(q.GetTopic(), len(q.GetBatch()))
	if !info.Transactional {
		g.proposeBatch(q, info, write, answer)
		return
	}
	g.enlist(q.GetTransactor(), max(len(q.GetBatch()), len(write.Batch)), func(number uint64, e *api.Error) {
		if e != nil {
			answer.refuse(e)
			return
		}
		write.Number = number
		g.proposeBatch(q, info, write, answer)
	})
}

// checkMinimum refuses a batch that fewer replicas would acknowledge than its topic's min.insync.replicas. As in Kafka,
// the config does not concern a producer that wants no acknowledgement.
func (h *handlers) checkMinimum(g *group, q *api.ProduceRequest) *api.Error {
	p := h.meta.state.PartitionOf(g.id)
	if p == nil || q.GetAcks() == api.Acks_NONE || q.GetUnacknowledged() {
		return nil
	}
	least, majority := h.meta.state.MinInSync(p), g.replica.Majority()
	if majority >= least {
		return nil
	}
	return api.Errorf(api.Code_NOT_ENOUGH_REPLICAS,
		"%s has min.insync.replicas=%d, but only %d of its replicas would acknowledge a record; "+
			"wait until it has more (see cluster status), or lower the config", p, least, majority)
}

// isFrom reports whether a batch is a transaction's of exactly this transactor, or is plain and has
// none.
func isFrom(info batch.Info, t *api.Transactor) bool {
	if !info.Transactional {
		return t == nil
	}
	return t.GetProducerId() == int64(info.Producer) && t.GetEpoch() == int32(info.Epoch)
}

// judgeBatch returns the error for a batch that is not valid.
func (h *handlers) judgeBatch(g *group, in *intake) *api.Error {
	q := in.request
	info := in.info
	err := in.err
	limit := in.maxBytes

	code := api.Code_CORRUPT_BATCH
	switch {
	case err == nil && !isFrom(info, q.GetTransactor()):
		code = api.Code_INVALID_REQUEST
		err = errors.New("a transactional batch needs a transactor with its producer id and epoch, " +
			"and a plain batch must have none")
	case err == nil && in.keyless && h.needsKeys(g, q, info):
		return in.blame(batchError(api.Code_INVALID_RECORD, q,
			"a record has no key, and the topic's cleanup.policy has compact; give each record a key"))
	case err == nil:
		return nil
	case len(q.GetBatch()) > batch.LargestBytes:
		code = api.Code_BATCH_TOO_LARGE
		err = fmt.Errorf("nodes carry at most %d, whatever max.message.bytes allows; send smaller batches",
			batch.LargestBytes)
	case len(q.GetBatch()) > limit:
		code = api.Code_BATCH_TOO_LARGE
		err = fmt.Errorf("it is over the limit of %d; send smaller batches, or raise max.message.bytes", limit)
	case errors.Is(err, batch.ErrTooLarge):
		code = api.Code_BATCH_TOO_LARGE
	case errors.Is(err, batch.ErrUnsupportedCompression):
		code = api.Code_UNSUPPORTED_COMPRESSION
	case errors.Is(err, batch.ErrInvalid) && q.GetKafkaRules():
		code = api.Code_INVALID_RECORD
	}
	return batchError(code, q, "%v", err)
}

func batchError(code api.Code, q *api.ProduceRequest, format string, args ...any) *api.Error {
	return api.Errorf(code, "batch of %d bytes for %s/%d: %s",
		len(q.GetBatch()), q.GetTopic().GetName(), q.GetPartition(), fmt.Sprintf(format, args...))
}

// needsKeys reports whether each record of a batch must have a key.
func (h *handlers) needsKeys(g *group, q *api.ProduceRequest, info batch.Info) bool {
	if p := h.meta.state.PartitionOf(g.id); p == nil || !h.meta.state.Compacted(p.Topic) {
		return false
	}

	// The retry of a batch that was appended before the topic became compacted still gets its offset.
	if _, decided := g.partition().state.Past(info); decided {
		return false
	}
	return q.GetKafkaRules() || h.meta.state.Level() >= api.CompactionLevel
}

// refuseCompression refuses a batch whose compression needs a higher level than its partition has.
func (h *handlers) refuseCompression(c batch.Compression, refuse func(*api.Error)) {
	h.refuseLevel(c.String(), c.Level(), refuse, func(level api.Level) *api.Error {
		return api.Errorf(api.Code_UNSUPPORTED_COMPRESSION,
			"%s needs cluster level %d, and the cluster has %d; upgrade all nodes, or use gzip or zstd",
			c, c.Level(), level)
	})
}

// refuseLevel refuses what needs a higher level than its partition has. The refusal is final only if
// the cluster lacks that level, too.
func (h *handlers) refuseLevel(
	what string, needed api.Level, refuse func(*api.Error), final func(api.Level) *api.Error,
) {
	h.meta.confirm(func(e *api.Error) {
		level := h.meta.state.Level()
		switch {
		case e != nil:
			refuse(e)
		case level >= needed:
			// A client may hear of a new level before the partition does.
			refuse(api.Errorf(api.Code_NOT_READY,
				"the partition has yet to adopt cluster level %d, which %s needs; retry after a pause", needed, what))
		default:
			refuse(final(level))
		}
	})
}

// appendAt is a produce with a condition: the batch must get the offset that the request names. The leader judges
// that before it proposes, so the log gets an ordinary entry. docs/design/registry.md says why that is enough.
func (h *handlers) appendAt(c caller, q *api.AppendAtRequest) {
	produce := &api.ProduceRequest{Topic: q.GetTopic(), Partition: q.GetPartition(), Batch: q.GetBatch()}
	answer := responder(func(response *api.Response) {
		if ack := response.GetProduce(); ack != nil {
			assertAppendedAt(q, ack)
			response = api.NewResponse(&api.AppendAtResponse{Appended: true})
		}
		h.reply(c, response)
	})

	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), answer.refuse, func(g *group) {
		w := flow.Write{Bytes: len(q.GetBatch()), Client: c.endpoint}
		h.admitWrite(g, w, answer, func(g *group, answer responder) {
			in := h.newIntake(g, produce)
			h.write(g, checkedWrite{
				client: c.endpoint,
				bytes:  len(q.GetBatch()),
				plain:  in.isPlain(),
				grows:  in.grows(),
				check:  in.check,
				decide: func(g *group) { h.decideAppendAt(c.endpoint, g, q, in, answer) },
				refuse: answer.refuse,
			})
		})
	})
}

// decideAppendAt judges the condition of a checked batch. Nothing may wait between that and the proposal.
func (h *handlers) decideAppendAt(
	client env.Endpoint, g *group, q *api.AppendAtRequest, in *intake, answer responder,
) {
	if e := h.judgeBatch(g, in); e != nil {
		answer.refuse(e)
		return
	}
	if in.info.Producer != 0 {
		// A duplicate would be acknowledged at its old offset.
		answer.refuse(batchError(api.Code_INVALID_REQUEST, in.request, "a conditional append takes no producer id"))
		return
	}

	// After a leap the condition fails, and the writer comes again with the new end.
	g.partition().leap()

	// The applied end is the offset of the next entry only if all entries are applied: those of earlier
	// leaders, and this leader's own.
	settled := g.replica.Serves() && g.unapplied == command.Tag{} && !g.partition().state.MustLeap()
	sameLeader := g.replica.Role().Term == api.Term(q.GetLeaderTerm())
	fits := settled && sameLeader && g.partition().state.End() == api.Offset(q.GetOffset())

	waited := api.Milliseconds(q.GetWaitedMs())
	if !g.partition().turn.take(client, h.clock.uptime(), waited, fits) {
		answer(api.NewResponse(&api.AppendAtResponse{}))
		return
	}
	h.appendGrown(g, in, answer)
}

// appendTurn reserves a partition's next conditional append for the writer that has waited longest. Without it, the
// writer nearest to the leader would win for as long as it has work.
type appendTurn struct {
	client env.Endpoint
	// since is when the client began to wait, and until is when its turn lapses, both by the node's uptime.
	since, until api.Milliseconds
}

// longestTurn bounds how long a writer that has gone away holds up the others.
const longestTurn api.Milliseconds = 2000

// take reports whether a client appends now. If its condition does not hold, it may get the next turn.
func (t *appendTurn) take(client env.Endpoint, now, waited api.Milliseconds, fits bool) bool {
	since := now - waited
	reserved := now < t.until && t.client != client && t.since <= since
	switch {
	case reserved:
		return false
	case fits:
		*t = appendTurn{}
		return true
	}

	// The turn grows with the wait. So it soon suffices for a slow writer, and costs little when a quick one
	// finds that it has nothing left to write.
	*t = appendTurn{client: client, since: since, until: now + min(waited, longestTurn)}
	return false
}

// deleteRecords raises the log start with a command in the partition's log.
func (h *handlers) deleteRecords(c caller, q *api.DeleteRecordsRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	if q.GetBefore() < -1 {
		refuse(api.Errorf(api.Code_INVALID_REQUEST,
			"delete records before offset %d: offsets begin at 0; -1 means all that are there now", q.GetBefore()))
		return
	}

	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		before := api.Offset(q.GetBefore())
		oldStart, _ := g.bounds()
		encode := func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeTrim(tag, now, before), nil
		}
		g.propose(encode, func(response *api.Response) {
			if deleted := response.GetDeleteRecords(); deleted != nil {
				g.assertDeleted(before, oldStart, api.Offset(deleted.GetLogStart()))
			}
			h.reply(c, response)
		})
	})
}

// maxBatchBytes is the limit for a batch: the topic's, or else the node's.
func (h *handlers) maxBatchBytes(g *group, q *api.ProduceRequest) int {
	if p := h.meta.state.PartitionOf(g.id); p != nil {
		if limit, set := h.meta.state.Config(p.Topic, meta.MaxMessageBytes); set {
			return int(min(limit, batch.LargestBytes))
		}
	}
	if q.GetKafkaRules() {
		return h.cfg.MaxBatchBytes + meta.KafkaExtraBytes
	}
	return h.cfg.MaxBatchBytes
}

// partitionResponse converts the outcome of a partition's entry to a response.
func partitionResponse(out partition.Outcome) *api.Response {
	if out.Code != api.Code_OK {
		return &api.Response{Error: &api.Error{Code: out.Code, Message: out.Message}}
	}
	if out.Base == partition.NoOffset {
		return api.NewResponse(&api.DeleteRecordsResponse{
			LogStart: int64(out.LogStart),
		})
	}
	return api.NewResponse(&api.ProduceResponse{
		BaseOffset: int64(out.Base),
		LogStart:   int64(out.LogStart),
		AppendTime: int64(out.AppendTime),
	})
}

// checkedWrite is a request with batches.
type checkedWrite struct {
	client env.Endpoint
	bytes  int
	// plain: check needs no codec.
	plain bool
	// grows is jobs.Job.Grows.
	grows bool
	// check does all the work on the bytes. It may run beside the loop, so it must not touch the node.
	check func(*batch.Checker)
	// Either decide or refuse ends the write.
	decide func(*group)
	refuse func(*api.Error)
}

// entryHeadBytes covers what an entry adds to its batch. The gate counts it because raft does. Otherwise the
// gate would start writes that raft refuses.
const entryHeadBytes = 64

// admitWrite calls start when the node has room for a write, if it still leads the partition then. start gets
// the function that answers in place of the given one.
func (h *handlers) admitWrite(g *group, w flow.Write, answer responder, start func(*group, responder)) {
	waited := false
	w.Bytes += entryHeadBytes
	w.Cancel = func() { answer.refuse(h.directory.notLeaderError(g.id)) }
	w.Start = func(leave func()) {
		end := responder(func(r *api.Response) {
			leave()
			answer(r)
		})
		if !waited {
			start(g, end)
			return
		}
		h.trace(trace.Event{Level: trace.Mark, Name: "write has waited for room", Group: g.id})
		h.decideLater(g.id, checkedWrite{refuse: end.refuse, decide: func(g *group) { start(g, end) }})
	}

	if !g.host.gate.Enter(&g.writes, w) {
		answer.refuse(api.Errorf(api.Code_OVERLOADED,
			"node %d has too many writes waiting; retry after a pause", h.identity.Node))
	}
	// Enter has called w.Start already if there was room. Any later call follows a wait.
	waited = true
}

// responder ends a request.
type responder func(*api.Response)

func (answer responder) refuse(e *api.Error) { answer(&api.Response{Error: e}) }

// write checks and decides a write to a partition that this node leads. The writes of a client are
// decided in their order.
func (h *handlers) write(g *group, w checkedWrite) {
	owner := jobs.Owner(w.client)
	stepBytes := 0
	if h.carriesLarge(g) {
		stepBytes = h.limits.CheckBytes
	}

	// Even a cheap write must become a job while its client has other jobs, or it would overtake them.
	cheap := w.plain && w.bytes < h.limits.JobBytes
	if h.jobs.BytesOf(owner) == 0 && cheap {
		w.check(&h.checker)
		w.decide(g)
		return
	}

	h.jobs.Add(owner, jobs.Job{
		Bytes: w.bytes,
		Grows: w.grows,
		Large: !w.plain && w.bytes > h.limits.CheckBytes,
		Work: func(c *batch.Checker) {
			c.StepBytes = stepBytes
			w.check(c)
		},
		Done: func() { h.decideLater(g.id, w) },
	})
}

// carriesLarge reports whether all nodes read batches of batch.LargestBytes. Either log may know it first.
func (h *handlers) carriesLarge(g *group) bool {
	return max(g.machine.level(), h.meta.state.Level()) >= api.SettingsLevel
}

// decideLater decides a write after a wait, during which the partition may have lost its leader.
func (h *handlers) decideLater(id api.GroupID, w checkedWrite) {
	p := h.meta.state.PartitionOf(id)
	if p == nil {
		// The topic was deleted meanwhile. The write keeps its place at the gate until it is answered.
		w.refuse(h.directory.notLeaderError(id))
		return
	}
	h.withLeader(p, w.refuse, w.decide)
}

// assertAppended checks the offsets with which a batch is about to be acknowledged against what this replica has
// applied.
func (g *group) assertAppended(info batch.Info, base api.Offset) {
	_, end := g.bounds()
	if base < 0 {
		invariant.Broken("group %d acknowledges a batch at offset %d", g.id, base)
	}
	batchEnd := base + api.Offset(info.Count)
	if batchEnd > end {
		invariant.Broken("group %d acknowledges %d records from offset %d on, but its applied log ends at %d",
			g.id, info.Count, base, end)
	}

	// Only the batch of an idempotent producer can be a duplicate. Any other batch is answered while its own
	// entry is applied, so its records are the last in the log.
	if info.Producer == 0 && batchEnd < end {
		invariant.Broken("group %d acknowledges %d new records from offset %d on, but its applied log goes on to %d",
			g.id, info.Count, base, end)
	}
}

// assertAppendedAt checks the offset of a conditional append before it is acknowledged.
func assertAppendedAt(q *api.AppendAtRequest, ack *api.ProduceResponse) {
	if ack.GetBaseOffset() != q.GetOffset() {
		invariant.Broken("a batch for offset %d of %s/%d was appended at %d",
			q.GetOffset(), q.GetTopic().GetName(), q.GetPartition(), ack.GetBaseOffset())
	}
}

// assertDeleted checks the log start with which a deletion of records is about to be answered. oldStart is the
// log start at the time of the proposal.
func (g *group) assertDeleted(before, oldStart, answered api.Offset) {
	start, end := g.bounds()
	if answered != start {
		invariant.Broken("group %d answers a deletion with log start %d, but has applied %d", g.id, answered, start)
	}
	if start < oldStart {
		invariant.Broken("group %d has lowered its log start from %d to %d in a deletion", g.id, oldStart, start)
	}
	if start > end {
		invariant.Broken("group %d has deleted up to offset %d, beyond its log end %d", g.id, start, end)
	}

	// The answer is made while the entry is applied, so -1 still means the present end.
	if before == -1 {
		before = end
	}
	if start < before {
		invariant.Broken("group %d confirms a deletion before offset %d, but its log starts at %d", g.id, before, start)
	}
}
