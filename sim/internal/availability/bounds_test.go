package availability

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// judgeOfThree returns a judge that takes the three nodes of a new cluster for healthy. The first leads meta.
func judgeOfThree(t *testing.T) (*Judge, *testcluster.Cluster) {
	c, names := testcluster.New(t, 1, world.Unwatched{}), []env.Endpoint{"n1:1", "n2:1", "n3:1"}
	j := New(testbed.New(&plan.Plan{}, c.World, c.Oracle), nil, nil)
	for i, name := range names {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join = i == 0, names[:min(i, 1)] })
		j.health.nodes = append(j.health.nodes, machine{name: name, condition: healthy, good: 0b111, open: 0b111, heard: 0b111})
	}
	c.Run(3 * env.Second)
	for _, name := range names {
		c.Oracle.CompareState(name, c.Nodes[name].Inspect()) // tells the oracle which voters the node knows
	}
	j.health.changed = j.now()
	return j, c
}

// expectBound looks regularly, and wants a verdict at the first look after a bound.
func expectBound(t *testing.T, j *Judge, look func(), want oracle.Name, bound env.Time) {
	t.Helper()
	began := j.now()
	for look(); j.run.Violation() == nil && j.now()-began <= bound; look() {
		j.run.World.Run(j.now()+lookEvery, func() bool { return false })
	}
	if v, took := j.run.Violation(), j.now()-began; v == nil || v.Name != want || took <= bound {
		t.Errorf("after %d ms: %+v; want %s just after %d ms", took/env.Millisecond, v, want, bound/env.Millisecond)
	}
}

// The judge takes the leader for down. It runs, so no other is ever elected.
func TestFailoverBoundFollowsTheElectionTimeout(t *testing.T) {
	for _, c := range []struct {
		electionTicks           int
		tickMillis, boundMillis env.Time
	}{{0, 50, 2_000}, {10, 50, 2_000}, {11, 50, 2_200}, {14, 50, 2_800}, {14, 20, 2_800}, {14, 100, 5_600}} {
		j, _ := judgeOfThree(t)
		j.tick = stretchedTick(broker.Config{Tick: c.tickMillis * env.Millisecond, ElectionTicks: c.electionTicks})
		j.health.nodes[0].condition = down
		j.health.cliques = cliques(j.health.nodes)
		expectBound(t, j, func() { j.judgeGroup(api.MetaGroup) }, Leaderless, c.boundMillis*env.Millisecond)
	}
}

// The bound grows by ten syncs, but not for a lag that is long over, and no further for a disk that hangs.
func TestFailoverBoundGrowsWithTheDisks(t *testing.T) {
	for _, c := range []struct {
		lag         disk.Lag
		boundMillis env.Time
	}{
		{disk.Lag{Syncs: 600 * env.Millisecond, Until: disk.Forever}, 8_000},
		{disk.Lag{Reads: 60 * env.Second, Until: disk.Forever}, 22_000},
		{disk.Lag{Syncs: 100 * env.Millisecond, Until: 2 * env.Second}, 3_000},
		{disk.Lag{Syncs: 100 * env.Millisecond, Until: env.Second / 2}, 2_000},
	} {
		j, _ := judgeOfThree(t)
		j.run.DelayDisk(j.run.ClientHost("elsewhere").Disk, c.lag)
		j.health.nodes[0].condition = down
		j.health.cliques = cliques(j.health.nodes)
		expectBound(t, j, func() { j.judgeGroup(api.MetaGroup) }, Leaderless, c.boundMillis*env.Millisecond)
	}
}

// An operation of client c1 never ends. Each look counts for the 50 ms before it.
func TestBoundBehindADeadLink(t *testing.T) {
	for name, c := range map[string]struct {
		op histories.Op
		// stalls is the worker that pauses for the first second.
		stalls env.Endpoint
		// The link has been dead for deadMillis when the operation begins.
		deadMillis, boundMillis env.Time
		unjudged                int
	}{
		"offsets":                  {histories.Commit, "c2", 3_000, 2_950, 0},
		"offsets after a pause":    {histories.Commit, "c1", 3_000, 4_000, 1},
		"an end":                   {histories.EndTxn, "c1", 3_000, 2_950, 0},
		"an end before the detour": {histories.EndTxn, "c2", 0, 5_950, 1},
	} {
		t.Run(name, func(t *testing.T) {
			j, nodes := judgeOfThree(t)
			a, b := &j.health.nodes[0], &j.health.nodes[1]
			a.good, a.open, b.good, b.open, j.link.applies = 0b101, 0b101, 0b110, 0b110, true
			nodes.Run(c.deadMillis * env.Millisecond)
			j.run.StallsUntil[c.stalls] = j.now() + env.Second
			j.link.note("c1", &histories.Event{Kind: histories.Invoke, Op: c.op, Call: &histories.Call{Op: c.op, Txn: 1}})
			expectBound(t, j, j.link.look, StoppedByLink, c.boundMillis*env.Millisecond)
			if n := j.run.Counts; n.LinkWaits != 1 || n.UnjudgedLinkWaits != c.unjudged {
				t.Errorf("%d waits, %d unjudged; want 1 and %d", n.LinkWaits, n.UnjudgedLinkWaits, c.unjudged)
			}
		})
	}
}

// A produce never ends. The recovery of the lost topic waits for a lost shard, until the operator recovers that too.
func TestRecoveryExcusesOnlyItsPartitionWhileItLasts(t *testing.T) {
	produce := func(topic string, recoveryEnds bool) excusetest.Judged {
		const founder = "n1:1"
		c := testcluster.New(t, 1, world.Unwatched{})
		c.Start(founder, func(cfg *broker.Config) { cfg.Init = true })
		c.Run(3 * env.Second)
		operator := excusetest.NewOperator(t, c, founder)
		operator.LoseShard(0)
		operator.Recover(excusetest.LostTopic, 0)
		if recoveryEnds {
			operator.Recover(api.GroupsTopic, 0)
		}

		p := &plan.Plan{Nodes: 2}
		p.Workload.Topic = topic
		j := New(testbed.New(p, c.World, c.Oracle), &cluster.Cluster{}, nil)
		for _, name := range []env.Endpoint{founder, excusetest.SecondNode} {
			j.cluster.Nodes = append(j.cluster.Nodes, &cluster.Node{Host: c.Hosts[name]})
			j.health.nodes = append(j.health.nodes, machine{name: name, condition: healthy, good: 0b11, open: 0b11, heard: 0b11})
			c.Oracle.CompareState(name, c.Nodes[name].Inspect())
		}
		j.health.cliques = cliques(j.health.nodes)
		r := &request{host: c.World.Named("operator"), call: &histories.Call{Op: histories.Produce, Topic: topic}}
		for end := j.now() + 10*env.Second; j.now() < end; c.Run(lookEvery) {
			j.judgeRequest(r)
		}
		return j.run
	}
	excusetest.Bound(t, excuse.InRecovery, Unavailable, func(beyond bool) excusetest.Judged {
		return produce(excusetest.LostTopic, beyond)
	})
	if v := produce(excusetest.KeptTopic, false).Violation(); v == nil || v.Name != Unavailable {
		t.Errorf("for a partition beside the recovered one, the violation is %+v", v)
	}
}
