package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// worker is a member of the share group "g". next is its next request.
type worker struct {
	*testClient
	next kmsg.ShareFetchRequest
}

// newWorker returns a member whose shares have begun, in a topic "orders" that node 1 leads.
func newWorker(t *testing.T, partitions int32) *worker {
	w := &worker{newTestCluster(t).connect(1, Config{}), kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: new("m"), MaxWaitMillis: 5000, MaxRecords: 500, MinBytes: 1, MaxBytes: 1 << 20,
	}}
	w.subscribe("orders", partitions)
	w.expect("")
	return w
}

func (w *worker) subscribe(name string, partitions int32) {
	topic, named := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}, kmsg.ShareFetchRequestTopic{}
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1, 2, 3}})
		named.Partitions = append(named.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	named.TopicID = roundTrip[*kmsg.CreateTopicsResponse](w.testClient, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{topic}}).Topics[0].TopicID
	w.next.Topics = append(w.next.Topics, named)
	w.askNode(&api.MetadataRequest{Topics: []*api.TopicRef{groupsRef}})
	w.cluster.Run(env.Second)
	for _, node := range []int32{1, 2, 3} { // one of them is the coordinator
		roundTrip[kmsg.Response](w.cluster.connect(node, Config{}), &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{name}})
	}
}

// write appends one batch to a partition of "orders".
func (w *worker) write(partition int32, records, bytes int) {
	q := produceBytes(partition, 0)
	q.Topics[0].Partitions[0].Records, _ = batch.Encode(slices.Repeat([]batch.Record{{Value: make([]byte, bytes)}}, records), batch.NoProducer, batch.Plain{})
	roundTrip[kmsg.Response](w.testClient, q)
}

// expect fetches. want has "partition:first-last/deliveries" for each range, and "partition!code" for each error.
func (w *worker) expect(want string) (r *kmsg.ShareFetchResponse, took env.Time) {
	w.cluster.t.Helper()
	begun := w.place.Clock.Now()
	r = roundTrip[*kmsg.ShareFetchResponse](w.testClient, &w.next)
	w.next.ShareSessionEpoch++
	var got []string
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			for _, a := range p.AcquiredRecords {
				got = append(got, fmt.Sprintf("%d:%d-%d/%d", p.Partition, a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
			if p.ErrorCode != codeNone {
				got = append(got, fmt.Sprint(p.Partition, "!", p.ErrorCode))
			}
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want || r.ErrorCode != codeNone {
		w.cluster.t.Fatalf("got %q and code %d, want %q", got, r.ErrorCode, want)
	}
	return r, w.place.Clock.Now() - begun
}

func TestSharedPartitionsTakeTurns(t *testing.T) {
	w := newWorker(t, 3)
	for i := range int32(6) {
		w.write(i%3, 2, 1)
	}
	w.next.MaxRecords = 1
	for _, want := range []string{"0:0-1/1", "1:0-1/1", "2:0-1/1", "0:2-3/1"} {
		w.expect(want)
	}
	w.next.MaxRecords, w.next.ShareAcquireMode = 3, recordLimit
	w.expect("1:2-3/1 2:2-2/1")
}

func TestShareFetchDividesItsRecords(t *testing.T) {
	w := newWorker(t, 3)
	w.write(0, 2, 1)
	w.write(1, 100, 1)
	w.write(2, 100, 1)
	w.next.MaxRecords = 10
	w.expect("0:0-1/1 1:0-3/1 2:0-3/1")
}

func TestRecordsThatDoNotLeaveAreNotCounted(t *testing.T) {
	w := newWorker(t, 2)
	w.write(0, 1, 100)
	w.write(1, 1, 5000)
	w.next.MaxBytes = 1000
	w.expect("0:0-0/1")
	w.filter = func(r *api.Response) *api.Response { // as a connection without memory
		if f := r.GetFetch(); f != nil {
			f.Batches = nil
		}
		return r
	}
	w.expect("")
	w.filter = nil
	w.expect("1:0-0/1")
}

func TestHolderOfRecordsSoonGetsToAcknowledge(t *testing.T) {
	w := newWorker(t, 1)
	w.write(0, 2, 1)
	w.expect("0:0-1/1")
	if _, took := w.expect(""); took > 100*env.Millisecond {
		t.Errorf("the holder waits %v", took)
	}
	w.next.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{LastOffset: 1, AcknowledgeTypes: []int8{1}}}
	if _, took := w.expect(""); took < 4*env.Second {
		t.Errorf("a member without records waits only %v", took)
	}
}

func TestShareFetchWaitsForItsMinimumOfBytes(t *testing.T) {
	for minBytes, waits := range map[int32]bool{2000: false, 2500: true} {
		w := newWorker(t, 2)
		w.next.MinBytes = 0
		if _, took := w.expect(""); took > env.Second {
			t.Errorf("a fetch without a minimum waits %v", took)
		}
		w.write(0, 1, 1000)
		w.write(1, 1, 1000)
		w.next.MinBytes = minBytes
		if _, took := w.expect("0:0-0/1 1:0-0/1"); (took > 4*env.Second) != waits {
			t.Errorf("a fetch of at least %d bytes takes %v", minBytes, took)
		}
	}
}

func TestShareFetchNamesTheNewLeader(t *testing.T) {
	w := newWorker(t, 2)
	w.write(1, 1, 1)
	w.askNode(&api.ElectLeaderRequest{Topic: topicRef("orders"), Node: 2})
	w.cluster.Run(env.Second)
	w.next.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	r, _ := w.expect("0!6 1:0-0/1")
	p := r.Topics[0].Partitions[0]
	if p.AcknowledgeErrorCode != codeNotLeaderOrFollower || p.CurrentLeader.LeaderID != 2 || len(r.NodeEndpoints) != 1 || r.NodeEndpoints[0].Host != "n2" {
		t.Errorf("%+v", r)
	}
}

func TestDeniedOrDeletedTopicHoldsUpNoOtherShare(t *testing.T) {
	w := newWorker(t, 1)
	w.subscribe("other", 1)
	w.expect("")
	w.may = func(n access.Need) bool { return n.Name != "other" }
	w.write(0, 1, 1)
	w.expect("0!29 0:0-0/1")
	w.may = nil
	w.askNode(&api.DeleteTopicRequest{Topic: topicRef("other")})
	w.write(0, 1, 1)
	w.expect("0!100 0:1-1/1")
}

func TestShareFetchKeepsToItsQuota(t *testing.T) {
	w := newWorker(t, 1)
	w.write(0, 1, 20_000)
	w.write(0, 1, 20_000)
	w.askNode(&api.AlterQuotasRequest{Quotas: []*api.Quota{{ClientId: "test", ConsumerByteRate: new(int64(1000))}}})
	w.cluster.Run(env.Second)
	for _, want := range []string{"0:0-0/1", "", ""} {
		if r, _ := w.expect(want); r.ThrottleMillis == 0 {
			t.Error("the answer has no throttle time")
		}
	}
	w.cluster.Run(21 * env.Second)
	w.expect("0:1-1/1")
}

// A node that has just started knows too low a level. Clients would give up for good after UNSUPPORTED_VERSION.
func TestShareFetchIgnoresAStaleLevel(t *testing.T) {
	w := newWorker(t, 1)
	w.write(0, 1, 1)
	w.conn.cfg.Level = func() api.Level { return api.ShareLevel - 1 }
	w.expect("0:0-0/1")
}

func TestShareSessionNeedsMemory(t *testing.T) {
	w, reserved := newWorker(t, 1), -1
	w.conn.cfg.ReserveSession = func(bytes int) bool { reserved = bytes; return bytes <= sessionPartitionBytes }
	w.subscribe("other", 1)
	for _, want := range []int16{codeShareSessionLimitReached, codeShareSessionNotFound} {
		if r := roundTrip[*kmsg.ShareFetchResponse](w.testClient, &w.next); r.ErrorCode != want || reserved != 0 {
			t.Errorf("code %d with %d bytes reserved, want %d", r.ErrorCode, reserved, want)
		}
	}
}

func TestOverlongGroupGetsNoShareSession(t *testing.T) {
	k := newTestCluster(t).connect(1, Config{})
	group := new(strings.Repeat("g", 250))
	fetched := roundTrip[*kmsg.ShareFetchResponse](k, &kmsg.ShareFetchRequest{Version: 2, GroupID: group, MemberID: new("m")})
	acknowledged := roundTrip[*kmsg.ShareAcknowledgeResponse](k, &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: group, MemberID: new("m"), ShareSessionEpoch: 1})
	if fetched.ErrorCode != codeInvalidRequest || acknowledged.ErrorCode != codeInvalidRequest {
		t.Errorf("the fetch gets %d, and the acknowledgement %d", fetched.ErrorCode, acknowledged.ErrorCode)
	}
}
