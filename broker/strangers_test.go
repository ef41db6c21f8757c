package broker_test

import (
	"errors"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// restartWiped restarts a node on an empty disk, with its usual command line.
func (c *cluster) restartWiped(name env.Endpoint, change func(*broker.Config)) {
	c.Hosts[name].Crash(disk.Crash{Lose: 100})
	c.Hosts[name].Disk.Wipe()
	c.Start(name, change)
}

// The first node of a cluster loses its disk. Started again with its old command line, it founds a
// second cluster. The first cluster still expects it at this address, so the node answers no
// client. The first cluster keeps working, even if one of its nodes restarts with this address in
// --join.
func TestSecondClusterStandsAside(t *testing.T) {
	c := newCluster(t, 45, three...)
	c.prepareTopic(three...)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, three...)
	c.StopOracle(twoClusters)
	c.restartWiped("n1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.Run(env.Second)
	for _, q := range []*api.Request{createTopic("u", 1), {Body: &api.Request_DescribeNode{DescribeNode: &api.DescribeNodeRequest{}}}} {
		if r := c.ask("n1:1", q); r.GetError().GetCode() != api.Code_NOT_READY {
			t.Errorf("the second cluster answers %v", r)
		}
	}
	var asked error
	c.Nodes["n1:1"].AskMeta(func(err error) { asked = err })
	if asked == nil {
		t.Error("it says that it is ready")
	}
	c.Hosts["n2:1"].Kill()
	c.Start("n2:1", func(cfg *broker.Config) { cfg.Join = three[:1] })
	c.ok(func() *api.Request { return createTopic("v", 1) }, three[1:]...)
	c.Run(40 * env.Second)
	c.expectFine()
}

// A request for another cluster is not carried out.
func TestRequestForAnotherCluster(t *testing.T) {
	c := newCluster(t, 46, lone)
	c.prepareTopic(lone)
	q := createTopic("u", 1)
	q.ClusterId = "another"
	if r := c.ask(lone, q); r.GetError().GetCode() != api.Code_WRONG_CLUSTER {
		t.Errorf("it answers %v", r)
	}
	if topics := c.metadata(lone).GetTopics(); len(topics) != 1 {
		t.Errorf("it has made %v", topics)
	}
	q = createTopic("u", 1)
	q.ClusterId, _ = c.Nodes[lone].Identity()
	if r := c.ask(lone, q); r.GetError() != nil {
		t.Errorf("its own cluster: %v", r)
	}
	own := q.ClusterId
	if r := c.ask(lone, createTopic("v", 1)); r.GetError() != nil || r.GetClusterId() != own {
		t.Errorf("an answer to a request for any cluster does not name %s: %v", own, r)
	}
}

// A node relays a request to an address that another cluster has taken. The client may try again.
func TestRelayToAnotherCluster(t *testing.T) {
	c := newCluster(t, 45, three...)
	c.prepareTopic(three...)
	c.electInMeta("n1:1")
	c.Run(env.Second)
	c.Intercept = func(a *testcluster.Answer) {
		if a.From == "n1:1" {
			a.Response = &api.Response{Error: api.Errorf(api.Code_WRONG_CLUSTER, "of another cluster")}
		}
	}
	q := createTopic("u", 1)
	q.Relay = true
	if r := c.ask("n2:1", q); r.GetError().GetCode() != api.Code_NOT_READY {
		t.Errorf("the relay answers %v", r)
	}
}

// All nodes are started with --init, and with the addresses of all nodes in --join. They must form
// a single cluster. A node that loses its disk joins this cluster again.
func TestFoundUnlessThereIsACluster(t *testing.T) {
	c := newCluster(t, 47)
	all := func(cfg *broker.Config) { cfg.Init, cfg.Join = true, three }
	for _, name := range []env.Endpoint{"n2:1", "n3:1", "n1:1"} {
		c.Start(name, all)
		c.Run(env.Second)
	}
	one := func() bool {
		clusters := make(map[string]bool)
		for _, name := range three {
			if !c.Nodes[name].Serves() {
				return false
			}
			cluster, _ := c.Nodes[name].Identity()
			clusters[cluster] = true
		}
		return len(clusters) == 1
	}
	c.waitFor("one cluster", one)
	c.prepareTopic(three...)
	first, _ := c.Nodes["n2:1"].Identity()
	c.restartWiped("n1:1", all)
	c.waitFor("the cluster again", one)
	if again, id := c.Nodes["n1:1"].Identity(); again != first || id != 4 {
		t.Errorf("it is node %d of cluster %s, and the cluster was %s", id, again, first)
	}
	c.expectFine()
}

// A node restarts with a --join address that belongs to another cluster. It must keep running if it
// hears from peers of its own cluster, and fail with ErrWrongCluster if they are all down.
func TestJoinNamesAnotherCluster(t *testing.T) {
	c := newCluster(t, 48, three...)
	c.prepareTopic(three...)
	c.StopOracle(twoClusters)
	c.Start("x:1", func(cfg *broker.Config) { cfg.Init = true })
	c.prepareTopic("x:1")
	c.Hosts["n3:1"].Kill()
	c.Start("n3:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"x:1"} })
	c.Run(40 * env.Second)
	c.expectFine()
	for _, name := range three {
		c.Hosts[name].Kill()
	}
	c.Start("n3:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"x:1"} })
	c.Run(60 * env.Second)
	if err := c.Failed["n3:1"]; !errors.Is(err, broker.ErrWrongCluster) {
		t.Errorf("alone it ends with %v", err)
	}
}

// Node 2 sends a joining node to the leader of meta. While that answer is on its way, the leader loses
// its disk and founds a second cluster. The joining node must wait for the cluster of node 2.
func TestJoinerIsSentToAnotherCluster(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.electInMeta("n1:1")
	slow := netsim.Profile{Latency: netsim.Time(1800 * env.Millisecond)}
	c.World.StartFault(2, netsim.Fault{Sides: [][]string{{"n2:1"}, {"n4:1"}}, OneWay: true, Worse: slow})
	redirected := false
	c.sent = func(_, to env.Endpoint, m *api.Message) {
		redirected = redirected || to == "n4:1" && m.GetResponse().GetError().GetLeaderAddress() == "n1:1"
	}
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = []env.Endpoint{"n2:1"} })
	c.waitFor("redirect", func() bool { return redirected })
	c.cut("n1:1", "n2:1", "n3:1") // or the second cluster hears of the first, and stands aside
	c.StopOracle(twoClusters)
	c.restartWiped("n1:1", func(cfg *broker.Config) { cfg.Init = true })
	c.waitFor("fourth node", c.Nodes["n4:1"].Serves)
	want, _ := c.Nodes["n2:1"].Identity()
	if got, _ := c.Nodes["n4:1"].Identity(); got != want {
		t.Errorf("the node has joined cluster %s, want %s", got, want)
	}
	c.expectFine()
}
