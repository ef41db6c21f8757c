package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/broker/env"
)

// cluster is a real node with the topic "t" of three partitions. The test can drop its clients' requests.
type cluster struct {
	*embed.Cluster
	t testing.TB
	// admin is a client whose requests always pass.
	admin *client.Client
	// mute drops all requests.
	mute    atomic.Bool
	ignores atomic.Pointer[func(*api.Request) bool]
	// produced counts the produce requests, dropped or not.
	produced atomic.Int64
}

func newCluster(t testing.TB) *cluster {
	c := &cluster{t: t, Cluster: embed.Run(t, embed.Config{Nodes: 1, Node: func(_ int, c *broker.Config) { c.MaxBatchBytes = 16 << 20 }})}
	c.admin = connect(t, client.Config{Bootstrap: c.Bootstrap(), Timeout: time.Minute})
	c.ignore(nil)
	c.create("t", 3)
	return c
}

// ignore sets the function that sees each request, and says whether to drop it. It may be nil.
func (c *cluster) ignore(which func(*api.Request) bool) { c.ignores.Store(&which) }

// client makes a client whose requests the test can drop.
func (c *cluster) client(config client.Config) *client.Client {
	config.Bootstrap = c.Bootstrap()
	made, err := client.NewOnNetwork(config, func(n env.Network) env.Network { return filter{n, c} })
	c.must(err)
	return closeLater(c.t, made)
}

type filter struct {
	env.Network
	*cluster
}

func (f filter) Send(to env.Endpoint, m *api.Message) {
	if m.GetRequest().GetProduce() != nil {
		f.produced.Add(1)
	}
	if ignores := *f.ignores.Load(); (ignores == nil || !ignores(m.GetRequest())) && !f.mute.Load() {
		f.Network.Send(to, m)
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// create returns when all partitions of the new topic serve.
func (c *cluster) create(topic string, partitions int) {
	c.must(c.admin.CreateTopic(c.t.Context(), topic, client.TopicOptions{Partitions: int32(partitions)}))
	for p := range partitions {
		c.end(topic, p)
	}
}

func (c *cluster) recreate(topic string, partitions int) {
	c.must(c.admin.DeleteTopic(c.t.Context(), topic))
	c.create(topic, partitions)
}

func (c *cluster) end(topic string, p int) int {
	end, err := c.admin.ListOffsets(c.t.Context(), topic, int32(p), api.OffsetSpec_LATEST)
	c.must(err)
	return int(end)
}

func (c *cluster) topicID(topic string) uint64 {
	m, err := c.admin.Metadata(c.t.Context(), topic)
	c.must(err)
	return m.Topics[0].Id
}

// connect makes a client, and closes it when the test ends.
func connect(t testing.TB, config client.Config) *client.Client {
	made, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	return closeLater(t, made)
}

func closeLater(t testing.TB, made *client.Client) *client.Client {
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		made.Close(ctx)
	})
	return made
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}
