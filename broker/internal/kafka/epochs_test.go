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

func TestSessionRepeatsATruncationUntilTheReaderMoves(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	roundTrip[kmsg.Response](k, produceBytes(0, 1))
	epoch, session := k.describeOrders().Partitions[0].LeaderEpoch, int32(0)
	for i, step := range []struct{ offset, wantEnd int64 }{{5, 1}, {5, 1}, {0, -1}} {
		q := fetchFrom(step.offset, 0)
		q.SessionID, q.SessionEpoch, q.Topics[0].Partitions[0].LastFetchedEpoch = session, int32(i), epoch
		a := roundTrip[*kmsg.FetchResponse](k, q)
		if p := a.Topics[0].Partitions[0]; p.ErrorCode != codeNone || p.DivergingEpoch.EndOffset != step.wantEnd {
			t.Errorf("fetch %d: got %+v, want the end %d", i, p, step.wantEnd)
		}
		session = a.SessionID
	}
}
