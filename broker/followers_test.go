package broker_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// In these tests each node's rack is its address. The reader is in the rack of near.
const far, near, third env.Endpoint = "n1:1", "n2:1", "n3:1"

// newZonedCluster returns three nodes, of which far leads the quiescent partition t/0 with 60 records.
func newZonedCluster(t *testing.T, level api.Level) *cluster {
	c := newCluster(t, 1)
	for _, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			cfg.Rack, cfg.Level, cfg.QuiesceFrom = string(name), level, 1
			if cfg.Init = name == far; !cfg.Init {
				cfg.Join = three[:1]
			}
		})
	}
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.fill(60, far)
	c.Run(5 * env.Second)
	return c
}

func awaitingIn(rack env.Endpoint, offset int64, waitMillis int32) *api.Request {
	at := []*api.AwaitRecordsRequest_Position{{Topic: topic("t"), Offset: offset}}
	return api.NewRequest(&api.AwaitRecordsRequest{Positions: at, MaxWaitMs: waitMillis, AnyReplica: true, Rack: string(rack)})
}

func fetchingAnywhere(offset int64) *api.Request {
	return fetching(&api.FetchRequest{Topic: topic("t"), Offset: offset, AnyReplica: true})
}

// preferred returns the node to which the leader sends a reader, or 0.
func (c *cluster) preferred(rack env.Endpoint, offset int64) uint64 {
	return c.ask(far, awaitingIn(rack, offset, 0)).GetAwaitRecords().GetLogs()[0].GetPreferredNode()
}

// expectSentBack checks that near refuses a reader and names the leader, and that the leader keeps the reader.
func (c *cluster) expectSentBack() {
	c.t.Helper()
	if e := c.ask(near, fetchingAnywhere(0)).GetError(); !e.GetCode().Retriable() || e.GetLeaderId() != 1 {
		c.t.Errorf("the follower's error is %v, with the leader %d", e, e.GetLeaderId())
	}
	c.Run(env.Millisecond)
	if node := c.preferred(near, 0); node != 0 {
		c.t.Errorf("the leader returns the reader to node %d", node)
	}
}

func TestLeaderNamesTheReplicaInTheRack(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.ok(func() *api.Request { return trim("t", 10) }, far)
	for _, test := range []struct {
		rack   env.Endpoint
		offset int64
		want   uint64
	}{{near, 10, c.nodeAt(near, far)}, {third, 60, c.nodeAt(third, far)}, {near, 9, 0}, {near, 61, 0}, {far, 10, 0}, {"other", 10, 0}, {"", 10, 0}} {
		if got := c.preferred(test.rack, test.offset); got != test.want {
			t.Errorf("%+v: the reader is sent to node %d", test, got)
		}
	}
	if c.ask(far, awaitingIn(near, 60, 20_000)) == nil {
		t.Error("the leader lets a reader wait that it could send on")
	}
}

// Kafka's metadata does not list the last follower of a partition with a spare.
func TestNoReaderIsSentToTheSpare(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, far)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.CreateTopicRequest{Name: "t", Partitions: 1, ReplicationFactor: 2, Spare: true})
	}, far)
	c.elect(1, three...)
	c.Run(2 * env.Second)
	followers := slices.DeleteFunc(c.partition(far).GetReplicas(), func(r *api.ReplicaInfo) bool { return r.Node == 1 })
	if a, b := c.preferred(near, 0), c.preferred(third, 0); len(followers) != 2 || min(a, b) != 0 || max(a, b) != followers[0].Node {
		t.Errorf("readers are sent to the nodes %d and %d; the followers are %v", a, b, followers)
	}
}

func TestFollowersWaitForTheLevel(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel-1)
	if e, node := c.ask(near, fetchingAnywhere(0)).GetError(), c.preferred(near, 0); e.GetCode() != api.Code_NOT_LEADER || node != 0 {
		t.Errorf("the follower answers %v, and the leader names node %d", e, node)
	}
}

func TestFollowerReadsCanBeTurnedOff(t *testing.T) {
	c := newZonedCluster(t, api.ShareLevel)
	c.ok(func() *api.Request { return fetchingAnywhere(0) }, near)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AlterSettingsRequest{Set: []*api.TopicConfig{{Name: "replica.selector.class"}}})
	}, far)
	c.Run(env.Second)
	c.expectSentBack()
}

// A follower's disk is late with a change that the leader has acknowledged.
func TestLaggingFollowerAnswersLikeTheLeader(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*cluster)
		offset int64
		want   api.Code
	}{
		"new records":     {func(c *cluster) { c.fill(2, far) }, 61, api.Code_OK},
		"beyond the end":  {func(c *cluster) { c.fill(2, far) }, 63, api.Code_OFFSET_OUT_OF_RANGE},
		"deleted records": {func(c *cluster) { c.ask(far, trim("t", 10)) }, 9, api.Code_OFFSET_OUT_OF_RANGE},
		"new topic": {func(c *cluster) {
			c.ok(func() *api.Request { return api.NewRequest(&api.DeleteTopicRequest{Topic: topic("t")}) }, far)
			c.ok(func() *api.Request { return createTopic("t", 1) }, far)
		}, 0, api.Code_NOT_LEADER},
	} {
		c := newZonedCluster(t, api.SettingsLevel)
		c.Hosts[near].Disk.Stall(c.World.Agenda.Now() + 150*env.Millisecond)
		test.change(c)
		r := c.ask(near, fetchingAnywhere(test.offset))
		if r.GetError().GetCode() != test.want || test.want == api.Code_OK && len(r.GetFetch().GetBatches()) == 0 {
			t.Errorf("%s: error %v and %d bytes, want %v", name, r.GetError(), len(r.GetFetch().GetBatches()), test.want)
		}
	}
}

func TestReaderAtAFollowerCostsNothingAndWakesAtOnce(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.preferred(near, 60)
	c.allowOnlyHeartbeats(c.terms(far))
	for range 10 {
		c.ask(near, awaitingIn(near, 60, 500))
	}
	c.sent = nil
	for offset := int64(60); offset < 70; offset++ {
		q := awaitingIn(near, offset, 5_000)
		c.post(near, q)
		c.Run(170 * env.Millisecond)
		early := c.client.answers[q.Id]
		c.fill(1, far)
		if c.Run(20 * env.Millisecond); early != nil || c.client.answers[q.Id] == nil {
			t.Fatalf("offset %d: the answer is %v before the record, and %v after it", offset, early, c.client.answers[q.Id])
		}
	}
	got := len(c.ask(near, fetchingAnywhere(60)).GetFetch().GetBatches())
	if counted := c.Nodes[near].Topics()[0].FollowerBytes; got == 0 || counted != uint64(got) {
		t.Errorf("the follower has served %d bytes, and counts %d", got, counted)
	}
}

func TestImpairedFollowerSendsItsReadersBack(t *testing.T) {
	cut, mute, deaf := isolation(near, far, third), isolation(near, far, third), isolation(near, far, third)
	mute.OneWay, deaf.OneWay = true, true
	slices.Reverse(deaf.Sides)
	for name, impair := range map[string]func(*cluster){
		"cut off":    func(c *cluster) { c.World.StartFault(1, cut) },
		"one way":    func(c *cluster) { c.World.StartFault(1, mute) },
		"other way":  func(c *cluster) { c.World.StartFault(1, deaf) },
		"disk hangs": func(c *cluster) { c.Hosts[near].Disk.Stall(c.World.Agenda.Now() + 60*env.Second) },
		"removed": func(c *cluster) {
			c.Start("n4:1", func(cfg *broker.Config) { cfg.Join, cfg.Rack = three, "other" })
			c.waitFor("fourth node", func() bool { return len(c.metadata(far).GetNodes()) == 4 })
			c.move(c.nodeAt(near, far), 4, three...)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, q := newZonedCluster(t, api.SettingsLevel), awaitingIn(near, 60, 20_000)
			c.post(near, q)
			impair(c)
			c.fill(1, far)
			if c.Run(1500 * env.Millisecond); c.client.answers[q.Id] == nil {
				t.Error("the reader still waits")
			}
			c.expectSentBack()
		})
	}
}

// The leader cannot see that a follower's old segments are unreadable.
func TestDamagedFollowerGetsNoReadersForAWhile(t *testing.T) {
	c := newZonedCluster(t, api.SettingsLevel)
	c.Run(70 * env.Second) // the caches are dropped
	c.Hosts[near].Disk.FailReads(100)
	c.expectSentBack()
	c.Hosts[near].Disk.FailReads(0)
	c.waitFor("reader for the follower", func() bool { return c.preferred(near, 0) != 0 })
	c.ok(func() *api.Request { return fetchingAnywhere(0) }, near)
}

// A paused follower does not know that a recovery has left it out.
func TestFollowerFromBeforeARecoveryServesNothing(t *testing.T) {
	c, _ := growing(t, 1, 2, 3)
	c.elect(2, three...)
	c.Hosts["n1:1"].Pause()
	c.takeOver(three[1:]...)
	c.fill(1, three[1:]...)
	q := fetchingAnywhere(0)
	c.post("n1:1", q)
	c.Hosts["n1:1"].Resume()
	if c.Run(2 * env.Second); c.client.answers[q.Id].GetError().GetCode() != api.Code_NOT_LEADER {
		t.Errorf("the old follower answers %v", c.client.answers[q.Id])
	}
}

func TestLaggingFollowerServesNoCompactedValue(t *testing.T) {
	c := newCleaningCluster(t)
	c.elect(1, three...)
	c.setConfig("cleanup.policy", "compact")
	c.update("k=deleted")
	c.Run(env.Second)
	servesValue := func(node env.Endpoint) bool {
		return bytes.Contains(c.ask(node, fetchingAnywhere(0)).GetFetch().GetBatches(), []byte("deleted"))
	}
	if !servesValue(near) {
		t.Fatal("the follower lacks the value: the test shows nothing")
	}
	c.World.StartFault(1, isolation(near, far, third))
	c.Hosts[near].Pause()
	c.update("k other=1")
	c.waitFor("pass", func() bool { return !servesValue(far) })
	if c.Hosts[near].Resume(); servesValue(near) {
		t.Error("the follower serves a value that compaction has removed")
	}
}
