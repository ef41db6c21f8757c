package kafka

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/timers"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// testCluster is three simulated nodes with the ids 1 to 3.
type testCluster struct {
	*testcluster.Cluster
	t       testing.TB
	clients uint64
}

func addressOf(node int32) env.Endpoint { return env.Endpoint(fmt.Sprintf("n%d:9092", node)) }

func newTestCluster(t testing.TB) *testCluster {
	c := &testCluster{Cluster: testcluster.New(t, 1, world.Unwatched{}), t: t}
	for node := range int32(3) {
		c.start(node + 1)
		c.Run(2 * env.Second)
	}
	return c
}

func (c *testCluster) start(node int32) {
	c.Start(addressOf(node), func(cfg *broker.Config) {
		if cfg.Init = node == 1; !cfg.Init {
			cfg.Join = []env.Endpoint{addressOf(1)}
		}
	})
}

// waitFor lets time pass until a condition holds.
func (c *testCluster) waitFor(what string, holds func() bool) {
	c.t.Helper()
	if c.World.Run(c.World.Agenda.Now()+120*env.Second, holds); !holds() {
		c.t.Fatalf("waited in vain for %s", what)
	}
}

// createTopic creates a topic, and returns a connection to the leader of its first partition.
func (c *testCluster) createTopic(name string, partitions int32) *testClient {
	c.t.Helper()
	k := c.connect(1, Config{})
	if e := k.askNode(&api.CreateTopicRequest{Name: name, Partitions: partitions}).GetError(); e != nil {
		c.t.Fatal(e)
	}
	c.Run(env.Second)
	m := k.askNode(&api.MetadataRequest{Topics: []*api.TopicRef{{Name: name}}}).GetMetadata()
	return c.connect(int32(m.Topics[0].Partitions[0].Leader), Config{})
}

// testClient runs a gateway for one node, and is its client.
type testClient struct {
	env.Process // nil: there is no disk
	cluster     *testCluster
	node        int32
	host        *world.Host
	place       world.Place
	conn        *Conn
	// sent are the requests whose answers were not read yet. read counts the others.
	sent     []kmsg.Request
	read     int32
	received []byte
	err      error
	// direct is the answer to askNode.
	direct *api.Response
	// filter, if not nil, changes the node's answers, as a session does.
	filter func(*api.Response) *api.Response
	// may, if not nil, has the permissions by which requests are refused and answers filtered.
	may func(access.Need) bool
}

func (c *testCluster) connect(node int32, cfg Config) *testClient {
	c.clients++
	cfg.Random = prng.New(c.clients)
	k := &testClient{cluster: c, node: node, conn: NewConn(cfg)}
	k.host = c.World.Host(env.Endpoint(fmt.Sprint("client", c.clients)), world.Config{Disk: disk.Normal, Client: true})
	k.host.Start(func(p world.Place) env.Process { k.place = p; return k })
	c.Run(env.Millisecond)
	return k
}

func (k *testClient) Wake()             { k.conn.Wake(k.place.Clock.Now()) }
func (k *testClient) Lost(env.Endpoint) {}

func (k *testClient) Receive(_ env.Endpoint, m *api.Message) {
	if m.GetResponse().GetId() == 0 {
		k.direct = m.GetResponse()
	}
	r := m.GetResponse()
	if k.filter != nil {
		r = k.filter(r)
	}
	if k.may != nil {
		r = access.Filter(r, k.may)
	}
	k.conn.Answer(k.place.Clock.Now(), r)
}

func (k *testClient) Flush() {
	out := k.conn.Take()
	refused := false
	for _, q := range out.Requests {
		if e := k.refusal(q); e != nil {
			k.conn.Answer(k.place.Clock.Now(), &api.Response{Id: q.Id, Error: e})
			refused = true
		} else {
			k.toNode(q)
		}
	}
	k.received, k.err = append(k.received, bytes.Join(out.Writes, nil)...), out.Err
	if out.WakeAt != timers.Never {
		k.place.Clock.WakeAt(out.WakeAt)
	}
	if refused {
		k.Flush()
	}
}

func (k *testClient) refusal(q *api.Request) *api.Error {
	if k.may != nil {
		if missing, ok := access.Check(q, k.may); !ok {
			return missing.Error("User:test")
		}
	}
	return nil
}

func (k *testClient) toNode(q *api.Request) {
	k.place.Network.Send(addressOf(k.node), &api.Message{Body: &api.Message_Request{Request: q}})
}

// askNode sends a request past the gateway.
func (k *testClient) askNode(body api.RequestBody) *api.Response {
	q := api.NewRequest(body)
	q.Relay, k.direct = true, nil
	k.toNode(q)
	k.cluster.waitFor("the node's answer", func() bool { return k.direct != nil })
	return k.direct
}

func frameOf(q kmsg.Request, correlation int32) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, q, correlation)
}

// send sends a request in its version, and does not wait.
func (k *testClient) send(q kmsg.Request) {
	k.conn.Receive(k.place.Clock.Now(), frameOf(q, k.read+int32(len(k.sent))))
	k.sent = append(k.sent, q)
	k.Flush()
}

// receive waits for the answer to the oldest request.
func receive[R kmsg.Response](k *testClient) R {
	t := k.cluster.t
	t.Helper()
	k.cluster.waitFor("an answer", func() bool { return len(k.received) > 0 || k.err != nil })
	if len(k.received) == 0 {
		t.Fatalf("the connection was closed: %v", k.err)
	}
	out, end := shift(&k.sent).ResponseKind(), sizeBytes+order.Uint32(k.received)
	correlation, body := int32(order.Uint32(k.received[sizeBytes:])), slices.Clone(k.received[8:end])
	if out.IsFlexible() && out.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:]
	}
	if err := out.ReadFrom(body); err != nil || correlation != k.read || len(out.AppendTo(nil)) != len(body) {
		t.Fatalf("answer %d in place of %d, with %d bytes: %v", correlation, k.read, len(body), err)
	}
	k.read, k.received = k.read+1, k.received[end:]
	return out.(R)
}

// roundTrip sends a request, and waits for its answer.
func roundTrip[R kmsg.Response](k *testClient, q kmsg.Request) R {
	k.cluster.t.Helper()
	k.send(q)
	return receive[R](k)
}
