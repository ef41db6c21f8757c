package broker

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// produce appends a batch to a partition that this node leads. It answers when the entry is applied
// here. By then, a majority has synced the entry. A duplicate, or a batch of an old producer epoch,
// is answered at once and gets no entry.
func (h *handlers) produce(c caller, q *api.ProduceRequest) {
	answer := func(response *api.Response) { h.reply(c, response) }
	switch q.GetAcks() {
	case api.Acks_ALL:
	case api.Acks_NONE:
		answer = func(*api.Response) {}
	default:
		h.refuse(c, api.Errorf(api.Code_INVALID_REQUEST, "produce with acks %d: ask for ALL (0) or NONE (1)", q.GetAcks()))
		return
	}
	refuse := func(e *api.Error) { answer(&api.Response{Error: e}) }
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		info, err := batch.Validate(q.GetBatch(), h.cfg.Codecs, h.maxBatchBytes(g))
		if err != nil {
			refuse(h.batchError(g, q, err))
			return
		}
		if out, certain := g.partition().state.Past(info); certain && g.replica.Serves() {
			answer(partitionResponse(out))
			return
		}
		if e := h.space.checkRoom(g); e != nil {
			refuse(e)
			return
		}
		encode := func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeProduce(tag, now, g.partition().age(), q.GetBatch()), nil
		}
		if q.GetAcks() == api.Acks_NONE {
			g.propose(encode, nil)
			return
		}
		g.propose(encode, answer)
	})
}

// batchError explains why a batch is not accepted.
func (h *handlers) batchError(g *group, q *api.ProduceRequest, err error) *api.Error {
	code := api.Code_CORRUPT_BATCH
	switch {
	case errors.Is(err, batch.ErrTooLarge):
		return api.Errorf(api.Code_BATCH_TOO_LARGE, "batch of %d bytes for %s/%d is over the limit of %d, with its records decompressed or without; send smaller batches, or raise max.message.bytes",
			len(q.GetBatch()), q.GetTopic().GetName(), q.GetPartition(), h.maxBatchBytes(g))
	case errors.Is(err, batch.ErrUnsupportedCompression):
		code = api.Code_UNSUPPORTED_COMPRESSION
	}
	return api.Errorf(code, "batch of %d bytes for %s/%d: %v", len(q.GetBatch()), q.GetTopic().GetName(), q.GetPartition(), err)
}

// deleteRecords raises the log start with a command in the partition's log.
func (h *handlers) deleteRecords(c caller, q *api.DeleteRecordsRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	if q.GetBefore() < -1 {
		refuse(api.Errorf(api.Code_INVALID_REQUEST, "delete records before offset %d: offsets begin at 0; -1 means all that are there now", q.GetBefore()))
		return
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		g.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
			return partition.EncodeTrim(tag, now, api.Offset(q.GetBefore())), nil
		}, func(response *api.Response) { h.reply(c, response) })
	})
}

// maxBatchBytes is the limit for a batch: the topic's, or else the node's.
func (h *handlers) maxBatchBytes(g *group) int {
	if p := h.meta.state.PartitionOf(g.id); p != nil {
		if limit, set := h.meta.state.Config(p.Topic, meta.MaxMessageBytes); set {
			return int(limit)
		}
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
		BaseOffset: int64(out.Base), LogStart: int64(out.LogStart),
	})
}
