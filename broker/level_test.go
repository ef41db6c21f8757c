package broker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
)

// configureOldRelease makes a node behave like a release from before there were cluster levels.
func configureOldRelease(also func(*broker.Config)) func(*broker.Config) {
	return func(cfg *broker.Config) {
		also(cfg)
		cfg.Level = 0
	}
}

func describe() *api.Request {
	return api.NewRequest(&api.DescribeNodeRequest{})
}

// The cluster level (the version of the log formats) rises, in every raft group, when the last node
// is upgraded. After that, no node with the older release can join, and no upgraded node can go
// back to that release.
func TestLevelFollowsTheOldestNode(t *testing.T) {
	c := newCluster(t, 5)
	same := func(*broker.Config) {}
	c.Start("n1:1", configureOldRelease(func(cfg *broker.Config) { cfg.Init = true }))
	c.Start("n2:1", configureOldRelease(func(cfg *broker.Config) { cfg.Join = three[:1] }))
	c.Start("n3:1", configureOldRelease(func(cfg *broker.Config) { cfg.Join = three[:1] }))
	c.prepareTopic(three...)
	for i, name := range three {
		if level := c.metadata(three...).GetLevel(); level != 0 {
			t.Fatalf("%d of 3 nodes are upgraded, and the level is %d", i, level)
		}
		c.Hosts[name].Kill()
		c.Start(name, same)
		c.fill(1, three...)
		c.Run(5 * env.Second)
	}
	c.waitFor("the highest level", func() bool { return c.metadata(three...).GetLevel() == uint64(api.HighestLevel) })
	r := c.ok(describe, "n2:1").GetDescribeNode()
	if r.GetLevel() != uint64(api.HighestLevel) || r.GetHighestLevel() != uint64(api.HighestLevel) {
		t.Errorf("the node is at level %d of %d", r.GetLevel(), r.GetHighestLevel())
	}
	c.fill(1, three...)
	c.expectFine()

	c.Start("n4:1", configureOldRelease(func(cfg *broker.Config) { cfg.Join = three }))
	c.waitFor("refusal", func() bool { return c.Failed["n4:1"] != nil })
	if text := c.Failed["n4:1"].Error(); !strings.Contains(text, "start a newer release") {
		t.Error(text)
	}
	c.Hosts["n3:1"].Kill()
	c.Start("n3:1", configureOldRelease(same))
	c.waitFor("end of the old node", func() bool { return c.Failed["n3:1"] != nil })
	if err := c.Failed["n3:1"]; !errors.Is(err, command.ErrNewer) {
		t.Error(err)
	}
}
