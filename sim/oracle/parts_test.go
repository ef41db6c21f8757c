package oracle_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// The topic allows 4 MB, but the oracle may be shown a request for less.
func TestSizeOfAnEntryInParts(t *testing.T) {
	for shown, want := range map[string]oracle.Name{"4000000": "", "3000000": oracle.BatchTooLarge} {
		l, parts := newLab(t, 1), 0
		l.sent = func(_, _ env.Endpoint, m *api.Message, show func(*api.Message)) {
			if parts += len(m.GetPeer().GetParts()); m.GetRequest().GetCreateTopic().GetName() == "large" {
				m = proto.CloneOf(m)
				m.GetRequest().GetCreateTopic().Configs[0].Value = shown
			}
			show(m)
		}
		l.client.Do(func(p env.Process) {
			configs := []*api.TopicConfig{{Name: "max.message.bytes", Value: "4000000"}}
			p.(*core.Client).CreateTopic(&api.CreateTopicRequest{Name: "large", Partitions: 1, Configs: configs}, 0, func(core.Result) {})
		})
		l.run(2 * env.Second)
		l.client.Do(func(p env.Process) {
			p.(*core.Client).Produce("large", 0, []batch.Record{{Value: make([]byte, 3e6)}}, core.ProduceOptions{}, func(core.Result) {})
		})
		l.run(2 * env.Second)
		if l.want(want); parts == 0 {
			t.Error("no part was sent: the test shows nothing")
		}
	}
}
