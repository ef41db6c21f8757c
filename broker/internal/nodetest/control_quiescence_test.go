package nodetest

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

// idlePartitions is enough for nodes with the default config to let groups quiesce.
var idlePartitions = broker.DefaultConfig().QuiesceFrom + 8

// newIdleCluster returns three nodes whose partitions have had time to quiesce.
func newIdleCluster(t *testing.T, seed uint64) *cluster {
	c := newCluster(t, seed, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return createTopic("idle", int32(idlePartitions)) }, three...)
	c.Run(15*env.Second + env.Time(seed)*170*env.Millisecond) // seeds meet the slow ticks at different times
	c.expectQuiescent()
	return c
}

// newSingleGroupCluster returns three nodes that let their only partition quiesce.
func newSingleGroupCluster(t *testing.T) *cluster {
	c := newCluster(t, 6, three...)
	c.prepareTopic(three...)
	for _, node := range three {
		c.Hosts[node].Kill()
		c.Start(node, func(cfg *broker.Config) { cfg.QuiesceFrom = 1 })
	}
	return c
}

// heartbeatsIn runs the cluster for the given seconds, and returns the number of heartbeats per
// partition and second. Those of the meta group do not count.
func (c *cluster) heartbeatsIn(seconds int) float64 {
	heartbeats := 0
	c.sent = func(_, _ env.Endpoint, m *api.Message) {
		for beat := range slices.Chunk(m.GetPeer().GetHeartbeats(), api.HeartbeatNumbers) {
			if api.GroupID(beat[0]) != api.MetaGroup {
				heartbeats++
			}
		}
	}
	c.Run(env.Time(seconds) * env.Second)
	c.sent = nil
	return float64(heartbeats) / float64(seconds*idlePartitions)
}

func (c *cluster) expectQuiescent() {
	c.t.Helper()
	if rate := c.heartbeatsIn(3); rate == 0 || rate > 1 {
		c.t.Fatalf("%.2f heartbeats a second for each partition, want about 0.7; an awake one has 13", rate)
	}
}

// terms returns the terms of the partitions that the given nodes lead.
func (c *cluster) terms(nodes ...env.Endpoint) map[api.GroupID]api.Term {
	terms := make(map[api.GroupID]api.Term)
	for _, node := range nodes {
		for _, g := range c.Nodes[node].Inspect() {
			if g.Leads && g.Group != api.MetaGroup {
				terms[g.Group] = g.Term
			}
		}
	}
	return terms
}

func (c *cluster) expectTerms(want map[api.GroupID]api.Term) {
	c.t.Helper()
	got := c.terms(three...)
	for id, term := range want {
		if got[id] != term {
			c.t.Fatalf("group %d had an election: its leader has term %d, and had %d", id, got[id], term)
		}
	}
}

// allowOnlyHeartbeats fails the test if one of the groups sends anything else, such as a pre-vote.
func (c *cluster) allowOnlyHeartbeats(groups map[api.GroupID]api.Term) {
	c.sent = func(from, _ env.Endpoint, m *api.Message) {
		for _, packed := range m.GetPeer().GetRaft() {
			if id := api.GroupID(packed.GetGroup()); groups[id] != 0 && !c.t.Failed() {
				c.t.Errorf("%s sends more than heartbeats in group %d", from, id)
			}
		}
	}
}

func isolation(node env.Endpoint, others ...env.Endpoint) netsim.Fault {
	var names []string
	for _, other := range others {
		names = append(names, string(other))
	}
	return netsim.Fault{Sides: netsim.Isolate(string(node), names), Cut: true}
}

func TestIdlePartitionsQuiesceAndKeepTheirLeaders(t *testing.T) {
	c := newIdleCluster(t, 1)
	before := c.terms(three...)
	c.Run(60 * env.Second)
	c.ok(func() *api.Request { return produce("idle", 5, records(t, batch.NoProducer, "wake up")) }, three...)
	c.Run(3 * env.Second)
	c.expectQuiescent()
	c.expectTerms(before)
	c.expectFine()
}

// A node fails while its partitions are quiescent. They must have new leaders within five seconds,
// although their slow clocks alone would need more than ten. The partitions that the other two
// nodes lead must keep their leaders.
func TestQuiescentPartitionsFailOver(t *testing.T) {
	victim, others := three[2], three[:2]
	for name, fail := range map[string]func(*cluster){
		"kill":    func(c *cluster) { c.Hosts[victim].Kill() },
		"pause":   func(c *cluster) { c.Hosts[victim].Pause() },
		"isolate": func(c *cluster) { c.World.StartFault(1, isolation(victim, others...)) },
		"disk hangs": func(c *cluster) {
			c.Hosts[victim].Disk.Stall(c.World.Agenda.Now() + 60*env.Second)
			c.ok(func() *api.Request { return api.NewRequest(&api.InitProducerRequest{}) }, others...) // makes every node write
		},
		"one way": func(c *cluster) {
			f := isolation(victim, others...)
			f.OneWay = true
			c.World.StartFault(1, f)
		},
		"other way": func(c *cluster) {
			f := isolation(victim, others...)
			f.OneWay = true
			slices.Reverse(f.Sides)
			c.World.StartFault(1, f)
		},
	} {
		for seed := range uint64(3) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				c := newIdleCluster(t, seed)
				all, kept := len(c.terms(three...)), c.terms(others...)
				fail(c)
				c.Run(5 * env.Second)
				if led := len(c.terms(others...)); led != all || len(kept) == all {
					t.Fatalf("the other nodes lead %d of %d partitions, and led %d before", led, all, len(kept))
				}
				c.expectTerms(kept)
			})
		}
	}
}

// A node restarts so quickly that its sessions do not time out. The followers of its partitions
// must still notice that it no longer leads, so that each partition gets a leader again.
func TestQuiescentPartitionsNoticeAQuickRestart(t *testing.T) {
	c := newIdleCluster(t, 2)
	all := len(c.terms(three...))
	c.World.StartFault(1, isolation(three[2], three[:2]...))
	c.Hosts[three[2]].Kill()
	c.Start(three[2], func(*broker.Config) {})
	c.Run(100 * env.Millisecond)
	c.World.HealFault(1)
	c.Run(3 * env.Second)
	if led := len(c.terms(three...)); led != all {
		t.Fatalf("%d of %d partitions have a leader", led, all)
	}
}

// A node is paused briefly, and the followers of its partitions wake up. The node must then wake
// its leaders, too. Otherwise their heartbeats would stay slow, and the followers would call
// elections.
func TestShortPauseCostsNoElection(t *testing.T) {
	for seed := range uint64(3) {
		c := newIdleCluster(t, seed)
		before := c.terms(three...)
		c.allowOnlyHeartbeats(before)
		c.Hosts[three[2]].Pause()
		c.Run(330 * env.Millisecond)
		c.Hosts[three[2]].Resume()
		c.Run(4 * env.Second)
		c.expectTerms(before)
		c.expectQuiescent()
	}
}

func TestCutBetweenFollowersLeavesTheirGroupsAlone(t *testing.T) {
	c := newIdleCluster(t, 5)
	c.allowOnlyHeartbeats(c.terms(three[0]))
	c.World.StartFault(1, isolation(three[1], three[2]))
	c.Run(10 * env.Second)
}

// A single group stays quiescent, although its heartbeats are too rare to keep a session alive. The
// nodes must send beats of their own for that (see package liveness).
func TestSingleQuiescentGroup(t *testing.T) {
	c := newSingleGroupCluster(t)
	c.Run(20 * env.Second)
	if rate := c.heartbeatsIn(30) * float64(idlePartitions) / float64(len(c.terms(three...))); rate > 1 {
		t.Fatalf("%.2f heartbeats a second, want about 0.7", rate)
	}
}

// The first announcement of quiescence is lost between two nodes that exchange nothing else, which ends
// their session. The leader must try again at once, and not wait for another idle second.
func TestLostAnnouncementCostsOneAttempt(t *testing.T) {
	leader, follower := three[1], three[2]
	c := newSingleGroupCluster(t)
	third := c.nodeAt(three[0], three...)
	c.ok(func() *api.Request { return api.NewRequest(&api.ElectLeaderRequest{Node: third}) }, three...)
	c.elect(c.nodeAt(leader, three...), three...)
	for range 30 { // until no node relies on an earlier session
		c.ok(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, "busy")) }, three...)
		c.Run(500 * env.Millisecond)
	}
	lost, awakeBeats := false, 0
	c.sent = func(from, to env.Endpoint, m *api.Message) {
		switch announces := len(m.GetPeer().GetQuiescent()) > 0; {
		case from != leader || to != follower:
		case announces && !lost:
			lost = true
			c.World.StartFault(1, isolation(leader, follower))
			c.World.Agenda.After(env.Millisecond, func() { c.World.HealFault(1) })
		case lost && !announces && len(m.GetPeer().GetHeartbeats()) > 0:
			awakeBeats++
		}
	}
	c.Run(5 * env.Second)
	if awakeBeats < 1 || awakeBeats > 4 {
		t.Fatalf("the leader was awake for %d heartbeats after the loss, want 1 to 4", awakeBeats)
	}
}

// Groups stay awake if one of their nodes keeps no sessions. The test turns sessions off on one
// node, which then behaves like a node of an older release.
func TestGroupsStayAwakeForANodeWithoutSessions(t *testing.T) {
	c := newIdleCluster(t, 3)
	c.Hosts[three[2]].Kill()
	c.Start(three[2], func(cfg *broker.Config) { cfg.QuiesceFrom = 0 })
	c.Run(20 * env.Second)
	before := c.terms(three...)
	if rate := c.heartbeatsIn(10); rate < 12 {
		t.Errorf("%.2f heartbeats a second for each partition, want 13", rate)
	}
	c.expectTerms(before)
}

func TestQuiescentLeadersAreHandedOver(t *testing.T) {
	c := newIdleCluster(t, 4)
	c.Hosts[three[2]].Do(func(env.Process) { c.Nodes[three[2]].Shutdown() })
	c.Run(200 * env.Millisecond)
	if left := len(c.terms(three[2])); left > 0 {
		t.Fatalf("the node still leads %d partitions", left)
	}
}

// Readers of both protocols wait at the end of every partition. They come while the groups are awake.
func TestWatchedPartitionsQuiesce(t *testing.T) {
	c := newCluster(t, 7, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return createTopic("idle", int32(idlePartitions)) }, three...)
	var poll func()
	poll = func() {
		for p := range int32(idlePartitions) {
			at := []*api.AwaitRecordsRequest_Position{{Topic: topic("idle"), Partition: p}}
			for _, node := range three {
				c.post(node, fetching(&api.FetchRequest{Topic: topic("idle"), Partition: p, MaxWaitMs: 500}))
				c.post(node, api.NewRequest(&api.AwaitRecordsRequest{Positions: at, MaxWaitMs: 500}))
			}
		}
		c.World.Agenda.After(500*env.Millisecond, poll)
	}
	poll()
	c.Run(5 * env.Second)
	before := c.terms(three...)
	c.expectQuiescent()
	c.expectTerms(before)

	c.Hosts[three[2]].Pause()
	c.Run(3 * env.Second)
	if led := len(c.terms(three[:2]...)); led != len(before) {
		t.Errorf("%d of %d partitions have a leader", led, len(before))
	}
}

// The slow clock alone would send the next heartbeat up to three seconds later.
func TestReadWakesItsLeaderUnlessAllStayQuiescent(t *testing.T) {
	for name, change := range map[string]func(*api.PeerBatch){
		"lost answers":  func(b *api.PeerBatch) { b.Raft, b.Quiescent = nil, nil },
		"older release": func(b *api.PeerBatch) { b.Quiescent = nil },
	} {
		t.Run(name, func(t *testing.T) {
			c := newZonedCluster(t, api.SettingsLevel)
			c.ChangeBatch = func(from env.Endpoint, b *api.PeerBatch) {
				if from != far {
					change(b)
				}
			}
			q := fetching(fetch("t", 60))
			c.post(far, q)
			c.Run(50 * env.Millisecond)
			c.ChangeBatch = nil
			c.Run(300 * env.Millisecond)
			if r := c.client.answers[q.Id]; r.GetFetch() == nil {
				t.Errorf("the answer is %v", r)
			}
			if n := c.heartbeatsIn(1) * float64(idlePartitions); n < 10 {
				t.Errorf("%.0f heartbeats in a second, want about 13", n)
			}
		})
	}
}

// BenchmarkIdle measures the cost of unused partitions. Three nodes have a replica of each of 1,000
// raft groups. One operation is one tick of all three, with encoding and decoding of their
// messages. The relevant value is cpu-ns/op.
func BenchmarkIdle(b *testing.B) {
	const partitions = 1000
	c := newCluster(b, 71, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request { return createTopic("idle", partitions) }, three...)
	c.waitFor("leaders of all partitions", func() bool {
		for _, t := range c.metadata(three...).GetTopics() {
			if slices.ContainsFunc(t.GetPartitions(), func(p *api.PartitionInfo) bool { return p.GetLeader() == 0 }) {
				return false
			}
		}
		return true
	})
	c.Run(20 * env.Second)
	tick := broker.DefaultConfig().Tick
	b.ReportAllocs()
	before := cpuTime(b)
	for b.Loop() {
		c.Run(tick)
	}
	b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N), "cpu-ns/op")
	c.expectFine()
}

// cpuTime is this process's processor time in nanoseconds. If the machine is also busy with other
// work, processor time is more reliable than elapsed time.
func cpuTime(t testing.TB) int64 {
	t.Helper()
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		t.Fatal(err)
	}
	return used.Utime.Nano() + used.Stime.Nano()
}
