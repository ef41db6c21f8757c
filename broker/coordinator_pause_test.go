package broker_test

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/testcluster"
)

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
