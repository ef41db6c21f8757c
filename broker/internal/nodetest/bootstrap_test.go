package nodetest

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/env"
)

// startEmpty starts a node on the volume "new" at an address.
func (c volumes) startEmpty(at env.Endpoint, change func(*broker.Config)) {
	c.Host("new").MoveTo(at)
	c.Start("new", func(cfg *broker.Config) {
		cfg.Address = at
		change(cfg)
	})
}

// expectRefusal waits until the node on the volume "new" has failed with an error, without an identity.
func (c volumes) expectRefusal(want error, says string) {
	c.t.Helper()
	c.waitFor("refusal", func() bool { return c.Failed["new"] != nil })
	err := c.Failed["new"]
	delete(c.Failed, "new")
	if !errors.Is(err, want) || !strings.Contains(err.Error(), says) || slices.Contains(c.Hosts["new"].Disk.Names(), bootstrap.IdentityFile) {
		c.t.Errorf("the node ends with %v, and has the files %v", err, c.Hosts["new"].Disk.Names())
	}
}

// former returns what the machine of a running node remembers.
func (c volumes) former(name env.Endpoint) bootstrap.Former {
	cluster, id := c.Nodes[name].Identity()
	peers := slices.DeleteFunc(slices.Clone(three), func(at env.Endpoint) bool { return at == name })
	return bootstrap.Former{Cluster: cluster, Node: id, Peers: peers}
}

func TestClusterIsFoundedWhenAllHaveAnswered(t *testing.T) {
	for _, mode := range []broker.EmptyFolder{broker.EmptyFolderReplace, broker.EmptyFolderRefuse} {
		c := volumes{newCluster(t, 1), api.HighestLevel}
		for _, name := range three[:2] {
			c.Host(name)
			c.mount(name, name, name, mode)
		}
		c.Run(60 * env.Second)
		if c.Nodes["n1:1"].Serves() || c.Nodes["n2:1"].Serves() || !c.hasWarned("n1:1", "only when [n3:1] have answered") {
			t.Fatalf("in mode %d a majority has founded a cluster, or does not say why it waits: %v", mode, c.Told["n1:1"])
		}
		c.Host("n3:1")
		c.mount("n3:1", "n3:1", "n3:1", mode)
		c.waitFor("three members", func() bool { return c.Nodes["n2:1"].Serves() && c.Nodes["n3:1"].Serves() })
		if got := c.members(); !slices.Equal(got, []uint64{1, 2, 3}) {
			t.Errorf("in mode %d the members are %v", mode, got)
		}
	}
}

// The first node has only Init, and boots without its volume while its peers are down.
func TestForgottenInitAsksTheFormerPeers(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	former := c.former("n1:1")
	c.killThree()
	c.startEmpty("n1:1", func(cfg *broker.Config) {
		cfg.Init = true
		cfg.Former = former
	})
	c.Run(60 * env.Second)
	c.startAgain("n3:1")
	c.expectRefusal(bootstrap.ErrClusterExists, "--join n3:1")

	c.startAgain("n2:1")
	c.mount("new", "n1:1", "n1:1", broker.EmptyFolderRefuse)
	c.expectWhole("n1:1", 1, 2, 3)
}

// The machine remembers nothing, but the peers run. A single one is enough, although it has no majority.
func TestForgottenInitHearsTheCluster(t *testing.T) {
	for _, down := range [][]env.Endpoint{three[:1], three[:2]} {
		c := newVolumes(t, api.HighestLevel)
		for _, name := range down {
			c.Hosts[name].Kill()
		}
		c.Run(20 * env.Second)
		c.startEmpty("n1:1", func(cfg *broker.Config) {
			cfg.Init = true
			cfg.ListenFirst = true
		})
		c.expectRefusal(bootstrap.ErrClusterExists, "Is the volume mounted?")
	}
}

func TestEmptyNodeRefusesAnotherSpellingOfAMembersAddress(t *testing.T) {
	for _, mode := range []broker.EmptyFolder{broker.EmptyFolderReplace, broker.EmptyFolderRefuse} {
		c := newVolumes(t, api.HighestLevel)
		c.Hosts["n3:1"].Kill()
		// The world forgets only the address that a host moves from, so both lead to this one.
		c.Host("new").MoveTo("n3:1")
		c.Host("new").Address = ""
		c.startEmpty("alias:1", func(cfg *broker.Config) {
			cfg.Join = three[:1]
			cfg.EmptyFolder = mode
		})
		c.expectRefusal(broker.ErrAddressTaken, "--advertise n3:1")
	}
}

func TestEmptyNodeAtANewAddressRefusesUntilItsMemberIsRemoved(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.Host("n4:1")
	c.mount("n4:1", "n4:1", "n4:1", broker.EmptyFolderRefuse)
	c.awaitCatchUp("n4:1", 50*env.Millisecond)
	former := c.former("n4:1")
	c.Hosts["n4:1"].Kill()
	moved := func(cfg *broker.Config) {
		cfg.Join = three
		cfg.Former = former
	}
	c.startEmpty("elsewhere:1", moved)
	c.expectRefusal(broker.ErrAddressTaken, "node 4 at n4:1")

	c.ok(func() *api.Request { return api.NewRequest(&api.RemoveNodeRequest{Node: 4}) }, three...)
	c.startEmpty("elsewhere:1", moved)
	c.waitFor("a new member", func() bool { return slices.Equal(c.members(), []uint64{1, 2, 3, 5}) })
}

func TestNodesJoinInTheOrderOfTheirBrokerIDs(t *testing.T) {
	c := newCluster(t, 1)
	for _, id := range []int32{1, 3, 2} {
		c.Start(three[id-1], func(cfg *broker.Config) {
			cfg.BrokerID = &id
			cfg.Init = id == 1
			cfg.Join = three[:min(id-1, 1)]
		})
		c.Run(env.Second)
	}
	c.waitFor("start", c.Nodes["n3:1"].Serves)
	if _, id := c.Nodes["n3:1"].Identity(); id != 3 {
		t.Errorf("broker 3 is node %d", id)
	}
}
