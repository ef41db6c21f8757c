package kafka

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
)

func (k *testClient) describeOrders() kmsg.MetadataResponseTopic {
	return roundTrip[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}).Topics[0]
}

func produceByID(id [16]byte) *kmsg.ProduceRequest {
	q := produceBytes(0, 1)
	q.Version, q.Topics[0].TopicID = 13, id
	return q
}

func fetchByID(id [16]byte) *kmsg.FetchRequest {
	q := fetchFrom(0, 0)
	q.Version, q.Topics[0].TopicID = 18, id
	return q
}

func TestNoProduceOvertakesALookup(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	id := k.describeOrders().TopicID
	roundTrip[kmsg.Response](k, produceByID(id))
	slow := produceByID(id)
	slow.Topics = append(slow.Topics, produceByID([16]byte{15: 99}).Topics...)
	k.send(slow)
	k.send(produceByID(id))
	for want := int64(1); want <= 2; want++ {
		if p := receive[*kmsg.ProduceResponse](k).Topics[0].Partitions[0]; p.BaseOffset != want {
			t.Errorf("got %+v, want offset %d", p, want)
		}
	}
}

func TestTopicIDsKeepToTheACLsAndTheCluster(t *testing.T) {
	c := newTestCluster(t)
	leader := c.createTopic("orders", 1)
	id := leader.describeOrders().TopicID
	foreign := id
	foreign[0]++
	for _, test := range []struct {
		id   [16]byte
		may  func(access.Need) bool
		want int16
	}{
		{id, func(n access.Need) bool { return n.Name == "orders" }, codeNone},
		{id, func(n access.Need) bool { return n.Operation == api.Acl_DESCRIBE }, codeTopicAuthorizationFailed},
		{id, func(access.Need) bool { return false }, codeUnknownTopicID},
		{foreign, nil, codeUnknownTopicID},
	} {
		k := c.connect(leader.node, Config{})
		k.may = test.may
		produced := roundTrip[*kmsg.ProduceResponse](k, produceByID(test.id)).Topics[0].Partitions[0].ErrorCode
		fetched := roundTrip[*kmsg.FetchResponse](k, fetchByID(test.id)).Topics[0].Partitions[0].ErrorCode
		if produced != test.want || fetched != test.want {
			t.Errorf("produce gets %d and fetch %d, want %d", produced, fetched, test.want)
		}
	}
}

func TestIDsWithOneNumberShareALookup(t *testing.T) {
	k := newTestCluster(t).createTopic("orders", 1)
	id, lookups := k.describeOrders().TopicID, 0
	q := produceByID(id)
	q.Topics[0].TopicID[0]++
	q.Topics = append(q.Topics, produceByID(id).Topics...)
	k.filter = func(r *api.Response) *api.Response {
		lookups += len(r.GetMetadata().GetTopics())
		return r
	}
	got := roundTrip[*kmsg.ProduceResponse](k, q).Topics
	if lookups != 1 || got[0].Partitions[0].ErrorCode != codeUnknownTopicID || got[1].Partitions[0].ErrorCode != codeNone {
		t.Errorf("%d lookups give %+v", lookups, got)
	}
}

func TestRefusedFetchNamesTheLeader(t *testing.T) {
	c := newTestCluster(t)
	k := c.connect(c.createTopic("orders", 1).node%3+1, Config{})
	topic := k.describeOrders()
	q, want := fetchByID(topic.TopicID), topic.Partitions[0]
	q.ReplicaState.ID = 9 // a follower would serve a consumer
	a := roundTrip[*kmsg.FetchResponse](k, q)
	if got := a.Topics[0].Partitions[0].CurrentLeader; got.LeaderID != want.Leader || got.LeaderEpoch != want.LeaderEpoch ||
		len(a.Brokers) != 1 || fmt.Sprint(a.Brokers[0].Host, ":", a.Brokers[0].Port) != string(addressOf(want.Leader)) {
		t.Errorf("got %+v, want the leader of %+v", a, want)
	}
	k.filter = func(r *api.Response) *api.Response {
		for _, n := range r.GetMetadata().GetNodes() {
			n.Down = true // as without an address for the client's listener
		}
		return r
	}
	if a := roundTrip[*kmsg.FetchResponse](k, q); len(a.Brokers) > 0 || a.Topics[0].Partitions[0].CurrentLeader.LeaderID != -1 {
		t.Errorf("a leader that the client cannot reach is named: %+v", a)
	}
}

func TestVersionsWaitForTheirLevel(t *testing.T) {
	c := newTestCluster(t)
	for level, want := range map[api.Level]string{
		api.ShareLevel - 1: "Fetch 12, share requests false, 1 features, between v1.0 and v1.1",
		api.ShareLevel:     "Fetch 18, share requests true, 3 features, between v3.5 and v3.6",
	} {
		k := c.connect(1, Config{Level: func() api.Level { return level }})
		a := roundTrip[*kmsg.ApiVersionsResponse](k, &kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "a", ClientSoftwareVersion: "1"})
		versions := kversion.FromApiVersionsResponse(a)
		fetch, _ := versions.LookupMaxKeyVersion(kmsg.Fetch.Int16())
		got := fmt.Sprintf("Fetch %d, share requests %t, %d features, %s", fetch, versions.HasKey(kmsg.ShareFetch.Int16()), len(a.FinalizedFeatures), versions.VersionGuess())
		if got != want {
			t.Errorf("level %d: got %s, want %s", level, got, want)
		}
	}
}
