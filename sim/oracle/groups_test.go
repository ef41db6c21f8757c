package oracle_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// tell sends a request to every node. The leader will carry it out.
func (l *lab) tell(q *api.Request) {
	for _, name := range names {
		one := proto.Clone(q).(*api.Request)
		l.Hosts[name].Do(func(p env.Process) { p.Receive("client", &api.Message{Body: &api.Message_Request{Request: one}}) })
	}
	l.run(5 * env.Millisecond)
}

// shard returns the serialized state, the location and the raft group id of a node's replica of
// __groups. In these tests that topic has only one partition.
func (l *lab) shard(name env.Endpoint) (state []byte, place oracle.Place, id api.GroupID) {
	for _, v := range l.Nodes[name].Inspect() {
		if consumergroup.IsState(v.State) {
			return v.State, oracle.Place{Host: name, Folder: v.Folder}, v.Group
		}
	}
	l.t.Fatalf("%s has no shard", name)
	return nil, oracle.Place{}, 0
}

// The oracle replays the log of a consumer group shard like any other log. On all nodes the shard's
// segments begin at the same entries, with the same state, also after restarts.
func TestShardIsReplayed(t *testing.T) {
	l := newLab(t, 9)
	l.tell(api.NewRequest(&api.CreateTopicRequest{Name: api.GroupsTopic, Partitions: 1}))
	l.run(2 * env.Second)
	for i := range 400 {
		group := fmt.Sprintf("g%d", i%3)
		l.tell(api.NewRequest(&api.JoinGroupRequest{
			Shard: &api.TopicRef{Name: api.GroupsTopic}, Group: group, Token: []byte(strings.Repeat("t", 1+i%5)),
			SessionMs: 60_000, RebalanceMs: 60_000, Topics: []string{"t"},
		}))
		if i%100 == 50 {
			l.restart(names[i/100%3], env.Second)
			l.run(2 * env.Second)
		}
	}
	l.produce(3)
	l.run(2 * env.Second)
	var places []oracle.Place
	first, _, id := l.shard(names[0])
	for _, name := range names {
		l.compareNode(name)
		state, place, _ := l.shard(name)
		if !bytes.Equal(state, first) {
			t.Errorf("%s has another state than %s", name, names[0])
		}
		places = append(places, place)
	}
	l.oracle.CompareFiles(id, places)
	l.want("")
	s := consumergroup.New(0, 0)
	if err := s.Restore(first); err != nil || len(s.Groups()) != 3 || s.End() < 300 {
		t.Errorf("%v: %d groups after %d commands", err, len(s.Groups()), s.End())
	}
}

func TestFieldsOfKafkaGroupsAreNamed(t *testing.T) {
	save := func(metadata, pattern string) []byte {
		s := consumergroup.New(api.KafkaLevel, 0)
		for _, admission := range []api.ClassicJoinRequest_Admission{api.ClassicJoinRequest_NEW, api.ClassicJoinRequest_RESERVE} {
			s.Apply(consumergroup.EncodeClassicJoin(command.Tag{}, 0, &api.ClassicJoinRequest{
				Group: "a", Member: &api.KafkaMember{Id: admission.String()}, Admission: admission, SessionMs: 6000, RebalanceMs: 6000,
				ProtocolType: "jobs", Protocols: []*api.NamedBytes{{Name: "p", Data: []byte(metadata)}},
			}))
		}
		s.Apply(consumergroup.EncodeConsumerBeat(command.Tag{}, 0, &api.ConsumerBeatRequest{
			Group: "b", Member: &api.KafkaMember{Id: "m"}, Pattern: &api.ConsumerBeatRequest_Pattern{Text: pattern, Topics: []string{"t"}},
		}))
		return s.Save()
	}
	for want, other := range map[string][]byte{"protocols[0].Data": save("y", "x"), "members[2].kafka.consumerMember.pattern": save("x", "y")} {
		if got := oracle.StateDifference(1, save("x", "x"), other); !strings.Contains(got, want) {
			t.Errorf("%s, want %q", got, want)
		}
	}
}
