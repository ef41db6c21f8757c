package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// monitor is connected to the coordinator of the group "g", and reads its partition of offsetsTopic.
type monitor struct {
	*testClient
	shard int32
}

func newMonitor(t *testing.T) (*testCluster, monitor) {
	c := newTestCluster(t)
	c.createTopic("orders", 3)
	c.coordinator(1)
	c.Run(env.Second)
	k := c.coordinator(1)
	shards := k.askNode(&api.MetadataRequest{Topics: []*api.TopicRef{groupsRef}}).GetMetadata().Topics[0].Partitions
	return c, monitor{k, int32(api.GroupShard("g", len(shards)))}
}

func (m monitor) commit(offset int64, partitions ...int32) {
	m.cluster.t.Helper()
	list := mapped(partitions, func(p int32) kmsg.OffsetCommitRequestTopicPartition {
		return kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: 4, Metadata: new("note")}
	})
	q := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: list}}}
	if r := roundTrip[*kmsg.OffsetCommitResponse](m.cluster.connect(m.node, Config{}), q); r.Topics[0].Partitions[0].ErrorCode != codeNone {
		m.cluster.t.Fatalf("%+v", r)
	}
}

func (m monitor) ask(offset int64, maxBytes int32) {
	q := fetchFrom(offset, m.shard)
	q.Topics[0].Topic, q.MaxBytes = offsetsTopic, maxBytes
	m.send(q)
}

// want requires an answer within a second, which is before the fetch's wait is over.
func (m monitor) want(code int16, records ...string) {
	t := m.cluster.t
	t.Helper()
	if m.cluster.Run(env.Second); len(m.received) == 0 {
		t.Fatalf("no answer, want %q", records)
	}
	var got []string
	p := receive[*kmsg.FetchResponse](m.testClient).Topics[0].Partitions[0]
	for data, rest, _ := batch.Next(p.RecordBatches); len(data) > 0; data, rest, _ = batch.Next(rest) {
		if err := batch.Visit(data, batch.NewCodecs(), func(o api.Offset, r batch.Record) { got = append(got, fmt.Sprint(o, " ", commitText(r))) }); err != nil {
			t.Fatal(err)
		}
	}
	if p.ErrorCode != code || !slices.Equal(got, records) {
		t.Fatalf("code %d and %q, want %d and %q", p.ErrorCode, got, code, records)
	}
}

func commitText(r batch.Record) string {
	var k kmsg.OffsetCommitKey
	var v kmsg.OffsetCommitValue
	switch {
	case k.ReadFrom(r.Key) != nil || k.Group != "g" || k.Topic != "orders":
		return fmt.Sprintf("key %+v", k)
	case r.Value == nil:
		return fmt.Sprintf("p%d deleted", k.Partition)
	case v.ReadFrom(r.Value) != nil || v.LeaderEpoch != 4 || v.Metadata != "note" || v.CommitTimestamp != int64(r.Timestamp):
		return fmt.Sprintf("value %+v", v)
	}
	return fmt.Sprintf("p%d=%d", k.Partition, v.Offset)
}

func (m monitor) list(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	asked := []kmsg.ListOffsetsRequestTopicPartition{{Partition: m.shard, CurrentLeaderEpoch: -1, Timestamp: timestamp}}
	q := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: offsetsTopic, Partitions: asked}}}
	return roundTrip[*kmsg.ListOffsetsResponse](m.testClient, q).Topics[0].Partitions[0]
}

func TestCommitsKeepTheirOffsetsAcrossCoordinators(t *testing.T) {
	c, m := newMonitor(t)
	m.ask(0, 1<<20)
	c.Run(env.Second)
	m.commit(5, 0, 1, 2)
	m.want(codeNone, "0 p0=5", "1 p1=5", "2 p2=5")
	m.commit(6, 1)
	last := m.list(highestTimestamp).Timestamp
	for range 3 {
		killed := m.node
		c.Host(addressOf(killed)).Kill()
		c.Run(10 * env.Second)
		m.testClient = c.coordinator(killed%3 + 1)
		m.ask(0, 1<<20)
		m.want(codeNone, "0 p0=5", "2 p2=5", "3 p1=6")
		got := mapped([]int64{earliestTimestamp, latestTimestamp, last, last + 1}, func(at int64) int64 { return m.list(at).Offset })
		if want := []int64{0, 4, 3, -1}; !slices.Equal(got, want) {
			t.Fatalf("ListOffsets gives %v, want %v", got, want)
		}
		c.start(killed)
		c.Run(60 * env.Second)
		m.testClient = c.coordinator(1)
	}
	m.ask(1, 1)
	m.want(codeNone, "2 p2=5")
	m.ask(5, 1)
	m.want(codeOffsetOutOfRange)
	m.ask(4, 1)
	c.handOver(api.GroupsTopic, m.shard, m.node%3+1)
	m.want(codeNotLeaderOrFollower)
}

func TestCommitsCanBeFetchedByTopicID(t *testing.T) {
	_, m := newMonitor(t)
	m.commit(5, 0)
	q, lookup := fetchFrom(0, m.shard), &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(offsetsTopic)}}}
	q.Version, q.Topics[0].TopicID = topicIDsFrom, roundTrip[*kmsg.MetadataResponse](m.testClient, lookup).Topics[0].TopicID
	m.send(q)
	m.want(codeNone, "0 p0=5")
}

func TestDeletedCommitsAreTombstones(t *testing.T) {
	_, m := newMonitor(t)
	m.commit(5, 0, 1)
	roundTrip[*kmsg.DeleteGroupsResponse](m.testClient, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
	m.ask(0, 1<<20)
	m.want(codeNone, "2 p0 deleted", "3 p1 deleted")
	m.askNode(&api.DeleteTopicRequest{Topic: topicRef("orders")})
	m.cluster.Run(env.Second)
	m.ask(0, 1<<20)
	m.want(codeNone, "2 p0 deleted", "3 p1 deleted")
}

func TestTombstonesOfADeletedTopicSpareItsSuccessor(t *testing.T) {
	c, m := newMonitor(t)
	m.commit(5, 0, 1)
	m.ask(2, 1<<20)
	c.connect(1, Config{}).askNode(&api.DeleteTopicRequest{Topic: topicRef("orders")})
	m.want(codeNone, "2 p0 deleted", "3 p1 deleted")
	c.createTopic("orders", 2)
	m.commit(1, 0)
	m.ask(0, 1<<20)
	m.want(codeNone, "2 p0=1", "3 p1 deleted", "4 p0=1")
}

func TestOnlyCommittedTransactionsShowTheirOffsets(t *testing.T) {
	c, m := newMonitor(t)
	h := c.beginTransaction()
	m.ask(0, 1<<20)
	for offset, commit := range []bool{false, true} {
		roundTrip[kmsg.Response](h.testClient, &kmsg.AddOffsetsToTxnRequest{TransactionalID: "x", ProducerID: h.id, ProducerEpoch: h.epoch, Group: "g"})
		staged := []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(offset), LeaderEpoch: 4, Metadata: new("note")}}
		roundTrip[kmsg.Response](c.coordinator(1), &kmsg.TxnOffsetCommitRequest{
			Version: 3, TransactionalID: "x", ProducerID: h.id, ProducerEpoch: h.epoch, Group: "g", Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "orders", Partitions: staged}},
		})
		if c.Run(env.Second); len(m.received) > 0 {
			t.Fatal("the fetch is answered before a transaction has committed")
		}
		h.end(h.testClient, commit)
	}
	m.want(codeNone, "0 p0=1")
}

func TestCommitsNeedPermissionToReadTheirTopic(t *testing.T) {
	_, m := newMonitor(t)
	m.commit(5, 0)
	m.may = func(n access.Need) bool { return n.Name != api.GroupsTopic || n.Operation != api.Acl_READ }
	m.ask(0, 1<<20)
	m.want(codeTopicAuthorizationFailed)
}
