package effects

import (
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
)

// withCommands returns a cluster of three nodes after some commands. Topic t begins with one replica, on node 1.
func withCommands(t *testing.T, bodies ...api.RequestBody) *meta.State {
	s, _ := meta.Found(api.HighestLevel, "c", "a:1", []byte("1"), 0)
	for _, body := range append([]api.RequestBody{
		&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: 1},
		&api.JoinRequest{Token: []byte("2"), Address: "b:1", Level: uint64(api.HighestLevel)},
		&api.JoinRequest{Token: []byte("3"), Address: "c:1", Level: uint64(api.HighestLevel)},
	}, bodies...) {
		if e := s.Apply(encode(body)).Response.GetError(); e != nil {
			t.Fatal(e)
		}
	}
	return s
}

func encode(body api.RequestBody) []byte {
	data, _ := meta.Encode(api.HighestLevel, meta.Tag{}, 0, api.NewRequest(body))
	return data
}

// Each command chooses node 2 while that is not drained. The judge is told that the drain came first.
func TestDrainedNodeGetsNoReplica(t *testing.T) {
	ref, drain := &api.TopicRef{Name: "t"}, &api.DrainNodeRequest{Node: 2}
	factor := func(n string) api.RequestBody {
		return &api.AlterTopicRequest{Topic: ref, Set: []*api.TopicConfig{{Name: factorConfig, Value: n}}}
	}
	for what, commands := range map[string][]api.RequestBody{
		"a raised factor":           {factor("2")},
		"a removal that is revoked": {factor("2"), factor("1"), factor("2")},
		"a new partition":           {&api.AddPartitionsRequest{Topic: ref, Partitions: 2}},
		"a move":                    {&api.MoveReplicaRequest{Topic: ref, From: 1, To: 2}},
	} {
		last := len(commands) - 1
		before := withCommands(t, append(commands[:last:last], drain)...)
		after := withCommands(t, append(commands, drain)...)
		if err := NewMeta().Check(before, after, encode(commands[last]), &api.Response{}); !errors.Is(err, ErrDrained) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
