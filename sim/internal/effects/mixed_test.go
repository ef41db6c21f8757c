package effects

import (
	"cmp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// judgedShard is a shard with the group g, and its judge.
type judgedShard struct {
	state, before *consumergroup.State
	rules         *Shard
}

func newJudgedShard() *judgedShard {
	return &judgedShard{consumergroup.New(api.HighestLevel, 0), consumergroup.New(0, 0), NewShard(credulous{})}
}

// accept applies commands that must succeed, and keep the rules.
func (j *judgedShard) accept(t *testing.T, commands ...[]byte) {
	t.Helper()
	for i, data := range commands {
		restored, out := statediff.Restore(j.state, j.before), j.state.Apply(data)
		if err := cmp.Or(restored, j.rules.Check(j.before, j.state, data, &out)); err != nil || out.Code != api.Code_OK {
			t.Fatalf("command %d: %v, %v", i, out.Code, err)
		}
	}
}

func joinClassic(id string, claims ...int32) []byte {
	wish := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: claims}}}
	return consumergroup.EncodeClassicJoin(tag, 0, &api.ClassicJoinRequest{
		Group: "g", Member: &api.KafkaMember{Id: id}, SessionMs: 6000, RebalanceMs: 6000, ProtocolType: "consumer",
		Protocols: []*api.NamedBytes{{Data: wish.AppendTo(nil)}}, Admission: api.ClassicJoinRequest_NEW,
	})
}

func joinByBeat(id string) []byte {
	return consumergroup.EncodeConsumerBeat(tag, 0, &api.ConsumerBeatRequest{Group: "g", Member: &api.KafkaMember{Id: id}})
}

func assignTopic() []byte {
	return consumergroup.EncodeTopics(tag, 0, "g", consumergroup.Catalogue{Topics: []consumergroup.Topic{{Name: "t", ID: 1, Partitions: 3}}})
}

// The two joins take the epochs 1 and 2. The guest inherits its partition in 3, and the same entry takes it further.
func TestOwnershipMayBeginWithinAnEntry(t *testing.T) {
	commit := func(epoch consumergroup.Epoch) []byte {
		return consumergroup.EncodeCommit(tag, 0, "g", consumergroup.Commit{
			Member: 1, Epoch: api.FencingEpochs + epoch, Offsets: []consumergroup.Offset{{Partition: consumergroup.Partition{Topic: 1}}},
		})
	}
	j := newJudgedShard()
	j.accept(t, joinClassic("a", 0), joinByBeat("x"), assignTopic(), commit(3))
	if j.rules.Check(j.before, j.state, commit(2), &consumergroup.Outcome{}) == nil {
		t.Error("a member may commit in an epoch from before it got the partition")
	}
}

func TestCopyOfACommitIsKnownAfterTheWayBack(t *testing.T) {
	commit := consumergroup.EncodeCommit(tag, 0, "g", consumergroup.Commit{
		Member: 1, Epoch: api.FencingEpochs + 3, Sequence: 1, Offsets: []consumergroup.Offset{{Partition: consumergroup.Partition{Topic: 1}}},
	})
	newJudgedShard().accept(t, joinClassic("a"), joinByBeat("x"), assignTopic(), commit, joinClassic("x"), joinClassic("a"), commit)
}
