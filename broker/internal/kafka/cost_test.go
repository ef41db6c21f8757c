package kafka

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// ledger is a Memory that lends up to a limit.
type ledger struct {
	limit, reserved, most int
}

func (l *ledger) Reserve(bytes int) bool {
	if bytes > l.limit {
		return false
	}
	l.reserved, l.most = bytes, max(l.most, bytes)
	return true
}

func (l *ledger) Complete(int) { l.reserved = 0 }

const unlimited = 1 << 40

// lists returns the paths to all slices in a type, as indexes of fields.
func lists(t reflect.Type, path []int) (paths [][]int) {
	for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		if f := t.Field(i); f.IsExported() && f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() != reflect.Uint8 {
			here := append(slices.Clone(path), i)
			paths = append(append(paths, here), lists(f.Type.Elem(), here)...)
		}
	}
	return paths
}

// inflate fills a value. The slice at the path gets many elements, and all others one or none. Within the long slice, name
// gets the index of the element, and otherwise -1.
func inflate(v reflect.Value, path []int, many, index int, name func(index int) string) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case v.Type() == reflect.TypeFor[kmsg.ConfigResourceType]():
		v.SetInt(int64(kmsg.ConfigResourceTypeTopic))
	case kind == reflect.Int32:
		v.SetInt(int64(max(index, 1)))
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case kind == reflect.String:
		v.SetString(name(index))
	case kind == reflect.Pointer && v.Type().Elem().Kind() == reflect.String:
		v.Set(reflect.ValueOf(new(name(index))))
	case kind == reflect.Slice && path != nil && len(path) == 0:
		v.Set(reflect.MakeSlice(v.Type(), many, many))
		for i := range many {
			inflate(v.Index(i), nil, many, i, name)
		}
	case kind == reflect.Slice && path == nil && index >= 0 && index%2 == 0: // null often stands for all
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		inflate(v.Index(0), path, many, index, name)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			var rest []int
			if len(path) > 0 && path[0] == i {
				rest = path[1:]
			}
			inflate(v.Field(i), rest, many, index, name)
		}
	}
}

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// Each array of each served request is made long in turn. So a new kind of request is tested as soon as it is served.
func TestEveryRequestPaysForItsAnswer(t *testing.T) {
	const many = 300
	names := map[string]func(int) string{
		"one topic":   func(int) string { return "orders" },
		"short names": func(i int) string { return fmt.Sprint("n", i) },
		"a long name": func(i int) string {
			if i < 0 {
				return strings.Repeat("\U0010ffff", 249) // an error message may quote it for each element
			}
			return fmt.Sprint(i, "!")
		},
	}
	c := newTestCluster(t)
	for key := range kmsg.Key(kmsg.MaxKey) {
		s, ok := served[key]
		if !ok {
			continue
		}
		c.connect(1, Config{}).askNode(&api.CreateTopicRequest{Name: "orders", Partitions: 2}) // DeleteTopics takes it
		for _, path := range lists(reflect.TypeOf(key.Request()).Elem(), nil) {
			for what, name := range names {
				q := key.Request()
				inflate(reflect.ValueOf(q).Elem(), path, many, -1, name)
				q.SetVersion(s.highest)
				if key == kmsg.Produce || key == kmsg.Fetch {
					q.SetVersion(topicIDsFrom - 1)
				}
				if used, paid := measure(c, q); used > paid {
					t.Errorf("%s with %s in field %v takes %d bytes, and pays for %d", key.Name(), what, path, used, paid)
				}
			}
		}
	}
}

func TestConfigsPayForTheirDocumentation(t *testing.T) {
	c := newTestCluster(t)
	c.createTopic("orders", 1)
	for _, r := range []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"},
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"},
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"},
	} {
		q := &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, IncludeDocumentation: true}
		q.Resources = slices.Repeat([]kmsg.DescribeConfigsRequestResource{r}, 200)
		if used, paid := measure(c, q); used > paid {
			t.Errorf("the configs of a %v take %d bytes, and pay for %d", r.ResourceType, used, paid)
		}
	}
}

// measure returns the memory that a request and its answer take at their end, and what the node has charged for them.
func measure(c *testCluster, q kmsg.Request) (used, paid int) {
	const decodedFactor = 16 // by which the server charges a frame
	memory := &ledger{limit: unlimited}
	k := c.connect(1, Config{Memory: memory})
	frame := frameOf(q, 0)
	k.conn.Receive(k.place.Clock.Now(), frame)
	kept := slices.Clone(k.conn.exchanges)
	k.Flush()
	c.waitFor("an answer", func() bool { return k.conn.Unanswered() == 0 })
	inPieces := q.Key() == kmsg.DescribeConfigs.Int16() // which the exchange holds
	// What a collection frees together with the exchange was its memory, whatever the simulated nodes have kept.
	with := liveBytes()
	runtime.KeepAlive(kept)
	used = with - liveBytes()
	if !inPieces {
		used += 2 * len(k.received) // a growing buffer is there twice
	}
	return used, max(memory.most, freeCost) + decodedFactor*len(frame)
}

func TestARequestStandsStillWithoutMemory(t *testing.T) {
	const partitions = 100
	c := newTestCluster(t)
	c.createTopic("orders", partitions)
	create := &kmsg.CreateTopicsRequest{Version: 7}
	for i := range 10 {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("t", i), NumPartitions: 1, ReplicationFactor: 1})
	}
	memory := &ledger{}
	k := c.connect(1, Config{Memory: memory})
	await := func(q kmsg.Request) {
		t.Helper()
		memory.limit = 0
		k.send(q)
		c.Run(env.Second)
		if !k.conn.AwaitsMemory() || len(k.received) > 0 {
			t.Fatalf("%T goes on without memory", q)
		}
	}
	grant := func() {
		memory.limit = unlimited
		k.Wake()
		k.Flush()
	}

	roundTrip[*kmsg.HeartbeatResponse](k, &kmsg.HeartbeatRequest{Group: "g"})
	roundTrip[*kmsg.MetadataResponse](k, &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}})

	await(&kmsg.MetadataRequest{Version: 12})
	grant()
	if got := receive[*kmsg.MetadataResponse](k).Topics; len(got) != 1 || len(got[0].Partitions) != partitions {
		t.Errorf("after the wait, the topics are %+v", got)
	}

	await(create)
	if got := k.askNode(&api.MetadataRequest{Linearizable: true}).GetMetadata().GetTopics(); len(got) != 1 {
		t.Errorf("there are %d topics before the request has memory", len(got))
	}
	grant()
	for _, topic := range receive[*kmsg.CreateTopicsResponse](k).Topics {
		if topic.ErrorCode != codeNone {
			t.Errorf("topic %s has code %d", topic.Topic, topic.ErrorCode)
		}
	}
	if memory.reserved != 0 {
		t.Errorf("%d bytes stay reserved", memory.reserved)
	}
}

func TestAHugeFetchPaysAndDoesNotLinger(t *testing.T) {
	const hour = 3_600_000
	for partitions, wantMillis := range map[int]int32{1000: hour, forRecords.freeElements: 500} {
		memory := &ledger{limit: unlimited}
		c := NewConn(Config{Memory: memory})
		topic := kmsg.FetchRequestTopic{Topic: "orders", Partitions: make([]kmsg.FetchRequestTopicPartition, partitions)}
		c.Receive(0, frameOf(&kmsg.FetchRequest{Version: 4, MinBytes: 1, MaxWaitMillis: hour, Topics: []kmsg.FetchRequestTopic{topic}}, 0))
		wait := c.Take().Requests[0].GetAwaitRecords().GetMaxWaitMs()
		if wait != wantMillis || (memory.reserved == 0) != (wait == hour) {
			t.Errorf("a fetch of %d partitions pays %d bytes and waits %d ms", partitions, memory.reserved, wait)
		}
	}
}

// answerAll gives each request that a connection has for the node the same answer, and returns their number.
func answerAll(c *Conn, body api.ResponseBody) (calls int, writes [][]byte) {
	for {
		out := c.Take()
		writes = append(writes, out.Writes...)
		if len(out.Requests) == 0 {
			return calls, writes
		}
		for _, q := range out.Requests {
			r := api.NewResponse(body)
			r.Id = q.Id
			c.Answer(0, r)
			calls++
		}
	}
}

func TestAnAnswerWithAnEffectIsKeptUntilThereIsMemory(t *testing.T) {
	memory, assignment := &ledger{}, make([]byte, 1<<20)
	c := NewConn(Config{Memory: memory})
	c.Receive(0, frameOf(&kmsg.SyncGroupRequest{Group: "g"}, 0))
	if calls, writes := answerAll(c, &api.ClassicSyncResponse{Assignment: assignment}); calls != 1 || writes != nil {
		t.Fatalf("without memory: %d calls and %d writes", calls, len(writes))
	}
	memory.limit = unlimited
	c.Wake(0)
	if calls, writes := answerAll(c, &api.ClassicSyncResponse{}); calls != 0 || totalLength(writes) < len(assignment) {
		t.Errorf("with memory: %d more calls, and an answer of %d bytes", calls, totalLength(writes))
	}
}

func TestGroupsBeyondTheLimitAreRefused(t *testing.T) {
	memory, q := &ledger{limit: unlimited}, &kmsg.DescribeGroupsRequest{}
	for i := range 100 {
		q.Groups = append(q.Groups, fmt.Sprint(i))
	}
	c := NewConn(Config{Memory: memory})
	c.Receive(0, frameOf(q, 0))
	_, writes := answerAll(c, &api.DescribeGroupResponse{
		Mode:    &api.GroupMode{Classic: true},
		Members: []*api.GroupMember{{Kafka: &api.KafkaMemberInfo{Assignment: make([]byte, 1<<20)}}},
	})
	var out kmsg.DescribeGroupsResponse
	if err := out.ReadFrom(writes[0][sizeBytes+4:]); err != nil {
		t.Fatal(err)
	}
	first, last := out.Groups[0], out.Groups[len(q.Groups)-1]
	if len(first.Members) != 1 || last.ErrorCode != errorCode(errTooMuch) || memory.most > maxGatheredCost+1<<20 {
		t.Errorf("the first group has %d members, the last has code %d, and all cost %d bytes", len(first.Members), last.ErrorCode, memory.most)
	}
}

// largeTopic is the metadata of a topic with the most partitions that a topic can have.
func largeTopic() *api.MetadataResponse {
	topic := &api.TopicInfo{Name: "orders", Id: 1}
	for range meta.MaxPartitionsOfTopic {
		topic.Partitions = append(topic.Partitions, &api.PartitionInfo{Leader: 2, Replicas: []*api.ReplicaInfo{{}, {}, {}}})
	}
	return &api.MetadataResponse{Level: uint64(api.ShareLevel), Nodes: []*api.NodeInfo{{Id: 2}}, Topics: []*api.TopicInfo{topic}}
}

// awaitBehindLookup answers lookups with largeTopic, allows everything, and refuses a produce to partition 0. It returns
// the requests that then still wait, and the memory that the connection holds meanwhile.
func awaitBehindLookup(q kmsg.Request) (waiting []*api.Request, held int) {
	c := NewConn(Config{Memory: &ledger{}})
	c.Receive(0, frameOf(q, 0))
	for asked := c.Take().Requests; len(asked) > 0; asked = append(asked[1:], c.Take().Requests...) {
		r := &api.Response{}
		switch q := asked[0]; {
		case q.GetMetadata() != nil:
			r = api.NewResponse(largeTopic())
		case q.GetProduce() != nil && q.GetProduce().Partition == 0:
			r.Error = &api.Error{Code: api.Code_NOT_LEADER, LeaderId: 2}
		case q.GetAuthorize() == nil:
			waiting = append(waiting, q)
			continue
		}
		r.Id = asked[0].Id
		c.Answer(0, r)
	}
	with := liveBytes()
	runtime.KeepAlive(c)
	return waiting, with - liveBytes()
}

// The members of a large group send these requests all the time, so they must not need the turn for large answers.
func TestMembersNeedNoMemoryForALargeTopic(t *testing.T) {
	const last = meta.MaxPartitionsOfTopic - 1
	records := produceRecord(0, batch.NoProducer, batch.Record{}).Topics[0].Partitions[0].Records
	for _, q := range []kmsg.Request{
		&kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: last}}},
		}},
		&kmsg.OffsetFetchRequest{Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{last}}}},
		&kmsg.AddPartitionsToTxnRequest{TransactionalID: "x", Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "orders", Partitions: []int32{last}}}},
		&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m", MemberEpoch: 1, SubscribedTopicRegex: new(".*")},
		&kmsg.ProduceRequest{Version: produceHintsFrom, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
			{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}, {Partition: last, Records: records}}},
		}},
	} {
		if waiting, held := awaitBehindLookup(q); len(waiting) != 1 || held > 2*freeCost {
			t.Errorf("%T has %d requests at the node, and holds %d bytes; want 1, and at most %d", q, len(waiting), held, 2*freeCost)
		}
	}
}
