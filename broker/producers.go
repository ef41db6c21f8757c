package broker

import "github.com/reprise-mq/reprise/broker/api"

// How many producers one answer describes: by default, and at most.
const (
	defaultProducers = 1000
	maxProducers     = 10_000
)

// describeProducers answers with what a partition knows of its producers. First, a quorum must
// confirm that this replica is up to date.
func (h *handlers) describeProducers(c caller, q *api.DescribeProducersRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	limit := int(q.GetMax())
	if limit < 0 || limit > maxProducers {
		refuse(api.Errorf(api.Code_INVALID_REQUEST, "describe %d producers of %s/%d: ask for 1 to %d, or with 0 for %d",
			limit, q.GetTopic().GetName(), q.GetPartition(), maxProducers, defaultProducers))
		return
	}
	if limit == 0 {
		limit = defaultProducers
	}
	h.withReplica(q, refuse, func(g *group) {
		g.replica.Read(func(err error) {
			if err != nil {
				refuse(h.directory.readError(g.id, err))
				return
			}
			state := g.partition().state
			out := &api.DescribeProducersResponse{Known: int32(state.KnownProducers())}
			for _, p := range state.Producers(limit, h.clock.now()) {
				out.Producers = append(out.Producers, &api.ProducerState{
					ProducerId: int64(p.ID), Epoch: int32(p.Epoch), LastSequence: int32(p.LastSequence),
					LastOffset: int64(p.LastOffset), IdleMs: int64(p.Idle), LastUsed: int64(h.clock.now() - p.Idle),
					TransactionStart: p.TransactionStart,
				})
			}
			h.reply(c, api.NewResponse(out))
		})
	})
}
