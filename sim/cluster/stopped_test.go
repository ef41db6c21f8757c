package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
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
