package nodetest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/world"
)

// The test sends requests that make no sense. Each must be refused with the right error code, and
// the node must work as before.
func TestBadInputIsRefused(t *testing.T) {
	const node = "n1:1"
	c := newCluster(t, 1, node)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 2) }, node)
	good := records(t, batch.NoProducer, "a", "b", "c")
	c.askUntilFinal(func() *api.Request { return produce("t", 0, good) }, node)
	for _, test := range badRequests(good) {
		t.Run(test.name, func(t *testing.T) {
			r := c.ask(node, test.request)
			e := r.GetError()
			if e.GetCode() != test.want {
				t.Fatalf("answered %v, want %v", r, test.want)
			}
			if len(e.GetMessage()) < 20 {
				t.Errorf("message %q does not say what was asked, what is wrong, what to try", e.GetMessage())
			}
		})
	}
	for name := range c.Failed {
		t.Errorf("node %s failed: %v", name, c.Failed[name])
	}
	r := c.ask(node, fetching(fetch("t", 0)))
	got, _, err := batch.Next(r.GetFetch().GetBatches())
	if err != nil || r.GetFetch().GetHighWatermark() != 3 {
		t.Fatalf("after all that the log has %v, want the three records", r)
	}
	list, err := batch.Records(got, batch.NewCodecs())
	if err != nil || len(list) != 3 || string(list[2].Value) != "c" {
		t.Errorf("the records are now %v (%v)", list, err)
	}
}

type badRequest struct {
	name    string
	request *api.Request
	want    api.Code
}

func badRequests(good []byte) []badRequest {
	list := []badRequest{
		{"produce to an unknown topic", produce("nowhere", 0, good), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"produce to an unknown partition", produce("t", 2, good), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"produce to a negative partition", produce("t", -1, good), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"fetch from an unknown topic", fetching(fetch("nowhere", 0)), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"a request without a body", &api.Request{}, api.Code_INVALID_REQUEST},
		{"a fetch without anything", fetching(nil), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"no batch", produce("t", 0, nil), api.Code_CORRUPT_BATCH},
		{"garbage for a batch", produce("t", 0, []byte(strings.Repeat("garbage", 30))), api.Code_CORRUPT_BATCH},
		{"half a batch", produce("t", 0, good[:len(good)/2]), api.Code_CORRUPT_BATCH},
		{"two batches", produce("t", 0, append(slices.Clone(good), good...)), api.Code_CORRUPT_BATCH},
		{"wrong CRC", produce("t", 0, flipped(good, len(good)-1)), api.Code_CORRUPT_BATCH},
		{"wrong count", produce("t", 0, recounted(good, 2)), api.Code_CORRUPT_BATCH},
		{"absurd count", produce("t", 0, recounted(good, math.MaxInt32)), api.Code_CORRUPT_BATCH},
		{"over the size limit", produce("t", 0, make([]byte, 1<<20+1)), api.Code_BATCH_TOO_LARGE},
		{"unknown acks", api.NewRequest(&api.ProduceRequest{Topic: topic("t"), Batch: good, Acks: 7}), api.Code_INVALID_REQUEST},
		{"unknown spec", api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Spec: 7}), api.Code_INVALID_REQUEST},
		{"negative offset", fetching(fetch("t", -1)), api.Code_INVALID_REQUEST},
		{"offset above the end", fetching(fetch("t", 4)), api.Code_OFFSET_OUT_OF_RANGE},
		{"absurd offset", fetching(fetch("t", math.MaxInt64)), api.Code_OFFSET_OUT_OF_RANGE},
		{"negative max bytes", fetching(&api.FetchRequest{Topic: topic("t"), MaxBytes: -1}), api.Code_INVALID_REQUEST},
		{"negative wait", fetching(&api.FetchRequest{Topic: topic("t"), MaxWaitMs: -1}), api.Code_INVALID_REQUEST},
		{"delete records below -1", trim("t", -2), api.Code_INVALID_REQUEST},
		{"delete records above the end", trim("t", 4), api.Code_OFFSET_OUT_OF_RANGE},
		{"producers of an unknown topic", producersOf("nowhere", 0, 0), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"producers of an unknown partition", producersOf("t", math.MinInt32, 0), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"a negative number of producers", producersOf("t", 0, -1), api.Code_INVALID_REQUEST},
		{"an absurd number of producers", producersOf("t", 0, math.MaxInt32), api.Code_INVALID_REQUEST},
		{"producers of nothing", &api.Request{Body: &api.Request_DescribeProducers{}}, api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"topic that exists", createTopic("t", 1), api.Code_TOPIC_ALREADY_EXISTS},
		{"no partitions", createTopic("u", 0), api.Code_INVALID_PARTITIONS},
		{"absurd number of partitions", createTopic("u", math.MaxInt32), api.Code_INVALID_PARTITIONS},
		{"an alteration without anything", &api.Request{Body: &api.Request_AlterTopic{}}, api.Code_INVALID_CONFIG},
		{"an alteration of an unknown topic", alter("nowhere", "retention.ms", "5"), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"an unknown config", alter("t", "retention.hours", "1"), api.Code_INVALID_CONFIG},
		{"an absurd config", alter("t", "retention.bytes", "-7"), api.Code_INVALID_CONFIG},
		{"an absurd config, only to validate", validating(alter("t", "retention.ms", "99999999999999999999")), api.Code_INVALID_CONFIG},
		{"an unknown topic, only to validate", validating(alter("nowhere", "retention.ms", "5")), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"more partitions of an unknown topic", addPartitions("nowhere", 5), api.Code_UNKNOWN_TOPIC_OR_PARTITION},
		{"fewer partitions", addPartitions("t", 1), api.Code_INVALID_PARTITIONS},
		{"an absurd number of more partitions", addPartitions("t", math.MinInt32), api.Code_INVALID_PARTITIONS},
		{"move to an unknown node", api.NewRequest(&api.MoveReplicaRequest{Topic: topic("t"), From: 1, To: 9}), api.Code_UNKNOWN_NODE},
		{"remove an unknown node", api.NewRequest(&api.RemoveNodeRequest{Node: 9}), api.Code_UNKNOWN_NODE},
		{"remove a node with replicas", api.NewRequest(&api.RemoveNodeRequest{Node: 1}), api.Code_NODE_HAS_REPLICAS},
	}
	for _, name := range []string{"", ".", "..", "../../x", "a/b", "a b", "ä", strings.Repeat("x", 250)} {
		list = append(list, badRequest{"topic " + name, createTopic(name, 1), api.Code_INVALID_TOPIC_NAME})
	}
	return list
}

func alter(name, config, value string) *api.Request {
	return api.NewRequest(&api.AlterTopicRequest{
		Topic: topic(name), Set: []*api.TopicConfig{{Name: config, Value: value}}})
}

func validating(q *api.Request) *api.Request {
	q.GetAlterTopic().ValidateOnly = true
	return q
}

func addPartitions(name string, partitions int32) *api.Request {
	return api.NewRequest(&api.AddPartitionsRequest{Topic: topic(name), Partitions: partitions})
}

func trim(name string, before int64) *api.Request {
	return api.NewRequest(&api.DeleteRecordsRequest{Topic: topic(name), Before: before})
}

func flipped(data []byte, at int) []byte {
	data = slices.Clone(data)
	data[at] ^= 1
	return data
}

// recounted changes the number of records that a batch claims to have, and corrects the CRC.
func recounted(data []byte, count uint32) []byte {
	const crcAt, deltaAt, countAt = 17, 23, 57
	data = slices.Clone(data)
	binary.BigEndian.PutUint32(data[deltaAt:], count-1)
	binary.BigEndian.PutUint32(data[countAt:], count)
	sum := crc32.Checksum(data[crcAt+4:], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(data[crcAt:], sum)
	return data
}

// A node that is still starting refuses requests with NOT_READY. Later it accepts them.
func TestProduceBeforeReady(t *testing.T) {
	const node = "n1:1"
	c := newCluster(t, 2, node)
	r := c.ask(node, createTopic("t", 1))
	if r.GetError().GetCode() != api.Code_NOT_READY {
		t.Errorf("the first answer of a node is %v, want NOT_READY", r)
	}
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, node)
}

// someUser is a user whose credential matches no password.
func someUser(name string, create bool) *api.PutUserRequest {
	key := bytes.Repeat([]byte{7}, access.KeyBytes)
	return &api.PutUserRequest{Name: name, Create: create, Decoy: key, Credential: &api.ScramCredential{
		Salt: key[:16], Iterations: access.MinIterations, StoredKey: key, ServerKey: key,
	}}
}

func describeUsers() *api.Request {
	return api.NewRequest(&api.DescribeUsersRequest{})
}

// users lists the users that a node returns.
func (c *cluster) users(at env.Endpoint) string {
	var names []string
	for _, u := range c.askUntilFinal(describeUsers, at).GetDescribeUsers().GetUsers() {
		names = append(names, u.GetName())
	}
	return strings.Join(names, " ")
}

// The first user's password must not come back when that user was the last one.
func TestDeletedFirstUserStaysDeleted(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.waitFor("the cluster", func() bool { return len(c.metadata(three...).GetNodes()) == 3 })
	c.Hosts[three[0]].Kill()
	c.Start(three[0], func(cfg *broker.Config) { cfg.FirstUser = someUser("root", false) })
	c.waitFor("the first user", func() bool { return c.users(three[1]) == "root" })
	c.ok(func() *api.Request { return api.NewRequest(&api.DeleteUserRequest{Name: "root"}) }, three...)
	c.Run(10 * env.Second)
	if users := c.users(three[0]); users != "" {
		t.Errorf("the users are %s", users)
	}
}

// The test creates the user ann and an ACL, and deletes the first user, root. Every node must
// report these changes, even after all nodes restart. root must not come back, because
// Config.FirstUser creates a user only if the cluster has never had one.
func TestUsersAndACLs(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.waitFor("the cluster", func() bool { return len(c.metadata(three...).GetNodes()) == 3 })
	first := func(cfg *broker.Config) { cfg.FirstUser = someUser("root", false) }
	c.Hosts[three[0]].Kill()
	c.Start(three[0], first)
	c.waitFor("the first user", func() bool { return c.users(three[1]) == "root" })
	c.ok(func() *api.Request { return api.NewRequest(someUser("ann", true)) }, three...)
	rule := access.Rule{Principal: "User:ann", Operation: api.Acl_READ, Resource: api.Acl_TOPIC, Name: "t", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateAclsRequest{Acls: []*api.Acl{rule.Acl()}})
	}, three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteUserRequest{Name: "root"})
	}, three...)
	describe := func(filter *api.Acl) func() *api.Request {
		return func() *api.Request {
			return api.NewRequest(&api.DescribeAclsRequest{Filter: filter})
		}
	}
	check := func(when string) {
		for _, at := range three {
			if users := c.users(at); users != "ann" {
				t.Errorf("%s node %s knows the users %s", when, at, users)
			}
			if r := c.askUntilFinal(describe(nil), at); fmt.Sprint(r.GetDescribeAcls().GetAcls()) != fmt.Sprint([]*api.Acl{rule.Acl()}) {
				t.Errorf("%s node %s knows the ACLs %v", when, at, r)
			}
			view := c.Nodes[at].Access()
			if version, ok := c.Nodes[at].AccessVersion(); !ok || version != view.Version || len(view.Users) != 1 || len(view.Rules) != 1 {
				t.Errorf("%s node %s shows %+v of version %d", when, at, view, version)
			}
		}
	}
	check("at first")
	for _, at := range three {
		c.Hosts[at].Kill()
	}
	for _, at := range three {
		c.Start(at, first)
	}
	c.Run(5 * env.Second)
	check("after all have lost power")
	if r := c.askUntilFinal(describe(&api.Acl{Name: "u"}), three[1]); len(r.GetDescribeAcls().GetAcls()) != 0 {
		t.Errorf("another topic has %v", r)
	}
	if r := c.askUntilFinal(describe(&api.Acl{Operation: -1}), three[1]); r.GetError().GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("a filter that makes no sense: %v", r)
	}
}

// A node that cannot reach a majority of the meta group refuses to list users, because its own list
// may be outdated.
func TestUsersWithoutAMajority(t *testing.T) {
	c := newCluster(t, 2, three...)
	c.waitFor("three voters", func() bool {
		voters := 0
		for _, n := range c.metadata(three...).GetNodes() {
			if n.GetMetaVoter() {
				voters++
			}
		}
		return voters == 3
	})
	c.Hosts[three[1]].Kill()
	c.Hosts[three[2]].Kill()
	c.Run(3 * env.Second)
	if r := c.ask(three[0], describeUsers()); r.GetError().GetCode() != api.Code_META_UNAVAILABLE {
		t.Errorf("without a majority: %v", r)
	}
	var confirmed *api.Error
	c.Nodes[three[0]].ConfirmAccess(func(e *api.Error) { confirmed = e })
	c.Run(10 * env.Second)
	if confirmed.GetCode() != api.Code_META_UNAVAILABLE {
		t.Errorf("confirmed without a majority: %v", confirmed)
	}
	c.Hosts[three[0]].Kill()
	c.Start(three[0], func(*broker.Config) {})
	c.Nodes[three[0]].ConfirmAccess(func(e *api.Error) { confirmed = e })
	if _, ok := c.Nodes[three[0]].AccessVersion(); ok || confirmed.GetCode() != api.Code_NOT_READY {
		t.Errorf("a node that has just begun says %v, and knows users: %v", confirmed, ok)
	}
}

// A request that commits offsets has the id and the name of each topic. ACLs look only at the name,
// so the request is refused if the name belongs to another topic.
func TestCommitsNameTheirTopics(t *testing.T) {
	c := newGroupCluster(t, 3, 1)
	nobody := &api.MembershipResponse{}
	for name, want := range map[string]api.Code{"t": api.Code_OK, "": api.Code_OK, "u": api.Code_UNKNOWN_TOPIC_OR_PARTITION} {
		at := &api.GroupPartition{TopicId: c.id("t"), Topic: name}
		if r := c.askUntilFinal(committing(nobody, 3, at), three...); r.GetError().GetCode() != want {
			t.Errorf("a commit to %q: %v, want %v", name, r, want)
		}
	}
}

// operator is a client of a cluster whose answers to CreateTopic a test can delay or lose.
type operator struct {
	*core.Client
	cluster *cluster
	host    *world.Host
	// delay is added to each answer.
	delay env.Time
	// lose, if set, is called in place of the next answer that meta has decided.
	lose func(from env.Endpoint)
}

// newOperator starts three nodes whose release knows the given level, and a client.
func newOperator(t *testing.T, level api.Level) *operator {
	c := newCluster(t, 3)
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			if cfg.Level, cfg.Init = level, i == 0; i > 0 {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.Run(5 * env.Second)
	o := &operator{cluster: c, host: c.World.Host("operator", world.Config{Client: true})}
	o.host.Start(func(p world.Place) env.Process {
		o.Client = core.New(core.Config{Bootstrap: three}, p.Clock, p.Network, p.Random)
		return o
	})
	return o
}

func (o *operator) Receive(from env.Endpoint, m *api.Message) {
	switch r, lose := m.GetResponse(), o.lose; {
	case r.GetCreateTopic() == nil && r.GetError().GetCode() != api.Code_TOPIC_ALREADY_EXISTS:
		o.Client.Receive(from, m)
	case lose != nil:
		o.lose = nil
		lose(from)
	default:
		o.After(o.delay, func() { o.Client.Receive(from, m) })
	}
}

func (o *operator) create(name string) (result core.Result) {
	ended := false
	o.host.Do(func(env.Process) {
		o.CreateTopic(createTopic(name, 1).GetCreateTopic(), 20*env.Second, func(r core.Result) { result, ended = r, true })
	})
	o.cluster.waitFor("result", func() bool { return ended })
	return result
}

// The leader of meta dies, and its answer is lost. The next leader gives that answer, be it a
// success or a refusal. Below the level of tokens the outcome stays unknown.
func TestChangeOfMetaIsRepeated(t *testing.T) {
	for _, test := range []struct {
		level    api.Level
		topic    string
		want     api.Code
		definite bool
	}{
		{api.IdempotencyLevel, "new", api.Code_OK, true},
		{api.IdempotencyLevel, "t", api.Code_TOPIC_ALREADY_EXISTS, true},
		{api.IdempotencyLevel - 1, "new", api.Code_DISCONNECTED, false},
	} {
		o := newOperator(t, test.level)
		o.lose = func(from env.Endpoint) { o.After(0, o.cluster.Hosts[from].Kill) }
		if r := o.create(test.topic); r.Err.GetCode() != test.want || r.Definite != test.definite {
			t.Errorf("%+v: %+v", test, r)
		}
	}
}

// Every answer takes longer than a first attempt waits. The change succeeds at every level.
func TestChangeOfMetaUsesItsTime(t *testing.T) {
	for _, level := range []api.Level{0, api.HighestLevel} {
		o := newOperator(t, level)
		o.delay = 5 * env.Second
		if r := o.create("new"); r.Err != nil {
			t.Errorf("at level %d: %v", level, r.Err)
		}
	}
}

// Creating a topic with many partitions does not block a node, because the node creates only a few
// replicas per tick.
func TestLargeTopicBeginsBitByBit(t *testing.T) {
	partitions := 4*limits.DefaultNode().Creations + 1
	c := newCluster(t, 1, lone)
	c.ok(func() *api.Request { return createTopic("t", int32(partitions)) }, lone)
	n := c.Nodes[lone]
	most := n.Memory().Groups - 1
	for range 2 * partitions / limits.DefaultNode().Creations {
		last := n.Memory().Groups
		c.Run(broker.DefaultConfig().Tick)
		most = max(most, n.Memory().Groups-last)
	}
	if n.Memory().Groups != 1+partitions || most > limits.DefaultNode().Creations {
		t.Errorf("%d groups are open, and %d began in a tick", n.Memory().Groups, most)
	}
	c.expectFine()
}
