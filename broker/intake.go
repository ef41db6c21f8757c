package broker

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// packingCost is how many decompressed bytes a compressed one counts for in a burst; see Checker.Busy.
const packingCost = 8

// maxConvertedBytes limits the decompressed records of a batch that gets another compression. A larger one
// is stored as it came, because the node would miss its heartbeats.
const maxConvertedBytes = 4 << 20

// conform applies a topic's configs of timestamps and compression to the batch that was checked last. It
// returns what the log gets. The request stays as it is.
func (h *handlers) conform(g *group, q *api.ProduceRequest, info batch.Info) (partition.Write, *api.Error) {
	in, maxRecord := meta.Intake{}, int64(batch.LargestBytes)
	if p := h.meta.state.PartitionOf(g.id); p != nil {
		in = h.meta.state.Intake(p.Topic, q.GetKafkaRules())
		maxRecord, _ = h.meta.state.Config(p.Topic, meta.MaxRecordBytes)
	}
	write, e := partition.Write{Batch: q.GetBatch(), AppendTime: in.AppendTime}, (*api.Error)(nil)
	switch now := h.clock.now(); {
	case (in.AppendTime || in.Packs) && g.machine.level() < api.SettingsLevel:
		e = batchError(api.Code_NOT_READY, q, "the partition has yet to adopt cluster level %d, which the topic's configs need; retry after a pause", api.SettingsLevel)
	case info.Compression != batch.None && int64(h.checker.LargestRecord()) > maxRecord:
		e = batchError(api.Code_INVALID_RECORD, q, "a record takes %d bytes, more than %s=%d allows", h.checker.LargestRecord(), meta.MaxRecordBytes, maxRecord)
	case !in.Ahead.Allows(now, info.MaxTimestamp):
		e = timestampError(q, info.MaxTimestamp, now, in.Ahead)
	case !in.Behind.Allows(h.checker.Oldest(), now):
		e = timestampError(q, h.checker.Oldest(), now, in.Behind)
	case in.Packs && in.Packing.Compression != info.Compression:
		write.Batch, e = h.recompress(q, in.Packing, h.maxBatchBytes(g, q))
	}
	return write, e
}

func timestampError(q *api.ProduceRequest, timestamp, now api.Milliseconds, bound meta.TimeBound) *api.Error {
	return batchError(api.Code_INVALID_TIMESTAMP, q, "timestamp %d is further from the node's clock, %d, than %s=%d allows", timestamp, now, bound.Config, bound.Most)
}

// converts reports whether a partition's topic has a compression of its own. Its writes wait when a burst
// has brought enough work.
func (h *handlers) converts(g *group) bool {
	p := h.meta.state.PartitionOf(g.id)
	return p != nil && h.meta.state.Intake(p.Topic, false).Packs
}

// recompress returns the batch of a request with another compression. As in Kafka, the topic's limit
// holds for the result, too.
func (h *handlers) recompress(q *api.ProduceRequest, to batch.Packing, limit int) ([]byte, *api.Error) {
	most := maxConvertedBytes
	if to.Compression == batch.None {
		most = min(most, limit)
	}
	data, unpacked, err := batch.Recompress(q.GetBatch(), h.checker.Codecs, to, most)
	h.checker.Charge(packingCost * unpacked)
	switch {
	case errors.Is(err, batch.ErrTooLarge) && most == maxConvertedBytes:
		return q.GetBatch(), nil
	case len(data) > limit, errors.Is(err, batch.ErrTooLarge):
		return nil, batchError(api.Code_BATCH_TOO_LARGE, q, "with the topic's compression.type it is over the limit of %d; send smaller batches, or raise max.message.bytes", limit)
	case err != nil:
		return nil, batchError(api.Code_UNSUPPORTED_COMPRESSION, q, "the topic's compression.type: %v", err)
	}
	return data, nil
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
