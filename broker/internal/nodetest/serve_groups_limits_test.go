package nodetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

// A member that commits all the time, but sends no heartbeat, is removed when its session is over.
func TestCommitsAreNoSignOfLife(t *testing.T) {
	c := newGroupCluster(t, 50, 2)
	a := c.ok(func() *api.Request { return join("a", func(q *api.JoinGroupRequest) { q.SessionMs = 2000 }) }, three...).GetMembership()
	c.waitFor("both partitions", func() bool {
		a = c.ok(beating(a), three...).GetMembership()
		return len(a.GetKeeps()) == 2
	})
	ended := false
	for n := int64(1); c.World.Agenda.Now() < 20*env.Second && !ended; n++ {
		for _, to := range three {
			q := committing(a, n, a.GetKeeps()[0])()
			c.client.last++
			q.Id = c.client.last
			c.client.network.Send(to, &api.Message{Body: &api.Message_Request{Request: q}})
		}
		c.Run(200 * env.Microsecond)
		for id, r := range c.client.answers {
			ended = ended || r.GetError().GetCode() == api.Code_UNKNOWN_MEMBER
			delete(c.client.answers, id)
		}
	}
	if !ended {
		t.Error("the member is not ended")
	}
	c.expectFine()
}

// A static member never gives up its partitions, and rejoins instead: either every 900 ms, or
// whenever its heartbeat is refused. Rejoining must not extend its rebalance timeout, so a second
// member must get partitions.
func TestInstanceGivesUpInTime(t *testing.T) {
	for what, again := range map[string]env.Time{"when it is refused": 60 * env.Second, "all the time": 900 * env.Millisecond} {
		c := newGroupCluster(t, 51, 2)
		token := "a"
		static := func(former uint64) func() *api.Request {
			return func() *api.Request {
				return join(token, func(q *api.JoinGroupRequest) {
					q.Instance, q.SessionMs, q.RebalanceMs, q.Former = "i", 2000, 2000, former
				})
			}
		}
		a := c.ok(static(0), three...).GetMembership()
		c.waitFor("both partitions", func() bool {
			a = c.ok(beating(a), three...).GetMembership()
			return len(a.GetKeeps()) == 2
		})
		b := c.ok(joining("b"), three...).GetMembership()
		joined := c.World.Agenda.Now()
		c.waitFor("partitions of the other, while an instance joins again "+what, func() bool {
			r := c.askUntilFinal(beating(a), three...)
			if r.GetError() != nil || c.World.Agenda.Now()-joined > again {
				token, joined = token+"a", c.World.Agenda.Now()
				r = c.askUntilFinal(static(a.GetMember()), three...)
			}
			if r.GetError() == nil {
				a = r.GetMembership()
			}
			b = c.ok(beating(b), three...).GetMembership()
			return len(b.GetKeeps()) > 0
		})
		c.expectFine()
	}
}

// Committed offsets fill the coordinator's state up to its size limit (GROUPS_FULL). A member that
// joins then gets no partitions. It gets them once deleting another group has made room.
func TestGroupGetsItsTopicsWhenThereIsRoom(t *testing.T) {
	const node, partitions = "n1:1", 250
	c := newCluster(t, 52, node)
	c.StopOracle("it would save and restore a full shard after each commit, which takes a minute")
	c.ok(func() *api.Request { return createTopic(api.GroupsTopic, 1) }, node)
	c.ok(func() *api.Request { return createTopic("t", partitions) }, node)
	id := c.metadata(node).GetTopics()[1].GetId()
	fills := func(n, count int) bool {
		q := &api.CommitOffsetsRequest{Shard: topic(api.GroupsTopic), Group: fmt.Sprint("g", n)}
		for p := range int32(count) {
			at := &api.GroupPartition{TopicId: id, Partition: p}
			q.Offsets = append(q.Offsets, &api.GroupOffset{Partition: at, Metadata: strings.Repeat("m", consumergroup.MaxMetadata)})
		}
		r := c.askUntilFinal(func() *api.Request { return api.NewRequest(q) }, node)
		return r.GetError().GetCode() != api.Code_GROUPS_FULL
	}
	next := 0
	for count := partitions; count > 0; count /= 2 {
		for fills(next, count) {
			next++
		}
	}
	m := c.ok(joining("a"), node).GetMembership()
	c.Run(5 * env.Second)
	if m = c.ok(beating(m), node).GetMembership(); len(m.GetKeeps()) != 0 {
		t.Fatalf("the coordinator is not full: the member has %d partitions", len(m.GetKeeps()))
	}
	c.ok(func() *api.Request {
		return api.NewRequest(&api.DeleteGroupRequest{Shard: topic(api.GroupsTopic), Group: "g0"})
	}, node)
	c.waitFor("partitions, with room again", func() bool {
		m = c.ok(beating(m), node).GetMembership()
		return len(m.GetKeeps()) == partitions
	})
	c.expectFine()
}

// A pause hides a commit until it is resumed, expires, or loses its coordinator. Only the first is a cut.
func TestPauseHoldsBackCommits(t *testing.T) {
	for _, end := range []string{"resume", "expire", "restart"} {
		h := newIDHolder(t, 60_000)
		h.expect(api.Code_OK, h.writing("t"))
		h.expect(api.Code_OK, h.staging(7))
		shards := h.expect(api.Code_OK, api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})).GetMetadata().Topics[0].Partitions
		pausing := func(limit int32, resume *api.CommitPause) *api.Request {
			return api.NewRequest(&api.PauseCommitsRequest{Shard: topic(api.GroupsTopic), Partition: int32(api.GroupShard("x", len(shards))), LimitMs: limit, Resume: resume})
		}
		h.expect(api.Code_INVALID_REQUEST, pausing(8001, nil))
		pause := h.expect(api.Code_OK, pausing(8000, nil)).GetPauseCommits().GetPause()
		for _, name := range three {
			h.post(name, h.ending(true))
		}
		h.Run(env.Second)
		if read := h.expect(api.Code_OK, fetching(fetch("t", 0))).GetFetch(); len(read.GetBatches()) > 0 || h.info().GetState() != "PrepareCommit" {
			t.Fatalf("during the pause the transaction is %v, and a reader gets %v", h.info(), read)
		}
		switch end {
		case "resume":
			h.expect(api.Code_OK, pausing(0, pause))
		case "expire":
			h.Run(8 * env.Second)
		case "restart":
			h.restartNodes()
		}
		h.expect(api.Code_OK, pausing(8000, nil)) // it waits for the markers
		h.expectOutcome("CompleteCommit", 7)
		h.expect(api.Code_INVALID_TRANSACTION_STATE, pausing(0, pause))
	}
}

// Backups keep asking for the longest pause, and never resume. A commit succeeds at its first attempt.
func TestDeadBackupsFailNoCommit(t *testing.T) {
	h := newIDHolder(t, 60_000)
	h.expect(api.Code_OK, h.writing("t"))
	h.expect(api.Code_OK, h.staging(7))
	shards := h.expect(api.Code_OK, api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})).GetMetadata().Topics[0].Partitions
	pause := &api.PauseCommitsRequest{Shard: topic(api.GroupsTopic), Partition: int32(api.GroupShard("x", len(shards))), LimitMs: 8000}
	h.expect(api.Code_OK, api.NewRequest(pause))
	var commits []*api.Request
	for n, name := range three { // one of them is the coordinator
		commits = append(commits, h.ending(true))
		h.post(name, commits[n])
	}
	for range 10 {
		h.Run(env.Second)
		h.expect(api.Code_OK, api.NewRequest(pause))
	}
	for _, q := range commits {
		if r := h.client.answers[q.Id]; r.GetEndTransaction() == nil && r.GetError().GetCode() != api.Code_NOT_LEADER {
			t.Fatalf("the commit gets %v", r)
		}
	}
	h.expectOutcome("CompleteCommit", 7)
}

// Two commits of one shard are under way when a pause begins. Either may be the slower one.
func TestPauseAwaitsEveryCommit(t *testing.T) {
	for _, delays := range [][2]env.Time{{300 * env.Millisecond, env.Second}, {env.Second, 300 * env.Millisecond}} {
		h := newIDHolder(t, 60_000)
		shards := len(h.expect(api.Code_OK, api.NewRequest(&api.MetadataRequest{Topics: []*api.TopicRef{topic(api.GroupsTopic)}})).GetMetadata().Topics[0].Partitions)
		shard, id := api.GroupShard("x", shards), "y"
		for api.GroupShard(id, shards) != shard {
			id += "y"
		}
		r := h.expect(api.Code_OK, takingID(id, 60_000)).GetInitTransactor()
		other := &idHolder{h.cluster, &api.Transactor{TransactionalId: id, ProducerId: r.GetProducerId(), Epoch: r.GetEpoch()}}
		var last env.Time
		for i, holder := range []*idHolder{h, other} {
			h.expect(api.Code_OK, holder.writing("t"))
			h.Intercept = func(a *testcluster.Answer) {
				if a.Response.GetWriteMarker() != nil {
					a.Delay, last = delays[i], max(last, h.World.Agenda.Now()+delays[i])
				}
			}
			for _, name := range three {
				h.post(name, holder.ending(true))
			}
			h.Run(50 * env.Millisecond)
		}
		asked := h.World.Agenda.Now()
		h.expect(api.Code_OK, api.NewRequest(&api.PauseCommitsRequest{Shard: topic(api.GroupsTopic), Partition: int32(shard), LimitMs: 8000}))
		if now := h.World.Agenda.Now(); last < asked || now < last {
			t.Errorf("a pause is requested at %d and confirmed at %d, and the last marker at %d", asked, now, last)
		}
	}
}
