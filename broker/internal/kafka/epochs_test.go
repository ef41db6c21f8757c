package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A reader that is told "out of range" resets its position. One that is fenced asks where its epoch ended.
func TestOldEpochIsFencedBeforeItsOffsetIsChecked(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	for _, c := range []struct {
		epoch int32
		want  int16
	}{{-1, codeOffsetOutOfRange}, {0, codeFencedLeaderEpoch}, {1000, codeUnknownLeaderEpoch}} {
		p := kmsg.FetchRequestTopicPartition{FetchOffset: 50, CurrentLeaderEpoch: c.epoch, PartitionMaxBytes: 1000}
		q := kmsg.NewPtrFetchRequest()
		q.Version, q.Topics = 11, []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		if got := roundTrip[*kmsg.FetchResponse](k, q).Topics[0].Partitions[0].ErrorCode; got != c.want {
			t.Errorf("epoch %d gets error %d, want %d", c.epoch, got, c.want)
		}
	}
}
