package core_test

import (
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// backend is a real node on sim/testcluster, with a client that sends raw requests.
type backend struct {
	env.Process // nil: that client has no timers and no disk
	*testcluster.Cluster
	t       tester
	network env.Network
	// waiting has the callback of each request, by its id.
	waiting []func(*api.Response)
	// idleAt is when the node has no more work for the requests so far. Sessions of members never let it idle.
	idleAt env.Time
}

// tester is a *testing.T, a *testing.B or a *rapid.T.
type tester interface {
	testcluster.Test
	Fatalf(format string, args ...any)
}

const groupShards = 3

func newBackend(t tester, seed uint64) *backend {
	b := &backend{t: t, Cluster: testcluster.New(t, seed, world.Unwatched{})}
	b.Start("n1:1", func(c *broker.Config) {
		c.Init, c.GroupShards, c.ScrubBytes = true, groupShards, 0
		c.SegmentBytes, c.JournalFiles = 1<<20, 64
	})
	b.StartClient(func(p world.Place) env.Process { b.network = p.Network; return b })
	b.Run(env.Second)
	return b
}

func (b *backend) Flush() {}

func (b *backend) Receive(_ env.Endpoint, m *api.Message) {
	b.waiting[m.GetResponse().Id-1](m.GetResponse())
}

// send passes a request to the node. The answer has the request's own id.
func (b *backend) send(q *api.Request, done func(*api.Response)) {
	b.idleAt = max(b.idleAt, b.World.Agenda.Now()+env.Second+env.Time(q.GetFetch().GetMaxWaitMs())*env.Millisecond)
	if q.GetJoinGroup() != nil {
		b.idleAt = math.MaxInt64
	}
	id := q.Id
	b.waiting = append(b.waiting, func(r *api.Response) { r.Id = id; done(r) })
	q.Id = uint64(len(b.waiting))
	b.network.Send("n1:1", &api.Message{Body: &api.Message_Request{Request: q}})
	q.Id = id
}

// ask runs the node until it has answered a request.
func (b *backend) ask(q *api.Request) (answer *api.Response) {
	b.send(q, func(r *api.Response) { answer = r })
	b.World.Run(b.World.Agenda.Now()+10*env.Second, func() bool { return answer != nil })
	if answer == nil {
		b.t.Fatalf("no answer to %v", q)
	}
	return answer
}

// must repeats a request until it succeeds.
func (b *backend) must(body api.RequestBody) *api.Response {
	for attempt := 0; ; attempt++ {
		r := b.ask(api.NewRequest(body))
		if r.Error == nil {
			return r
		}
		if !r.Error.Code.Retriable() || attempt == 1000 {
			b.t.Fatalf("%v: %v", body, r.Error)
		}
		b.Run(5 * env.Millisecond)
	}
}

func named(topic string) *api.TopicRef { return &api.TopicRef{Name: topic} }

func (b *backend) clusterID() string {
	id, _ := b.Nodes["n1:1"].Identity()
	return id
}

// topicID returns 0 if the topic does not exist.
func (b *backend) topicID(name string) api.TopicID {
	if t := b.Oracle.Meta().TopicByName(name); t != nil {
		return t.ID
	}
	return 0
}

// createTopic returns when all partitions serve.
func (b *backend) createTopic(name string, partitions int32) {
	b.must(&api.CreateTopicRequest{Name: name, Partitions: partitions})
	for p := range partitions {
		b.end(name, api.Partition(p))
	}
}

func (b *backend) createGroupsTopic() {
	b.must(&api.MetadataRequest{Topics: []*api.TopicRef{named(api.GroupsTopic)}, Linearizable: true})
	b.Run(env.Second)
}

func (b *backend) deleteTopic(name string) { b.must(&api.DeleteTopicRequest{Topic: named(name)}) }

func (b *backend) end(topic string, p api.Partition) int {
	return int(b.must(&api.ListOffsetsRequest{Topic: named(topic), Partition: int32(p), Spec: api.OffsetSpec_LATEST}).GetListOffsets().Offset)
}

// records reads a partition from offset 0.
func (b *backend) records(topic string, p api.Partition) (all []batch.Record) {
	for end := b.end(topic, p); len(all) < end; {
		rest := b.must(&api.FetchRequest{Topic: named(topic), Partition: int32(p), Offset: int64(len(all))}).GetFetch().Batches
		for len(rest) > 0 {
			var first []byte
			first, rest, _ = batch.Next(rest)
			records, err := batch.Records(first, batch.NewCodecs(batch.NewGzip()))
			if err != nil {
				b.t.Fatalf("%s/%d: %v", topic, p, err)
			}
			all = append(all, records...)
		}
	}
	return all
}

// group describes the group "g".
func (b *backend) group() *api.DescribeGroupResponse {
	return b.must(&api.DescribeGroupRequest{Shard: named(api.GroupsTopic), Group: "g"}).GetDescribeGroup()
}

// owner returns the member of "g" that owns a partition, or 0.
func (b *backend) owner(key partitionKey) uint64 {
	for _, m := range b.group().Members {
		if slices.ContainsFunc(slices.Concat(m.Keeps, m.Gives), key.is) {
			return m.Member
		}
	}
	return 0
}

type partitionKey struct {
	topic     api.TopicID
	partition api.Partition
}

func (k partitionKey) is(p *api.GroupPartition) bool {
	return k == partitionKey{api.TopicID(p.TopicId), api.Partition(p.Partition)}
}
