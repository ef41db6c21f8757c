package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// volumes is a cluster of three nodes with records in the topic t. Each volume is a host of its own.
type volumes struct {
	*cluster
	level api.Level
}

const volumeRecords = 40

func newVolumes(t *testing.T, level api.Level) volumes {
	c := volumes{newCluster(t, 1), level}
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			cfg.Level = level
			cfg.Init = i == 0
			cfg.Join = three[:i]
		})
		c.waitFor("start", c.Nodes[name].Serves)
	}
	c.prepareTopic(three...)
	c.fill(volumeRecords, three...)
	return c
}

// mount stops the node on one volume, and starts a node on another at an address, as the first pod does.
func (c volumes) mount(stopped, started, at env.Endpoint, mode broker.EmptyFolder) {
	c.Hosts[stopped].Kill()
	c.Host(started).MoveTo(at)
	c.Start(started, func(cfg *broker.Config) {
		cfg.Address = at
		cfg.Level = c.level
		cfg.Init = true
		cfg.Join = three
		cfg.EmptyFolder = mode
	})
}

// expectUnready probes a node several times, and once more after a long pause.
func (c volumes) expectUnready(name env.Endpoint, seconds env.Time, says string) {
	c.t.Helper()
	var catchUp broker.CatchUp
	n := c.Nodes[name]
	c.waitFor("start", n.Serves)
	var last error
	for _, pause := range []env.Time{1, 1, 1, 1, seconds, 1} {
		n.AskMeta(func(err error) {
			if err != nil {
				return
			}
			last = catchUp.Check(n)
			if last == nil {
				c.t.Errorf("%s is ready", name)
			}
		})
		c.Run(pause * env.Second)
	}
	if last == nil || !strings.Contains(last.Error(), says) {
		c.t.Errorf("%s says %v, want %q", name, last, says)
	}
}

// expectWhole waits until a node is ready. The cluster must then do without node 2, and end with the given members.
func (c volumes) expectWhole(name env.Endpoint, members ...uint64) {
	c.t.Helper()
	c.Intercept = nil
	c.awaitCatchUp(name, 50*env.Millisecond)
	c.Hosts["n2:1"].Kill()
	c.expectEnd(volumeRecords, "n1:1", "n3:1")
	c.startAgain("n2:1")
	c.waitFor(fmt.Sprint("members ", members), func() bool { return slices.Equal(c.members(), members) })
	for _, n := range c.metadata(three...).GetNodes() {
		if n.Draining || n.ReplacedBy != 0 {
			c.t.Errorf("a member is still marked: %v", n)
		}
	}
	c.expectFine()
}

func (c volumes) members() (ids []uint64) {
	for _, n := range c.metadata(three...).GetNodes() {
		ids = append(ids, n.Id)
	}
	return ids
}

// beginReplacement lets the volume "new" replace node 3, and holds up the copy of its replica.
func (c volumes) beginReplacement() {
	c.mount("n3:1", "new", "n3:1", broker.EmptyFolderReplace)
	c.waitFor("vote", func() bool {
		nodes := c.metadata(three...).GetNodes()
		if len(nodes) == 4 && c.Nodes["new"].Level() > 0 {
			c.Intercept = dropCopies
		}
		return len(nodes) == 4 && nodes[3].MetaVoter
	})
	c.waitFor("move", func() bool { return len(c.partition(three...).GetReplicas()) == 4 })
}

// atBothLevels runs a test with and without meta's record of a replacement.
func atBothLevels(t *testing.T, test func(volumes)) {
	for _, level := range []api.Level{api.ShareLevel, api.ProductionLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { test(newVolumes(t, level)) })
	}
}

func TestEmptyNodeReplacesTheMemberAtItsAddress(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		c.mount("n1:1", "new", "n1:1", broker.EmptyFolderReplace)
		c.expectWhole("new", 2, 3, 4)
	})
}

func TestReplacementResumesAfterARestart(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		c.beginReplacement()
		c.mount("new", "new", "n3:1", broker.EmptyFolderReplace)
		c.expectUnready("new", 15, "replaces node 3")
		c.awaitCatchUp("n1:1", 50*env.Millisecond)
		c.expectWhole("new", 1, 2, 4)
	})
}

func TestReplacementSurvivesASecondLoss(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		c.beginReplacement()
		c.mount("new", "newer", "n3:1", broker.EmptyFolderReplace)
		c.expectWhole("newer", 1, 2, 5)
	})
}

func TestVolumeThatComesBackTakesItsPlaceAgain(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		c.beginReplacement()
		c.mount("new", "n3:1", "n3:1", broker.EmptyFolderReplace)
		c.expectWhole("n3:1", 1, 2, 3)
	})
}

func TestMemberThatIsAliveElsewhereStays(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.beginReplacement()
	c.mount("n3:1", "n3:1", "elsewhere:1", broker.EmptyFolderReplace)
	c.waitFor("end", func() bool { return c.hasTold("new", "replacement ended") })
	c.expectWhole("new", 1, 2, 3, 4)
}

func TestRecordedReplacementNeedsNeitherFlagNorAddress(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	rate := []*api.TopicConfig{{Name: string(meta.FollowerThrottle.Rate()), Value: "1000000"}}
	c.ok(func() *api.Request { return api.NewRequest(&api.AlterSettingsRequest{Node: 3, Set: rate}) }, three...)
	c.beginReplacement()
	c.mount("new", "new", "elsewhere:1", broker.EmptyFolderRefuse)
	c.Intercept = nil
	c.waitFor("removal", func() bool { return slices.Equal(c.members(), []uint64{1, 2, 4}) })
	if got := c.metadata("elsewhere:1").GetSettings(); len(got) != 1 || got[0].Node != 4 || got[0].Value != "1000000" {
		t.Errorf("the new node has the settings %v", got)
	}
}

func TestReplacementGivesUpNoRecords(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.createTopicOn("only", "n3:1")
	c.Run(env.Second)
	c.mount("n3:1", "new", "n3:1", broker.EmptyFolderReplace)
	c.expectUnready("new", 310, "only/0") // longer than the wait for replicas that are behind
	if v := c.Nodes["new"].Replacement(); v != (broker.ReplacementView{Left: 1, Stuck: 1}) || !c.hasWarned("new", "cluster recover") {
		t.Errorf("the node reports %+v, and has logged %v", v, c.Told["new"])
	}
	c.mount("new", "n3:1", "n3:1", broker.EmptyFolderReplace)
	c.expectWhole("n3:1", 1, 2, 3)
}

// The old volume may yet come back, and hide the new node's folder.
func TestSuccessorGetsNoOnlyReplica(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.createTopicOn("only", "n3:1")
	c.mount("n3:1", "new", "n3:1", broker.EmptyFolderReplace)
	c.expectUnready("new", 15, "only/0")
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "late", Partitions: 6, ReplicationFactor: 1})
	}, three...)

	c.mount("new", "n3:1", "n3:1", broker.EmptyFolderReplace)
	c.expectWhole("n3:1", 1, 2, 3)
}

// The volume comes back during a replacement, to a node that is not told to replace anybody.
func TestNodeIsNotReadyBesideItsSuccessor(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.beginReplacement()
	c.mount("new", "n3:1", "n3:1", broker.EmptyFolderRefuse)
	c.expectUnready("n3:1", 15, "reprise cluster drain --node 4")
	c.mount("n3:1", "n3:1", "n3:1", broker.EmptyFolderReplace)
	c.expectWhole("n3:1", 1, 2, 3)
}

func TestEmptyNodeRefusesAMembersAddress(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		for range 2 { // the second start finds the token of the first
			c.mount("n1:1", "new", "n1:1", broker.EmptyFolderRefuse)
			c.waitFor("refusal", func() bool { return errors.Is(c.Failed["new"], broker.ErrAddressTaken) })
			delete(c.Failed, "new")
		}
		c.mount("new", "n1:1", "n1:1", broker.EmptyFolderRefuse)
		c.expectWhole("n1:1", 1, 2, 3)
	})
}

func TestNodeThatRefusesKnowsItsOwnEarlierJoin(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	lost := 0
	c.Intercept = func(a *testcluster.Answer) {
		if a.Response.GetJoin() != nil && lost == 0 {
			a.Response = nil
			lost++
		}
	}
	c.Host("n4:1")
	c.mount("n4:1", "n4:1", "n4:1", broker.EmptyFolderRefuse)
	c.waitFor("start", c.Nodes["n4:1"].Serves)
	if lost == 0 || !slices.Equal(c.members(), []uint64{1, 2, 3, 4}) {
		t.Errorf("after %d lost answers the members are %v", lost, c.members())
	}
}

// The other nodes are down while the first one starts without its volume.
func TestFirstNodeFoundsNoClusterOnSilence(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.Hosts["n2:1"].Kill()
	c.Hosts["n3:1"].Kill()
	c.mount("n1:1", "new", "n1:1", broker.EmptyFolderReplace)
	c.Run(60 * env.Second)
	if c.Nodes["new"].Serves() {
		t.Fatal("the node has founded a second cluster")
	}
	c.startAgain("n2:1")
	c.startAgain("n3:1")
	c.expectWhole("new", 2, 3, 4)
}

// A member whose disk stalls at its start does not know yet that it has a cluster.
func TestStartingMemberIsNoWitness(t *testing.T) {
	c := newVolumes(t, api.HighestLevel)
	c.Hosts["n2:1"].Kill()
	c.Hosts["n2:1"].Disk.Stall(c.World.Agenda.Now() + 30*env.Second)
	c.Start("n2:1", unchanged)
	c.mount("n1:1", "new", "n1:1", broker.EmptyFolderReplace)
	c.mount("n3:1", "new3", "n3:1", broker.EmptyFolderReplace)
	if c.Run(25 * env.Second); c.Nodes["new"].Serves() {
		t.Fatal("the node has founded a second cluster")
	}
	c.mount("new3", "n3:1", "n3:1", broker.EmptyFolderReplace)
	c.Run(10 * env.Second)
	c.expectWhole("new", 2, 3, 4)
}

// A new node has reached a member, but cannot join without a majority. Then that member goes down, too.
func TestJoinerThatHasHeardOfAClusterIsNoWitness(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.Hosts["n1:1"].Kill()
	c.Hosts["n2:1"].Kill()
	c.Run(3 * env.Second)
	c.Start("n4:1", func(cfg *broker.Config) { cfg.Join = three[2:] })
	c.Run(5 * env.Second)
	c.Hosts["n3:1"].Kill()
	c.Start("n5:1", func(cfg *broker.Config) {
		cfg.Init = true
		cfg.Join = []env.Endpoint{"n4:1"}
	})
	if c.Run(60 * env.Second); c.Nodes["n5:1"].Serves() {
		t.Fatal("the node has founded a second cluster")
	}
}

// The silent node may have a cluster, however often Join lists the node itself or the one that has none.
func TestNoWitnessCountsTwice(t *testing.T) {
	for _, join := range [][]env.Endpoint{{"alias:1", "n3:1"}, {"n2:1", "n2:1", "n3:1"}} {
		c := newCluster(t, 1)
		// The world forgets only the address that a host moves from, so both lead to this one.
		h := c.Host("n1:1")
		h.Address = ""
		h.MoveTo("alias:1")
		h.Address = "n1:1"
		c.Start("n2:1", func(cfg *broker.Config) { cfg.Join = three })
		c.Start("n1:1", func(cfg *broker.Config) {
			cfg.Init = true
			cfg.Join = join
			cfg.EmptyFolder = broker.EmptyFolderReplace
		})
		c.Run(60 * env.Second)
		if c.Nodes["n1:1"].Serves() || !c.hasWarned("n1:1", "only when [n3:1]") {
			t.Errorf("with %v the node has founded a cluster, or does not say why it waits: %v", join, c.Told["n1:1"])
		}
		c.Start("n3:1", func(cfg *broker.Config) { cfg.Join = three })
		c.waitFor("cluster", c.Nodes["n1:1"].Serves)
	}
}

// Two of five nodes lose their volumes at once. Both have a replica of one partition, and a vote in the meta group.
func TestTwoVolumesAreReplacedAtOnce(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		five := append(slices.Clone(three), "n4:1", "n5:1")
		for _, name := range five[3:] {
			c.Host(name)
			c.mount(name, name, name, broker.EmptyFolderReplace)
			c.awaitCatchUp(name, 50*env.Millisecond)
		}
		c.createTopicOn("all", five...)
		c.Run(5 * env.Second)

		c.mount("n1:1", "new1", "n1:1", broker.EmptyFolderReplace)
		c.mount("n4:1", "new4", "n4:1", broker.EmptyFolderReplace)
		c.awaitCatchUp("new1", 50*env.Millisecond)
		c.awaitCatchUp("new4", 50*env.Millisecond)

		// Five voters may do without two.
		c.Hosts["n5:1"].Kill()
		c.Hosts["n2:1"].Kill()
		data := records(c.t, batch.NoProducer, "x")
		c.ok(func() *api.Request { return produce("all", 0, data) }, "n1:1", "n3:1", "n4:1")
		c.startAgain("n5:1")
		c.startAgain("n2:1")
		c.expectWhole("new1", 2, 3, 5, 6, 7)
	})
}

// Each node loses its volume as soon as the one before it is ready, as when a pool of machines is upgraded.
func TestAllVolumesAreReplacedInTurn(t *testing.T) {
	atBothLevels(t, func(c volumes) {
		for _, name := range three {
			c.mount(name, "new "+name, name, broker.EmptyFolderReplace)
			c.awaitCatchUp("new "+name, 10*env.Millisecond)
		}
		c.expectEnd(volumeRecords, three...)
		c.waitFor("three new members", func() bool { return slices.Equal(c.members(), []uint64{4, 5, 6}) })
		c.expectFine()
	})
}

func TestNodeIsNotReadyWhileItRebuildsAReplica(t *testing.T) {
	c, nodes := beforeRenewal(t, 3)
	c.setAside(nodes...)
	volumes{cluster: c}.expectUnready("n1:1", 15, "rebuilds its replica of t/0")
	c.Intercept = nil
	c.awaitCatchUp("n1:1", 50*env.Millisecond)
}
