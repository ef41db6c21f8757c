package kafka

import "github.com/reprise-mq/reprise/broker/api"

// findTruncations follows a round of a fetch. A client may name the epoch of the last batch that it has read.
// If that epoch ends before its position, a recovery has lost records, and it gets that end in place of records.
func (f *fetcher) findTruncations() {
	for _, c := range f.cursors {
		if !c.mayDiverge() {
			continue
		}
		q := &api.ListOffsetsRequest{
			Topic: c.at.Topic, Partition: c.at.Partition, AnyReplica: f.anyReplica(),
			WithTerm: true, Spec: api.OffsetSpec_END_OF_TERM, Term: uint64(c.asked.LastFetchedEpoch),
		}
		f.x.ask(q, func(r *api.Response) {
			switch end := r.GetListOffsets().GetOffset(); {
			case r.Error != nil:
				f.refuse(c, f.codeOf(c, r), r.Error)
			case end < c.asked.FetchOffset:
				c.out.DivergingEpoch.Epoch, c.out.DivergingEpoch.EndOffset = c.asked.LastFetchedEpoch, end
				c.out.ErrorCode, c.records, c.bytes, c.aborted, f.last = codeNone, nil, 0, nil, true
			case c.kept != nil:
				c.kept.validated = true
			}
		})
	}
}

// mayDiverge is false for a reader that stays within one epoch, because a search needs a quorum.
func (c *cursor) mayDiverge() bool {
	switch last := c.asked.LastFetchedEpoch; {
	case last < 1 || last == c.asked.CurrentLeaderEpoch: // no batch has the epoch 0
		return false
	case c.bytes > 0:
		return int32(order.Uint32(c.records[0][atLeaderEpoch:])) > last
	case c.out.ErrorCode != codeNone:
		return c.out.ErrorCode == codeOffsetOutOfRange
	}
	return c.kept == nil || !c.kept.validated
}

func (c *cursor) diverges() bool { return c.out.DivergingEpoch.Epoch >= 0 }
