package disaster

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// readOffsets reads and judges the offsets of all consumer groups that the survivors had.
func (v *verifier) readOffsets() {
	var asked []*api.GroupPartition
	for _, e := range v.expectations {
		asked = append(asked, &api.GroupPartition{TopicId: uint64(e.topicID), Partition: int32(e.Number)})
	}
	for _, p := range v.partitions() {
		log := v.remains.Logs[p.Group]
		if log == nil || log.Shard == nil {
			continue
		}
		for _, marker := range log.Shard.Unsettled() {
			t := oracle.TransactionOf(api.ProducerID(marker.ProducerId), api.TransactionNumber(marker.Number))
			marker.Commit = v.commits[t] || v.remains.Decided[t]
			log.Shard.Settle(marker)
		}
		for _, g := range log.Shard.Groups() {
			v.insist(p, func(done func(core.Result)) { v.client.FetchOffsets(g.Name, asked, verifierTimeout, done) }, func(r core.Result) {
				v.checkOffsets(log.Shard, g.Name, r.Response.GetFetchOffsets().GetOffsets())
			})
		}
	}
}

// checkOffsets compares a group's offsets with those in the survivor's shard, whose transactions have ended.
// An offset stays with its metadata and its leader epoch, even beyond the end of its partition.
func (v *verifier) checkOffsets(shard *consumergroup.State, group string, offsets []*api.GroupOffset) {
	for _, e := range v.expectations {
		key := consumergroup.Partition{Topic: e.topicID, Number: e.Number}
		got := consumergroup.Offset{Partition: key, Offset: histories.NoOffset}
		want, committed := shard.Committed(group, key)
		if !committed {
			want = got
		}
		for _, o := range offsets {
			if p := o.GetPartition(); api.TopicID(p.GetTopicId()) != key.Topic || api.Partition(p.GetPartition()) != key.Number {
				continue
			}
			if got.Offset, got.Metadata = api.Offset(o.Offset), o.Metadata; o.LeaderEpoch != nil {
				got.LeaderEpoch = consumergroup.LeaderEpoch(*o.LeaderEpoch + 1)
			}
		}
		if got != want {
			v.fail(NotRecovered, e.Group, "the offset of group %q in %s, which ends at %d, is wrong: %s",
				group, e, e.end, statediff.Compare(got, want).Describe("after the recovery", "by the survivors' logs"))
		}
	}
}
