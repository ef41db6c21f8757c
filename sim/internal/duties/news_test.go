package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// newWatcher returns the judge of a host's process, which sees only what the test shows it.
func newWatcher(c *testcluster.Cluster, host env.Endpoint) *process {
	run := testbed.New(&plan.Plan{}, c.World, c.Oracle)
	return New(run, func(env.Time) bool { return true }).Watch(&cluster.Node{Host: c.Host(host)}, broker.DefaultConfig()).(*process)
}

func requestOf(body api.RequestBody) *api.Message {
	return &api.Message{Body: &api.Message_Request{Request: api.NewRequest(body)}}
}

func responseOf(r *api.Response) *api.Message {
	return &api.Message{Body: &api.Message_Response{Response: r}}
}

func TestNewsNeedsACause(t *testing.T) {
	c := testcluster.New(t, 1, world.Unwatched{})
	c.Start("n1:1", func(config *broker.Config) { config.Init = true })
	c.Run(env.Second)
	read := func(p *process, e *api.Error) {
		p.Received("reader", requestOf(&api.FetchRequest{AnyReplica: true}))
		p.Sent("reader", responseOf(&api.Response{Error: e}))
	}
	announce := func(p *process, most int) {
		for n := range most + 1 {
			p.checkNews(&api.PeerBatch{To: 2, Leaders: make([]*api.LeaderHint, n)})
		}
	}
	refusal, report := &api.Error{Code: api.Code_NOT_LEADER}, &api.PeerBatch{To: 2, Unreadable: []uint64{1}}
	for _, one := range []struct {
		what  string
		stale bool
		play  func(*process)
	}{
		{"a refusal is reported to two nodes", false, func(p *process) {
			read(p, refusal)
			p.checkNews(report)
			p.checkNews(&api.PeerBatch{To: 3, Unreadable: []uint64{1}})
		}},
		{"it is reported to one node twice", true, func(p *process) {
			read(p, refusal)
			p.checkNews(report)
			p.checkNews(report)
		}},
		{"a served reader is reported", true, func(p *process) {
			read(p, nil)
			p.checkNews(report)
		}},
		{"a quiescent group has its heartbeat", false, func(p *process) {
			p.checkNews(&api.PeerBatch{To: 2, Quiescent: []uint64{1}, Heartbeats: []uint64{1, 1, 2, 1, 1}})
		}},
		{"another group has one", true, func(p *process) {
			p.checkNews(&api.PeerBatch{To: 2, Quiescent: []uint64{2}, Heartbeats: []uint64{1, 1, 2, 1, 1}})
		}},
		{"a list grows, and is emptied", false, func(p *process) {
			announce(p, maxGrowths)
			announce(p, maxGrowths)
		}},
		{"a list only grows", true, func(p *process) { announce(p, maxGrowths+1) }},
	} {
		p := newWatcher(c, "n1:1")
		one.play(p)
		if v := p.run.Violation(); one.stale != (v != nil) || one.stale && v.Name != StaleNews {
			t.Errorf("%s: the violation is %+v", one.what, v)
		}
	}
}
