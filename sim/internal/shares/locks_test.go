package shares

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

func TestWhenALockIsOver(t *testing.T) {
	w, leaver := newWire(), tenant{member: "leaver"}
	w.lost["gone"], w.closed[leaver] = 5, closing{1, 5}
	for _, c := range []struct {
		lock
		came arrival
		over bool
	}{
		{lock{until: 10}, arrival{99, 9}, false},
		{lock{until: 10}, arrival{99, 10}, true},
		{lock{until: 10, renewals: 1}, arrival{99, 10}, false},
		{lock{until: 10, connection: "gone"}, arrival{5, 0}, false},
		{lock{until: 10, connection: "gone"}, arrival{6, 0}, true},
		{lock{until: 10, tenant: leaver}, arrival{5, 0}, false},
		{lock{until: 10, tenant: leaver}, arrival{6, 0}, true},
		{lock{until: 10, tenant: leaver, releases: 1}, arrival{6, 0}, false},
	} {
		if why := w.whyOver(&c.lock, c.came); (why != "") != c.over {
			t.Errorf("%+v: %q", c, why)
		}
	}
}

func TestLockEndsByItsNodesOwnTick(t *testing.T) {
	const tick = 71 * env.Millisecond
	j := &Judge{wire: newWire(), run: &testbed.Run{World: world.New(1, netsim.Profile{}, tracehash.New(nil), nil)}}
	now := j.run.World.Host("n1", world.Config{}).Now()
	j.Woke("n1", tick)
	for ago, over := range map[env.Time]bool{tick - 1: false, tick: true} {
		if why := j.whyOver(&lock{until: now - ago}, arrival{ticked: j.ticked["n1"]}); (why != "") != over {
			t.Errorf("%d ns after its time: %q", ago, why)
		}
	}
}

// A request may reach a restarted node before its first tick, and wait there for the election.
func TestOnlyARestartVoidsATick(t *testing.T) {
	for _, name := range trace.Names() {
		j := &Judge{wire: newWire()}
		j.ticked["n1"], j.ticked["n2"] = 10, 10
		j.Traced("n1", trace.Event{Name: name})
		for node, over := range map[env.Endpoint]bool{"n1": name != testbed.NodeServes, "n2": true} {
			if why := j.whyOver(&lock{until: 10}, arrival{ticked: j.ticked[node]}); (why != "") != over {
				t.Errorf("a lock of %s after %q of n1: %q", node, name, why)
			}
		}
	}
}

func TestLateDeliveriesShrink(t *testing.T) {
	for count, most := range map[int32]int64{5: 8, 6: 4, 7: 1} {
		for _, records := range []int64{most, most + 1} {
			if err := checkPortion([]*api.ShareRange{{First: 1, Last: records, Deliveries: count}}, 16, 7); (err == nil) != (records == most) {
				t.Errorf("%d records in delivery %d: %v", records, count, err)
			}
		}
	}
}

// Only two events excuse the end of a lock, and only at their node and partition. A revocation is no excuse for itself.
func TestEventsThatEndLocks(t *testing.T) {
	j := &Judge{wire: newWire()}
	for _, name := range trace.Names() {
		j.Traced("n1", trace.Event{Name: name, Group: 1})
	}
	j.Traced("n2", trace.Event{Name: testbed.BecameLeader, Group: 1})
	j.Traced("n1", trace.Event{Name: testbed.BecameLeader, Group: 2})
	if got := j.terms[seat{"n1", 1}]; got != 2 {
		t.Errorf("%d events end the locks of n1 in group 1", got)
	}
}
