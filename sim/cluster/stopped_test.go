package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// If a node stops because of one replica, the failure is about that replica's group.
func TestAboutError(t *testing.T) {
	for text, want := range map[string][]api.GroupID{
		"group 4: snapshot at 7: damaged":   {4},
		"read groups/12/1-1/1.seg: damaged": {12},
		"the journal is damaged":            nil,
	} {
		if got := aboutError(errors.New(text)).Groups; !slices.Equal(got, want) {
			t.Errorf("%q is about %v, want %v", text, got, want)
		}
	}
}

// A node stops for lack of space, after its disk has had one byte too few.
func TestStopOnAFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		lacks   int64
		restart bool
		err     error
	}{
		"enough space":     {0, false, env.ErrNoSpace},
		"the next process": {1, true, env.ErrNoSpace},
		"another error":    {1, false, env.ErrIO},
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.DiskError, NodeFailed, func(beyond bool) excusetest.Judged {
				if beyond {
					return stopAfterShortage(t, c.lacks, c.restart, c.err)
				}
				return stopAfterShortage(t, 1, false, env.ErrNoSpace)
			})
		})
	}
}

func stopAfterShortage(t *testing.T, lacks int64, restart bool, err error) *testbed.Run {
	empty := testcluster.New(t, 1, world.Unwatched{})
	empty.Hosts[NodeName(1)] = &world.Host{Disk: &disk.Disk{}} // the oracle need not see the node's files
	n := New(testbed.New(&plan.Plan{}, empty.World, empty.Oracle), nil, func(*Node, trace.Event) {}).Add()
	n.Boot()
	n.LimitDisk(n.neededSpace() - lacks)
	if n.Host.Disk.LimitFree(Unlimited); restart {
		n.Kill()
		n.Boot()
	}
	n.handleStop(err)
	return n.run
}

// A node may give its log of meta up if it has failed to read it, and the others have deleted that part.
func TestStopAfterReadErrors(t *testing.T) {
	for name, c := range map[string]struct{ overtaken, restart bool }{
		"another node has the log": {false, false},
		"the next process":         {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.DiskError, NodeFailed, func(beyond bool) excusetest.Judged {
				return stopAfterReadErrors(t, c.overtaken || !beyond, c.restart && beyond)
			})
		})
	}
}

func stopAfterReadErrors(t *testing.T, overtaken, restart bool) *testbed.Run {
	c, others := testcluster.New(t, 1, world.Unwatched{}), []env.Endpoint{"n1:1", "n2:1"}
	join := func(config *broker.Config) { config.Join = others }
	c.Start("n1:1", func(config *broker.Config) { config.Init = true })
	c.Start("n2:1", join)
	c.Start("n3:1", join)
	client := c.StartClient(func(p world.Place) env.Process {
		return core.New(core.Config{Bootstrap: others}, p.Clock, p.Network, p.Random)
	})
	c.Run(10 * env.Second)
	host := c.Hosts["n3:1"]
	host.Kill()
	for i := 0; i < 10_000 && overtaken && !c.Oracle.IsOvertaken(host.Name); i++ {
		client.Do(func(p env.Process) { p.(*core.Client).InitProducer(0, 0, 0, func(core.Result) {}) })
		c.Run(10 * env.Millisecond)
	}
	host.Disk.FailReads(100)
	for range 20 {
		if !host.Up() { // a failed read of the journal stops the node
			c.Start(host.Name, join)
		}
		c.Run(50 * env.Millisecond)
	}
	if host.Disk.FailReads(0); restart {
		host.Kill()
		c.Start(host.Name, join)
	}
	n := &Node{run: testbed.New(&plan.Plan{}, c.World, c.Oracle), Host: host}
	n.handleStop(broker.ErrMetaLost)
	return n.run
}
