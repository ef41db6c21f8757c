package effects

import (
	"cmp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/statediff"
)

var tag command.Tag

func drawTransaction(t *rapid.T, s *consumergroup.State, step int) []byte {
	now, _ := s.Transactions().Get("x")
	c := &transaction.Command{
		Name: "x", Action: pick(t, transaction.Add, transaction.End, transaction.Init, transaction.Interrupt, transaction.Advance),
		Clock: api.Milliseconds(step), Delivered: pick(t, now.Number, 0), Number: pick(t, now.Number, 1), Epochs: 4, Spare: api.ProducerID(pick(t, step, 0)),
		Version1: pick(t, false, true), Commit: pick(t, true, false), Timeout: pick[api.Milliseconds](t, 5, 9), Token: pick[uint64](t, 0, 1, 2),
		Participants: []api.GroupID{pick[api.GroupID](t, 1, 2)},
	}
	if c.Action < transaction.Interrupt {
		c.Sender = pick(t, now.Holder, transaction.Producer{}, transaction.Producer{ID: now.Holder.ID, Epoch: now.Holder.Epoch - 1})
	}
	return consumergroup.EncodeTransaction(tag, 0, c)
}

// drawSender draws a member as its client knows it, which may be out of date.
func drawSender(t *rapid.T, s *consumergroup.State) (memberInfo, *api.KafkaMember) {
	d, _ := s.Describe("g")
	m := pick(t, append(d.Members, memberInfo{})...)
	who := cmp.Or(m.Kafka.GetMember(), &api.KafkaMember{Id: pick(t, "a", "b", "c"), Instance: pick(t, "", "i")})
	who.Generation = pick(t, who.Generation, who.Generation, who.Generation-1, 0, -1, -2)
	return m, who
}

func drawMembership(t *rapid.T, s *consumergroup.State, classic bool) []byte {
	m, who := drawSender(t, s)
	topics, some := pick(t, []string{"t"}, nil), pick(t, nil, []int32{2}, []int32{0, 1, 2, 3})
	wish := kmsg.ConsumerMemberMetadata{Version: 1, Topics: topics, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: some}}}
	share := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: some}}}
	metadata, data := pick(t, wish.AppendTo(nil), wish.AppendTo(nil), nil), pick(t, share.AppendTo(nil), []byte("x"), nil)
	if wait, _ := s.Waiting("g"); classic {
		return pick(t,
			consumergroup.EncodeClassicJoin(tag, 0, &api.ClassicJoinRequest{
				Group: "g", Member: who, SessionMs: 6000, RebalanceMs: 6000, ProtocolType: "consumer", Protocols: []*api.NamedBytes{{Data: metadata}},
				Admission: pick(t, api.ClassicJoinRequest_NEW, api.ClassicJoinRequest_KNOWN, api.ClassicJoinRequest_RESERVE),
			}),
			consumergroup.EncodeClassicSync(tag, 0, &api.ClassicSyncRequest{Group: "g", Member: who, Assignments: []*api.NamedBytes{{Name: "a", Data: data}}}),
			consumergroup.EncodeTimeout(tag, 0, "g", pick(t, wait, consumergroup.Wait{Generation: wait.Generation, Joins: !wait.Joins})),
			consumergroup.EncodeRemoveMembers(tag, 0, &api.RemoveMembersRequest{Group: "g", Members: []*api.KafkaMember{pick(t, who, &api.KafkaMember{Instance: "i"})}}),
		)
	}
	known := consumergroup.Catalogue{Topics: []consumergroup.Topic{{Name: "t", ID: 1, Partitions: 3}}}
	return pick(t,
		consumergroup.EncodeConsumerBeat(tag, 0, &api.ConsumerBeatRequest{
			Group: "g", Member: who, Names: &api.ConsumerBeatRequest_Names{Topics: topics},
			Owned: pick(t, nil, &api.ConsumerBeatRequest_Owned{Partitions: []*api.GroupPartition{{TopicId: 1, Partition: 2}}}),
		}),
		consumergroup.EncodeTopics(tag, 0, "g", pick(t, known, known, consumergroup.Catalogue{Gone: []api.TopicID{1}})),
		consumergroup.EncodeJoin(tag, 0, "g", consumergroup.Join{Member: m.ID, Instance: who.Instance, Session: 6000, Rebalance: 6000, Topics: topics}),
		consumergroup.EncodeSync(tag, 0, "g", m.ID, m.Epoch, pick(t, m.Gives, m.Keeps)),
		consumergroup.EncodeExpire(tag, 0, "g", m.ID, pick(t, m.Beats, 0)),
	)
}

func drawOffsets(t *rapid.T, s *consumergroup.State, step int) []byte {
	m, who := drawSender(t, s)
	p, number := consumergroup.Partition{Topic: 1, Number: pick[api.Partition](t, 0, 2)}, step/20+pick(t, 1, 0)
	c := consumergroup.Commit{
		Member: m.ID, Epoch: pick(t, m.Epoch, m.Epoch-1), Sequence: uint64(number),
		Offsets: []consumergroup.Offset{{Partition: p, Offset: api.Offset(pick(t, step, -1)), Metadata: pick(t, "", "m"), LeaderEpoch: 3}},
	}
	return pick(t,
		consumergroup.EncodeKafkaCommit(tag, 0, &api.CommitOffsetsRequest{Group: "g", Kafka: who}, c.Offsets), consumergroup.EncodeCommit(tag, 0, "g", c),
		consumergroup.EncodeStage(tag, 0, "g", &consumergroup.Stage{Producer: transaction.Producer{ID: 1}, Number: api.TransactionNumber(number + 1), Commit: c, Kafka: pick(t, who, nil)}),
		consumergroup.EncodeMarker(tag, 0, &api.WriteMarkerRequest{ProducerId: 1, Number: uint64(number), Commit: pick(t, true, false)}),
		consumergroup.EncodeReset(tag, 0, "g", c.Offsets), consumergroup.EncodeDelete(tag, 0, "g"),
		consumergroup.EncodeDeleteOffsets(tag, 0, &api.DeleteOffsetsRequest{Group: "g", Partitions: []*api.GroupPartition{{Topic: "t", TopicId: 1}}}),
		consumergroup.EncodeTruncation(tag, 0, consumergroup.Truncation{Group: 1, Partition: p, End: 5}),
	)
}

// A shard keeps the rules under any commands. Each change of offsets is a violation if nobody asks for it.
func TestShardKeepsTheRules(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, before := consumergroup.New(api.HighestLevel, 0), consumergroup.New(0, 0)
		rules, classic, period := NewShard(credulous{}), pick(t, false, true), pick(t, 11, 3, 1000)
		for step := range 150 {
			var data []byte
			switch step % 4 {
			case 0:
				data = drawOffsets(t, s, step)
			case 1:
				data = drawTransaction(t, s, step)
			default:
				data = drawMembership(t, s, classic != (step%period == 0))
			}
			if err := cmp.Or(statediff.Restore(s, before), rules.Check(before, s, data, new(s.Apply(data)))); err != nil {
				t.Fatal(err)
			}
			other := consumergroup.EncodeDelete(tag, 0, "other")
			if !slices.Equal(before.Offsets("g"), s.Offsets("g")) && NewShard(credulous{}).Check(before, s, other, &consumergroup.Outcome{}) == nil {
				t.Fatal("offsets may change by the deletion of another group")
			}
		}
	})
}
