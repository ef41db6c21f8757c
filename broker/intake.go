package broker

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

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
	in := &intake{request: q, maxBytes: h.maxBatchBytes(g, q), maxRecord: batch.LargestBytes, arrival: h.clock.now()}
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
	in.keyless, in.oldest, in.largestRecord = c.Keyless(), c.Oldest(), c.LargestRecord()
	if in.err != nil {
		return
	}
	if in.refuses(in.info.MaxTimestamp, in.keyless) || !in.Behind.Allows(in.oldest, in.arrival) {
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
	return keyless && in.compacted || !in.Ahead.Allows(in.arrival, timestamp) || timestamp != none && !in.Behind.Allows(timestamp, in.arrival)
}

// blame adds the refused records to an error about keys or timestamps.
func (in *intake) blame(e *api.Error) *api.Error {
	e.RefusedRecords = in.refused
	return e
}

// convert returns the batch with the topic's compression. As in Kafka, the topic's limit holds for the
// result, too.
func (in *intake) convert(c *batch.Checker) ([]byte, *api.Error) {
	q, most := in.request, batch.LargestBytes
	if in.Packing.Compression == batch.None {
		most = in.maxBytes
	}
	data, unpacked, err := batch.Recompress(q.GetBatch(), c.Codecs, in.Packing, most)
	c.Charge(packingCost * unpacked)
	switch {
	case len(data) > in.maxBytes, errors.Is(err, batch.ErrTooLarge):
		return nil, batchError(api.Code_BATCH_TOO_LARGE, q, "with the topic's compression.type it is over the limit of %d; send smaller batches, or raise max.message.bytes", in.maxBytes)
	case err != nil:
		return nil, batchError(api.Code_UNSUPPORTED_COMPRESSION, q, "the topic's compression.type: %v", err)
	}
	return data, nil
}

// conform applies a topic's configs of timestamps and compression to a valid batch. It returns what the
// log gets.
func (h *handlers) conform(g *group, in *intake) (partition.Write, *api.Error) {
	q, e := in.request, in.unconverted
	switch now := h.clock.now(); {
	case (in.AppendTime || in.Packs) && g.machine.level() < api.SettingsLevel:
		e = batchError(api.Code_NOT_READY, q, "the partition has yet to adopt cluster level %d, which the topic's configs need; retry after a pause", api.SettingsLevel)
	case in.info.Compression != batch.None && int64(in.largestRecord) > in.maxRecord:
		e = batchError(api.Code_INVALID_RECORD, q, "a record takes %d bytes, more than %s=%d allows", in.largestRecord, meta.MaxRecordBytes, in.maxRecord)
	case !in.Ahead.Allows(now, in.info.MaxTimestamp):
		e = in.blame(timestampError(q, in.info.MaxTimestamp, now, in.Ahead))
	case !in.Behind.Allows(in.oldest, now):
		e = in.blame(timestampError(q, in.oldest, now, in.Behind))
	}
	return in.write, e
}

func timestampError(q *api.ProduceRequest, timestamp, now api.Milliseconds, bound meta.TimeBound) *api.Error {
	return batchError(api.Code_INVALID_TIMESTAMP, q, "timestamp %d is further from the node's clock, %d, than %s=%d allows", timestamp, now, bound.Config, bound.Most)
}

// refuseUnlessStored answers a batch that conform has refused. An earlier attempt may have passed, when
// the clock or the configs were different, and may not be applied yet. So a final refusal of an idempotent
// batch waits for an entry without records, which is applied after all earlier ones.
func (g *group) refuseUnlessStored(info batch.Info, e *api.Error, answer func(*api.Response)) {
	if info.Producer == 0 || e.Code.Retriable() {
		answer(&api.Response{Error: e})
		return
	}
	m := g.partition()
	g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodeAge(tag, now, m.age()), nil
	}, func(r *api.Response) {
		switch out, certain := m.state.Past(info); {
		case r.Error != nil:
			answer(r)
		case certain:
			answer(partitionResponse(out))
		default:
			answer(&api.Response{Error: e})
		}
	})
}
