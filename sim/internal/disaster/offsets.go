package disaster

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/histories"
)

// readOffsets reads and judges the offsets of all consumer groups that the survivors had.
func (v *verifier) readOffsets() {
	var asked []*api.GroupPartition
	for _, e := range v.expectations {
		asked = append(asked, &api.GroupPartition{TopicId: uint64(e.Topic.ID), Partition: int32(e.Number)})
	}
	for _, p := range v.partitions() {
		log := v.remains.Logs[p.Group]
		if log == nil || log.Shard == nil {
			continue
		}
		for _, g := range log.Shard.Groups() {
			v.insist(p, func(done func(core.Result)) { v.client.FetchOffsets(g.Name, asked, verifierTimeout, done) }, func(r core.Result) {
				v.checkOffsets(log.Shard, g.Name, r.Response.GetFetchOffsets().GetOffsets())
			})
		}
	}
}

// checkOffsets compares a group's offsets with those in the survivor's shard. An offset stays, unless
// it lies beyond the end of its partition, or the recovery commits a transaction that has staged another.
func (v *verifier) checkOffsets(shard *consumergroup.State, group string, offsets []*api.GroupOffset) {
	for _, e := range v.expectations {
		key, got, want := consumergroup.Partition{Topic: e.Topic.ID, Number: e.Number}, histories.NoOffset, histories.NoOffset
		for _, o := range offsets {
			if p := o.GetPartition(); api.TopicID(p.GetTopicId()) == key.Topic && api.Partition(p.GetPartition()) == key.Number {
				got = api.Offset(o.GetOffset())
			}
		}
		if was, ok := shard.Committed(group, key); ok {
			want = min(was.Offset, e.end)
		}
		_, stagers := shard.Staged(group, []consumergroup.Partition{key})
		replaced := slices.ContainsFunc(v.preview.Transactions, func(t recovery.Transaction) bool { return t.Commit && slices.Contains(stagers, t.Producer) })
		if got > e.end || got != want && !replaced {
			v.fail(NotRecovered, e.Group, "group %q has offset %d in %s, which ends at %d; by the survivors' logs it must have %d", group, got, e, e.end, want)
		}
	}
}
