package kafkaserver_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/server"
)

// openSession asks for a fetch session with so many partitions of the topic t, and returns its id.
func (w wire) openSession(partitions int32) int32 {
	t := kmsg.FetchRequestTopic{Topic: "t"}
	for number := range partitions {
		t.Partitions = append(t.Partitions, kmsg.FetchRequestTopicPartition{Partition: number})
	}
	return w.ask(&kmsg.FetchRequest{Version: 7, Topics: []kmsg.FetchRequestTopic{t}}).(*kmsg.FetchResponse).SessionID
}

func TestFetchSessionsShareTheirMemory(t *testing.T) {
	const partitions = 4000 // of the 6,500 that fit
	address, _ := startNode(t, func(c *server.Config) { c.Node.MemoryBytes = 8 << 20 })
	first, second := dial(t, address).createTopic(), dial(t, address)
	if a, b, c := first.openSession(partitions), first.openSession(partitions), second.openSession(partitions); a == 0 || b == 0 || c != 0 {
		t.Fatalf("one connection gets the sessions %d and %d, and another %d", a, b, c)
	}
	check(t, first.Close())
	await(t, "the memory of the closed connection", func() bool { return second.openSession(partitions) != 0 })
}

func TestFetchSessionFollowsTheACLs(t *testing.T) {
	g := startGuarded(t)
	g.permit([]string{"read topic"})
	q := &kmsg.FetchRequest{Version: 7, SessionID: g.ann.openSession(1), SessionEpoch: 1}
	q.Topics = fetch(g.admin.ask(fetch(0, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark, 0).(*kmsg.FetchRequest).Topics
	succeed[kmsg.Response](g.ann, q) // at the end of the log, where nothing is read
	for _, need := range []string{"write topic", "read topic"} {
		g.permit([]string{need})
		q.Topics, q.SessionEpoch = nil, q.SessionEpoch+1
		r := g.ann.ask(q).(*kmsg.FetchResponse)
		if len(r.Topics) != 1 || slices.Contains(codesOf(r), topicDenied) != (need == "write topic") {
			t.Errorf("with %q: %+v", need, r)
		}
	}
}
