package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// throttledMove begins to move 2 MB in two partitions from node 1 to node 2, with a throttle on some sides.
func throttledMove(t *testing.T, rate, list string, sides ...string) *testClient {
	k := newTestCluster(t).connect(1, Config{})
	topic := topicOn("orders", []int32{1}, []int32{1})
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "segment.bytes", Value: new("65536")}}
	for _, side := range sides {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: side + ".replication.throttled.replicas", Value: &list})
		k.askNode(&api.AlterSettingsRequest{Set: []*api.TopicConfig{configOf(side+".replication.throttled.rate", rate)}})
	}
	k.createTopics(topic)
	for i := range int32(40) {
		roundTrip[kmsg.Response](k, produceBytes(i%2, 50_000))
	}
	for partition := range int32(2) {
		k.askNode(&api.ReassignRequest{Topic: topicRef("orders"), Partition: partition, Target: assignmentOf([]int32{2})})
	}
	return k
}

// secondsToMove waits for the end of all moves, but no longer than a minute.
func (k *testClient) secondsToMove() (seconds int) {
	for ; seconds < 60 && len(roundTrip[*kmsg.ListPartitionReassignmentsResponse](k, &kmsg.ListPartitionReassignmentsRequest{}).Topics) > 0; seconds++ {
		k.cluster.Run(env.Second)
	}
	return seconds
}

func TestThrottlesLimitTheListedReplicas(t *testing.T) {
	for _, test := range []struct {
		list    string
		sides   []string
		seconds int
	}{
		{"0:1,1:1", []string{"leader"}, 20},
		{"1:2, 0:2", []string{"follower"}, 20},
		{"*", []string{"leader", "follower"}, 20},
		{"0:2,1:1", []string{"follower"}, 10},
		{"0:2,1:2", []string{"leader"}, 0},
	} {
		if got := throttledMove(t, "100000", test.list, test.sides...).secondsToMove(); got < test.seconds-1 || got > test.seconds+3 {
			t.Errorf("%+v: the move took %d s", test, got)
		}
	}
}

func TestLiftingAThrottleFreesTheCopiesThatWait(t *testing.T) {
	for node, side := range []string{"leader", "follower"} {
		rate := side + ".replication.throttled.rate"
		for _, lift := range []api.RequestBody{
			&api.AlterSettingsRequest{Unset: []string{rate}},
			&api.AlterSettingsRequest{Node: uint64(node + 1), Set: []*api.TopicConfig{configOf(rate, "9000000")}},
			&api.AlterTopicRequest{Topic: topicRef("orders"), Unset: []string{side + ".replication.throttled.replicas"}},
		} {
			k := throttledMove(t, "0", "*", side)
			wantText(t, "seconds at a rate of 0", k.secondsToMove(), "60")
			k.askNode(lift)
			if got := k.secondsToMove(); got > 3 {
				t.Errorf("after %v the move took %d s", lift, got)
			}
		}
	}
}

func TestDescribeQuorumShowsWhoLags(t *testing.T) {
	c := newTestCluster(t)
	c.start(4)
	c.Run(3 * env.Second)
	c.Host(addressOf(3)).Kill()
	c.createTopic("orders", 1)
	c.Run(9 * env.Second)
	q := &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}
	got := roundTrip[*kmsg.DescribeQuorumResponse](c.connect(4, Config{}), q).Topics[0].Partitions[0]
	wantText(t, "the leader and the number of voters", []int{int(got.LeaderID), len(got.CurrentVoters)}, "[1 3]")
	now := got.CurrentVoters[0].LastFetchTimestamp
	wantText(t, "id, lag, seconds since heard and since in sync", mapped(slices.Concat(got.CurrentVoters, got.Observers), func(m quorumMember) []int64 {
		return []int64{int64(m.ReplicaID), got.HighWatermark - m.LogEndOffset, (now - m.LastFetchTimestamp) / 1000, (now - m.LastCaughtUpTimestamp) / 1000}
	}), "[[1 0 0 0] [2 0 0 0] [3 1 10 10] [4 0 0 0]]")
}
