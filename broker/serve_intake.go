package broker

import (
	"errors"
	"fmt"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/flow"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// This file applies a topic's configs of timestamps and compression to produced batches. It also
// handles the restore of records from a backup.

// packingCost is how many decompressed bytes a compressed one counts for in a worker's turn.
const packingCost = 8

// intake is a produce on its way to the log. The topic's configs apply as they were when it came.
type intake struct {
	request *api.ProduceRequest
	meta.Intake
	maxBytes  int
	maxRecord int64
	compacted bool
	arrival   api.Milliseconds

	// The rest is the result of check.
	info          batch.Info
	err           error
	keyless       bool
	oldest        api.Milliseconds
	largestRecord int
	// refused has the indexes of the records for which refuses holds.
	refused []int32
	// write has the batch with the topic's compression, unless unconverted says why there is none.
	write       partition.Write
	unconverted *api.Error
}

func (h *handlers) newIntake(g *group, q *api.ProduceRequest) *intake {
	in := &intake{
		request:   q,
		maxBytes:  h.maxBatchBytes(g, q),
		maxRecord: batch.LargestBytes,
		arrival:   h.clock.now(),
	}
	if p := h.meta.state.PartitionOf(g.id); p != nil {
		in.Intake = h.meta.state.Intake(p.Topic, q.GetKafkaRules())
		in.maxRecord, _ = h.meta.state.Config(p.Topic, meta.MaxRecordBytes)
		in.compacted = h.meta.state.Compacted(p.Topic)
	}
	return in
}

func (in *intake) isPlain() bool {
	return batch.CompressionOf(in.request.GetBatch()) == batch.None && !in.converts(batch.None)
}

func (in *intake) grows() bool {
	from := batch.CompressionOf(in.request.GetBatch())
	return from != batch.None && in.converts(from)
}

func (in *intake) converts(from batch.Compression) bool {
	return in.Packs && in.Packing.Compression != from
}

// check is checkedWrite.check. It may correct the request's batch in place; see batch.Checker.
func (in *intake) check(c *batch.Checker) {
	check := c.Check
	if in.request.GetKafkaRules() {
		check = c.CheckKafka
	}
	in.info, in.err = c.Complete(check, in.request.GetBatch(), in.maxBytes)
	in.keyless = c.Keyless()
	in.oldest = c.Oldest()
	in.largestRecord = c.LargestRecord()
	if in.err != nil {
		return
	}

	// Find reads the batch again, so it runs only if the extremes show that some record is refused.
	anyRefused := in.refuses(in.info.MaxTimestamp, in.keyless) || !in.Behind.Allows(in.oldest, in.arrival)
	if anyRefused {
		in.refused = c.Find(in.request.GetBatch(), in.info, in.refuses)
	}

	write := partition.Write{Batch: in.request.GetBatch(), AppendTime: in.AppendTime}
	if in.converts(in.info.Compression) {
		write.Batch, in.unconverted = in.convert(c)
	}
	in.write = write.Prepare()
}

// refuses is a batch.RecordTest. It only explains a refusal, which the loop decides later.
func (in *intake) refuses(timestamp api.Milliseconds, keyless bool) bool {
	const none = -1
	lacksKey := keyless && in.compacted
	tooNew := !in.Ahead.Allows(in.arrival, timestamp)
	tooOld := timestamp != none && !in.Behind.Allows(timestamp, in.arrival)
	return lacksKey || tooNew || tooOld
}

// blame adds the refused records to an error about keys or timestamps.
func (in *intake) blame(e *api.Error) *api.Error {
	e.RefusedRecords = in.refused
	return e
}

// convert returns the batch with the topic's compression. As in Kafka, the topic's limit holds for the
// result, too.
func (in *intake) convert(c *batch.Checker) ([]byte, *api.Error) {
	q := in.request
	most := batch.LargestBytes
	if in.Packing.Compression == batch.None {
		most = in.maxBytes
	}

	data, unpacked, err := batch.Recompress(q.GetBatch(), c.Codecs, in.Packing, most)
	c.Charge(packingCost * unpacked)
	switch {
	case len(data) > in.maxBytes, errors.Is(err, batch.ErrTooLarge):
		return nil, batchError(api.Code_BATCH_TOO_LARGE, q,
			"with the topic's compression.type it is over the limit of %d; "+
				"send smaller batches, or raise max.message.bytes", in.maxBytes)
	case err != nil:
		return nil, batchError(api.Code_UNSUPPORTED_COMPRESSION, q, "the topic's compression.type: %v", err)
	}
	return data, nil
}

// conform applies a topic's configs of timestamps and compression to a valid batch. It returns what the
// log gets.
func (h *handlers) conform(g *group, in *intake) (partition.Write, *api.Error) {
	q := in.request
	e := in.unconverted
	now := h.clock.now()
	changesBatch := in.AppendTime || in.Packs

	switch {
	case changesBatch && g.machine.level() < api.SettingsLevel:
		e = batchError(api.Code_NOT_READY, q,
			"the partition has yet to adopt cluster level %d, which the topic's configs need; retry after a pause",
			api.SettingsLevel)
	case in.info.Compression != batch.None && int64(in.largestRecord) > in.maxRecord:
		e = batchError(api.Code_INVALID_RECORD, q,
			"a record takes %d bytes, more than %s=%d allows", in.largestRecord, meta.MaxRecordBytes, in.maxRecord)
	case !in.Ahead.Allows(now, in.info.MaxTimestamp):
		e = in.blame(timestampError(q, in.info.MaxTimestamp, now, in.Ahead))
	case !in.Behind.Allows(in.oldest, now):
		e = in.blame(timestampError(q, in.oldest, now, in.Behind))
	}
	return in.write, e
}

func timestampError(q *api.ProduceRequest, timestamp, now api.Milliseconds, bound meta.TimeBound) *api.Error {
	return batchError(api.Code_INVALID_TIMESTAMP, q,
		"timestamp %d is further from the node's clock, %d, than %s=%d allows",
		timestamp, now, bound.Config, bound.Most)
}

// restoreRecords appends a range of a backup to a partition that this node leads, and answers with
// the progress of the restore.
func (h *handlers) restoreRecords(c caller, q *api.RestoreRecordsRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	r := partition.Range{
		Source:   q.GetSource(),
		From:     api.Offset(q.GetFrom()),
		To:       api.Offset(q.GetTo()),
		LogStart: api.Offset(q.GetLogStart()),
		Batches:  q.GetBatches(),
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		done := func(e *api.Error) {
			if e != nil {
				refuse(e)
				return
			}
			state := g.partition().state
			h.reply(c, api.NewResponse(&api.RestoreRecordsResponse{
				RestoredEnd: int64(state.RestoredEnd(r.Source)),
				LogStart:    int64(state.LogStart()),
				LogEnd:      int64(state.End()),
			}))
		}

		switch {
		case g.machine.level() < api.OperationsLevel:
			h.refuseLevel("a restore", api.OperationsLevel, refuse, func(level api.Level) *api.Error {
				return api.Errorf(api.Code_INVALID_REQUEST,
					"a restore needs cluster level %d, and the cluster has %d; upgrade all nodes",
					api.OperationsLevel, level)
			})
		case r.From == r.To && len(r.Batches) == 0:
			// An empty range only asks for the progress.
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
	decide := func(g *group) {
		if err != nil {
			done(api.Errorf(api.Code_INVALID_REQUEST, "restore of the offsets from %d to %d: %v", r.From, r.To, err))
			return
		}
		h.proposeRange(g, r, done)
	}
	h.write(g, checkedWrite{client: client, bytes: len(r.Batches), check: check, decide: decide, refuse: done})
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
	_, others, _ := batch.Next(r.Batches)
	if len(others) > 0 || c.StepBytes == 0 {
		// Several batches are checked at once.
		limit = batch.MaxUnpackedBytes
		c.StepBytes = 0
	}

	before := c.Unpacked()
	rest := r.Batches
	for len(rest) > 0 {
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
	rest := r.Batches
	for {
		data, others, err := batch.Next(rest)
		if err != nil {
			break // the range has been checked, so this is its end
		}
		rest = others

		tooSparse := batch.IsSparse(data) && level < api.IntegrityLevel
		if !batch.HasAppendTime(data) && !tooSparse {
			dense = append(dense, data...)
			continue
		}
		dense, err = batch.AppendDense(dense, data, codecs, r.From, batch.MaxUnpackedBytes)
		if err != nil {
			return fmt.Errorf("its batches need a cluster level above %d: %w", level, err)
		}
	}
	r.Batches = dense
	return nil
}
