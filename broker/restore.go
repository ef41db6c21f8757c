package broker

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/partition"
)

// restoreRecords appends a range of a backup to a partition that this node leads, and answers with
// the progress of the restore.
func (h *handlers) restoreRecords(c caller, q *api.RestoreRecordsRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	r := partition.Range{
		Source: q.GetSource(), From: api.Offset(q.GetFrom()), To: api.Offset(q.GetTo()),
		LogStart: api.Offset(q.GetLogStart()), Batches: q.GetBatches(),
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		done := func(e *api.Error) {
			if e != nil {
				refuse(e)
				return
			}
			state := g.partition().state
			h.reply(c, api.NewResponse(&api.RestoreRecordsResponse{
				RestoredEnd: int64(state.RestoredEnd(r.Source)), LogStart: int64(state.LogStart()), LogEnd: int64(state.End()),
			}))
		}
		switch {
		case g.machine.level() < api.OperationsLevel:
			h.refuseLevel("a restore", api.OperationsLevel, refuse, func(level api.Level) *api.Error {
				return api.Errorf(api.Code_INVALID_REQUEST, "a restore needs cluster level %d, and the cluster has %d; upgrade all nodes", api.OperationsLevel, level)
			})
		case r.From == r.To && len(r.Batches) == 0:
			partitionLog{g}.Confirm(done)
		default:
			h.traffic.addProduced(q.GetTopic(), len(r.Batches))
			w := flow.Write{Bytes: len(r.Batches), Client: c.endpoint}
			h.admitWrite(g, w, func(r *api.Response) { done(r.Error) }, func(g *group, answer responder) {
				h.writeRange(c.endpoint, g, r, answer.refuse)
			})
		}
	})
}

// writeRange calls done when the range is applied or refused.
func (h *handlers) writeRange(client env.Endpoint, g *group, r partition.Range, done func(*api.Error)) {
	var err error
	level := g.machine.level()
	check := func(c *batch.Checker) { err = prepareRange(c, &r, level) }
	h.write(g, checkedWrite{client: client, bytes: len(r.Batches), check: check, refuse: done, decide: func(g *group) {
		if err != nil {
			done(api.Errorf(api.Code_INVALID_REQUEST, "restore of the offsets from %d to %d: %v", r.From, r.To, err))
			return
		}
		h.proposeRange(g, r, done)
	}})
}

// proposeRange proposes a checked range. Like a batch, one that can never be appended gets no entry.
func (h *handlers) proposeRange(g *group, r partition.Range, done func(*api.Error)) {
	if out, certain := g.partition().state.PastRange(&r); certain && g.replica.Serves() {
		done(partitionResponse(out).GetError())
		return
	}
	if e := h.space.checkRoom(g); e != nil {
		done(e)
		return
	}
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodeRange(tag, now, g.partition().age(), r), nil
	}, func(response *api.Response) { done(response.GetError()) })
}

// prepareRange checks a range, and gives it the batches that the log will have. The topic's rules for
// new records do not apply, because the records may be older than the rules.
func prepareRange(c *batch.Checker, r *partition.Range, level api.Level) error {
	if len(r.Batches) == 0 && r.To > 0 {
		r.Batches = partition.Filler(r.To)
		return r.Check()
	}
	if err := r.Check(); err != nil {
		return err
	}
	limit := batch.LargestBytes
	if _, others, _ := batch.Next(r.Batches); len(others) > 0 || c.StepBytes == 0 {
		// Several batches are checked at once.
		limit, c.StepBytes = batch.MaxUnpackedBytes, 0
	}
	for rest, before := r.Batches, c.Unpacked(); len(rest) > 0; {
		var data []byte
		data, rest, _ = batch.Next(rest) // Check has parsed it
		if _, err := c.Complete(c.CheckStored, data, limit); err != nil {
			return err
		}
		if max(len(r.Batches), c.Unpacked()-before) > limit {
			return fmt.Errorf("its batches have more than %d bytes, as sent or decompressed", limit)
		}
		batch.ClearProducer(data)
	}
	if level < api.SettingsLevel {
		return adaptRange(c.Codecs, r, level)
	}
	return nil
}

// adaptRange adapts a checked range to a log that cannot mark append times yet, or have sparse batches.
func adaptRange(codecs batch.Codecs, r *partition.Range, level api.Level) error {
	var dense []byte
	for data, rest, err := batch.Next(r.Batches); err == nil; data, rest, err = batch.Next(rest) {
		if !batch.HasAppendTime(data) && (!batch.IsSparse(data) || level >= api.IntegrityLevel) {
			dense = append(dense, data...)
		} else if dense, err = batch.AppendDense(dense, data, codecs, r.From, batch.MaxUnpackedBytes); err != nil {
			return fmt.Errorf("its batches need a cluster level above %d: %w", level, err)
		}
	}
	r.Batches = dense
	return nil
}
