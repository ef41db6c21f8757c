package keeper_test

import (
	"fmt"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/format"
	"github.com/reprise-mq/reprise/broker/registry/keeper"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

const timeout = 20 * env.Second

// cluster has simulated nodes, and keepers on machines of their own.
type cluster struct {
	*testcluster.Cluster
	t     *testing.T
	nodes []env.Endpoint
	// admin is for the requests that an operator or another program would send.
	admin *site
	sites int
	// requests counts the requests of all clients by kind.
	requests map[string]int
}

// site is a keeper with its client.
type site struct {
	*keeper.Keeper
	cluster *cluster
	host    *world.Host
}

type watcher struct {
	world.Unwatched
	*cluster
}

func (w watcher) Sent(_, _ env.Endpoint, m *api.Message, _ uint64) {
	if q := m.GetRequest(); q != nil {
		w.requests[q.Kind()]++
	}
}

func newCluster(t *testing.T, nodes int) *cluster {
	c := &cluster{t: t, requests: make(map[string]int)}
	c.Cluster = testcluster.New(t, 1, watcher{cluster: c})
	for i := range nodes {
		c.nodes = append(c.nodes, env.Endpoint(fmt.Sprintf("n%d:1", i+1)))
		c.Start(c.nodes[i], func(cfg *broker.Config) {
			cfg.Codecs = testbed.NewCodecs()
			cfg.Init = i == 0
			cfg.Join = c.nodes[:min(i, 1)]
		})
		c.Run(2 * env.Second) // so the nodes get their ids in this order
	}
	c.admin = c.newSite()
	return c
}

func (c *cluster) newSite() *site {
	c.sites++
	s := &site{cluster: c}
	s.host = c.World.Host(env.Endpoint(fmt.Sprint("k", c.sites)), world.Config{Disk: disk.Normal, Client: true})
	s.host.Start(func(p world.Place) env.Process {
		config := core.Config{Bootstrap: c.nodes, Codecs: testbed.NewCodecs(), Codec: testbed.Gzip()}
		client := core.New(config, p.Clock, p.Network, p.Random)
		s.Keeper = keeper.New(client, p.Clock, p.Random.Split("keeper"), format.Parser)
		return client
	})
	return s
}

func (c *cluster) until(what string, done func() bool) {
	c.t.Helper()
	c.World.Run(c.World.Agenda.Now()+3*timeout, done)
	if !done() {
		c.t.Fatalf("%s has not come", what)
	}
}

// call runs an operation of the administrator's client, which must succeed.
func (c *cluster) call(begin func(*core.Client, func(core.Result))) *api.Response {
	c.t.Helper()
	var result *core.Result
	c.admin.host.Do(func(p env.Process) { begin(p.(*core.Client), func(r core.Result) { result = &r }) })
	c.until("the administrator's answer", func() bool { return result != nil })
	if result.Err != nil {
		c.t.Fatal(result.Err)
	}
	return result.Response
}

// createTopic takes the names and values of configs in turn.
func (c *cluster) createTopic(q *api.CreateTopicRequest, configs ...string) {
	c.t.Helper()
	q.Name = registry.Topic
	for i := 0; i < len(configs); i += 2 {
		q.Configs = append(q.Configs, &api.TopicConfig{Name: configs[i], Value: configs[i+1]})
	}
	c.call(func(a *core.Client, done func(core.Result)) { a.CreateTopic(q, 0, done) })
}

func (c *cluster) topics() []*api.TopicInfo {
	c.t.Helper()
	return c.call(func(a *core.Client, done func(core.Result)) {
		a.Metadata(&api.MetadataRequest{Linearizable: true}, 0, done)
	}).GetMetadata().GetTopics()
}

func (c *cluster) bounds() *api.LogBounds {
	c.t.Helper()
	return c.call(func(a *core.Client, done func(core.Result)) {
		a.Bounds(core.TopicPartition{Topic: registry.Topic}, 0, done)
	}).GetListOffsets().GetBounds()
}

type decision = func(*registry.State) ([]registry.Record, error)

// outcome is that of a request.
type outcome struct {
	ended bool
	err   error
}

func (s *site) begin(decide decision) *outcome {
	o := &outcome{}
	s.host.Do(func(env.Process) { s.Change(timeout, decide, func(err error) { *o = outcome{true, err} }) })
	return o
}

func (c *cluster) await(o *outcome) error {
	c.t.Helper()
	c.until("the keeper's answer", func() bool { return o.ended })
	return o.err
}

func (s *site) change(decide decision) error {
	s.cluster.t.Helper()
	return s.cluster.await(s.begin(decide))
}

func (s *site) mustChange(decisions ...decision) {
	s.cluster.t.Helper()
	for _, decide := range decisions {
		if err := s.change(decide); err != nil {
			s.cluster.t.Fatal(err)
		}
	}
}

// expect reads each subject with the ids of its versions, as in "a[1] b[2]".
func (s *site) expect(want string) {
	s.cluster.t.Helper()
	var got string
	o := &outcome{}
	s.host.Do(func(env.Process) {
		s.Read(timeout, func(state *registry.State, err error) {
			*o = outcome{true, err}
			if err == nil {
				got = describe(state)
			}
		})
	})
	if err := s.cluster.await(o); err != nil || got != want {
		s.cluster.t.Errorf("%s reads %q, %v; want %q", s.host.Name, got, err, want)
	}
}

func describe(state *registry.State) (text string) {
	for i, subject := range state.Subjects("", true) {
		entries, _ := state.Versions(subject, true)
		var ids []registry.ID
		for _, e := range entries {
			ids = append(ids, e.ID)
		}
		if i > 0 {
			text += " "
		}
		text += fmt.Sprintf("%s%v", subject, ids)
	}
	return text
}

// register gives a subject a schema of its own.
func register(subject string) decision {
	return func(state *registry.State) ([]registry.Record, error) {
		text := fmt.Sprintf(`{"type":"record","name":%q,"fields":[]}`, subject)
		_, records, err := state.Register(registry.Registration{Subject: subject, Schema: registry.Schema{Text: text}})
		return records, err
	}
}

func remove(subject string, permanent bool) decision {
	return func(state *registry.State) ([]registry.Record, error) {
		_, records, err := state.DeleteSubject(subject, permanent)
		return records, err
	}
}
