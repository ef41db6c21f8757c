package duties

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// The meta group has five voters. So the node needs the answers of two others before it answers in a partition.
func TestPartitionNeedsMostVotersAsWitnesses(t *testing.T) {
	const stranger = 9
	for name, c := range map[string]struct {
		answers []uint64
		want    oracle.Name
	}{
		"two voters":             {[]uint64{2, 3}, ""},
		"one voter":              {[]uint64{2}, Unwitnessed},
		"one voter twice":        {[]uint64{2, 2}, Unwitnessed},
		"a voter and a stranger": {[]uint64{2, stranger}, Unwitnessed},
	} {
		s := newScene(t)
		for _, node := range []env.Endpoint{"n2:1", "n3:1", "n4:1", "n5:1"} {
			s.cluster.Start(node, func(config *broker.Config) { config.Join = []env.Endpoint{"n1:1"} })
		}
		s.cluster.Run(10 * env.Second)
		s.run.BeginFaults()
		for _, from := range c.answers {
			s.noteAnswer(&api.PeerBatch{From: from, To: 1}, true)
		}
		answer, err := proto.Marshal(&raftpb.Message{Type: raftpb.MsgAppResp.Enum()})
		if err != nil {
			t.Fatal(err)
		}
		s.checkCounters(&api.PeerBatch{From: 1, To: 2, Raft: []*api.RaftMessage{{Group: 1, Message: answer}}})
		s.expect(name, c.want)
	}
}
