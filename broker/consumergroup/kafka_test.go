package consumergroup

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/sim/statediff"
)

// A consumer's subscription to topic t, and an assignment of its partition 1.
const (
	subscribedToT = "\x00\x00\x00\x00\x00\x01\x00\x01t"
	assignedT1    = subscribedToT + "\x00\x00\x00\x01\x00\x00\x00\x01"
)

func newClassic(id, instance string, protocols ...string) *api.ClassicJoinRequest {
	q := &api.ClassicJoinRequest{
		Group: "c", Member: &api.KafkaMember{Id: id, Instance: instance}, Admission: api.ClassicJoinRequest_NEW,
		Client: &api.KafkaClient{Id: "k", Host: "h"}, SessionMs: 6000, RebalanceMs: 9000, ProtocolType: consumerProtocol,
	}
	for _, name := range protocols {
		q.Protocols = append(q.Protocols, &api.NamedBytes{Name: name, Data: []byte(subscribedToT)})
	}
	return q
}

func newConsumer(id, instance string) *api.ConsumerBeatRequest {
	return &api.ConsumerBeatRequest{
		Group: "g", Member: &api.KafkaMember{Id: id, Instance: instance}, Client: &api.KafkaClient{Rack: "r"}, RebalanceMs: 9000,
		Assignor: new(api.Assignor_RANGE), Names: &api.ConsumerBeatRequest_Names{Topics: []string{"t"}},
		Pattern: &api.ConsumerBeatRequest_Pattern{Text: "u*", Topics: []string{"u"}}, Owned: &api.ConsumerBeatRequest_Owned{},
	}
}

func commitAs(group string, who *api.KafkaMember, number api.Partition) []byte {
	return EncodeKafkaCommit(tag, now, &api.CommitOffsetsRequest{Group: group, Kafka: who}, []Offset{{Partition{3, number}, -2, "m", 8}})
}

func leaveOf(group, id string) []byte {
	return EncodeRemoveMembers(tag, now, &api.RemoveMembersRequest{Group: group, Members: []*api.KafkaMember{{Id: id}}})
}

// kafkaExample has every command of Kafka's clients. It leaves the classic group c and the group g,
// which together fill every part of a saved state.
func kafkaExample() [][]byte {
	a, reserve := &api.KafkaMember{Id: "a", Generation: 1}, newClassic("b", "", "p")
	reserve.Admission = api.ClassicJoinRequest_RESERVE
	return [][]byte{
		command.EncodeLevel(tag, now, api.KafkaLevel),
		EncodeClassicJoin(tag, now, newClassic("a", "i", "p")),
		EncodeTimeout(tag, now, "c", Wait{Joins: true}),
		EncodeClassicSync(tag, now, &api.ClassicSyncRequest{Group: "c", Member: a, Assignments: []*api.NamedBytes{{Name: "a", Data: []byte(assignedT1)}}}),
		commitAs("c", a, 1),
		EncodeDeleteOffsets(tag, now, &api.DeleteOffsetsRequest{Group: "c", Partitions: []*api.GroupPartition{{TopicId: 3, Topic: "t", Partition: 1}}}),
		EncodeClassicJoin(tag, now, reserve),
		leaveOf("c", "x"),
		EncodeConsumerBeat(tag, now, newConsumer("x", "")),
		EncodeTopics(tag, now, "g", Catalogue{Version: 7, Topics: []Topic{{"t", 3, 2, 0}}}),
	}
}

// These bytes must never change, because existing logs and saved states contain them.
func TestGoldenOfKafkaLevel(t *testing.T) {
	want := []string{
		"01c801ac02e80704",
		"010a01ac02e8070163016101690002016b016800f02ea84608636f6e73756d657201017009000000000001000174",
		"010c01ac02e80701630001",
		"010b01ac02e8070163016100010000010161110000000000010001740000000100000001",
		"010e01ac02e807016301610001010301feffffffffffffffff01016d08",
		"010f01ac02e80701630103010174",
		"010a01ac02e80701630162000001016b016800f02ea84608636f6e73756d657201017009000000000001000174",
		"010d01ac02e80701630101780000",
		"011001ac02e80701670178000000000172a8460101010101740102752a0101750100",
		"010501ac02e807016707010174030200",
		"4705048080400a0000fd01e807e8070283808080100201630100e8070000010101610169f02ea8460000818080801002000000010301feffffffffff" +
			"ffffff01016d0008020408636f6e73756d6572017001010162d83601016b016800010170090000000000010001741100000000000100017400000001" +
			"000000010101670100000701017403020102017800c8df02a84601020174017583808080100100020300030102030002838080801083808080100301" +
			"028380808010838080801000000001010000017201017401017502752a828080801000",
	}
	for i, data := range append(kafkaExample(), apply(kafkaExample()...).Save()) {
		if got := fmt.Sprintf("%x", data); got != want[i] {
			t.Errorf("%d is %q", i, got)
		}
	}
}

func TestKafkaCommandsWaitForTheirLevel(t *testing.T) {
	s := New(api.KafkaLevel-1, 0)
	for _, c := range kafkaExample()[1:9] {
		if out := s.Apply(c); out.Code != api.Code_INVALID_REQUEST || len(s.Groups()) > 0 {
			t.Errorf("%x: %+v", c, out)
		}
	}
}

func TestClassicConsumerIsDescribed(t *testing.T) {
	d, _ := apply(kafkaExample()...).Describe("c")
	if got := fmt.Sprint(d.Members[0].Topics, d.Members[0].Assigned, d.Offsets); got != "[t] map[t:[1]] [{{3 1} -2 m 8}]" {
		t.Error(got)
	}
}

func TestGroupIsOfOneKindUntilEmpty(t *testing.T) {
	s, consumer := apply(kafkaExample()...), newConsumer("x", "")
	consumer.Group = "c"
	own := EncodeJoin(tag, now, "c", Join{Session: 6000, Rebalance: 6000})
	for i, step := range []struct {
		command []byte
		want    api.Code
	}{
		{own, api.Code_GROUP_NOT_EMPTY},
		{EncodeConsumerBeat(tag, now, consumer), api.Code_UNKNOWN_GROUP},
		{leaveOf("c", "a"), api.Code_OK},
		{own, api.Code_OK},
		{EncodeConsumerBeat(tag, now, consumer), api.Code_OK},
		{EncodeClassicJoin(tag, now, newClassic("a", "", "p")), api.Code_INCONSISTENT_PROTOCOL},
	} {
		if out := s.Apply(step.command); out.Code != step.want || len(s.Offsets("c")) != 1 {
			t.Fatalf("step %d: %+v, offsets %v", i, out, s.Offsets("c"))
		}
	}
}

func TestEmptyKafkaGroupsExpire(t *testing.T) {
	s, at := apply(append(kafkaExample(), leaveOf("c", "a"), leaveOf("g", "x"))...), api.Milliseconds(0)
	for i, end := range []api.Milliseconds{emptyRetention, Retention} { // only c has offsets
		for len(s.Groups()) == 2-i && at <= end {
			at += expireEvery
			s.Apply(EncodeDelete(tag, now+at, "none"))
		}
		if at != end {
			t.Errorf("%v are left after %d ms, want a change at %d", s.Groups(), at, end)
		}
	}
}

func TestMarkOfARestoreDoesNotExpire(t *testing.T) {
	mark, ofAnother := api.RestoreGroup(3), api.RestoreGroup(4)
	for level, stays := range map[api.Level]bool{api.ProductionLevel - 1: false, api.ProductionLevel: true} {
		s, at := New(level, 0), api.Milliseconds(now)
		outwait := func() {
			for end := at + 2*Retention; at < end; at += expireEvery {
				s.Apply(EncodeDelete(tag, at, "none"))
			}
		}
		for _, name := range []string{mark, ofAnother} {
			s.Apply(EncodeCommit(tag, at, name, Commit{Offsets: []Offset{{Partition: Partition{Topic: 3}}}}))
		}
		if outwait(); (len(s.Offsets(mark)) == 1) != stays || len(s.Offsets(ofAnother)) > 0 {
			t.Errorf("at level %d, the groups %v are left", level, s.Groups())
		}
		s.Apply(EncodeTopics(tag, at, mark, Catalogue{Gone: []api.TopicID{3}}))
		if outwait(); len(s.Groups()) > 0 {
			t.Errorf("at level %d, the groups %v outlast their topic", level, s.Groups())
		}
	}
}

func TestMajorityChoosesTheProtocol(t *testing.T) {
	s := New(api.KafkaLevel, 0)
	for i, offer := range []string{"p q r", "r q p", "q p"} {
		s.Apply(EncodeClassicJoin(tag, now, newClassic(fmt.Sprint(i), "", strings.Fields(offer)...)))
	}
	if s.Apply(EncodeTimeout(tag, now, "c", Wait{Joins: true})); s.Mode("c").Protocol != "q" {
		t.Error(s.Mode("c"))
	}
}

func TestClassicGroupIsBounded(t *testing.T) {
	for _, test := range []struct {
		metadata, fit int
		admission     api.ClassicJoinRequest_Admission
		want          api.Code
	}{
		{0, MaxMembers, api.ClassicJoinRequest_NEW, api.Code_GROUPS_FULL},
		{0, MaxMembers, api.ClassicJoinRequest_RESERVE, api.Code_OVERLOADED},
		{1 << 20, MaxClassicBytes>>20 - 1, api.ClassicJoinRequest_NEW, api.Code_GROUPS_FULL},
	} {
		s, n, code := New(api.KafkaLevel, 0), -1, api.Code_OK
		for ; code == api.Code_OK && n <= test.fit; n++ {
			q := newClassic(fmt.Sprint(n), "", "p")
			q.Admission, q.Protocols[0].Data = test.admission, make([]byte, test.metadata)
			code = s.Apply(EncodeClassicJoin(tag, now, q)).Code
		}
		if n != test.fit || code != test.want {
			t.Errorf("%+v: %v after %d joins", test, code, n)
		}
	}
}

// restarted returns a state as another node restores it.
func restarted(t *rapid.T, s *State) *State {
	again, saved := New(0, 0), s.Save()
	if err := statediff.Restore(s, again); err != nil || len(saved) > s.Bytes()+100 {
		t.Fatalf("%d bytes are saved of %d, and %d restored: %v", len(saved), s.Bytes(), again.Bytes(), err)
	}
	return again
}
