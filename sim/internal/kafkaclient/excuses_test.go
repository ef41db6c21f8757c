package kafkaclient

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

const soleNode = "n1:1"

// newDrill returns a drill that has not begun, and a cluster of one node in rack "a".
func newDrill(t *testing.T) (*drill, *testcluster.Cluster) {
	c, d := testcluster.New(t, 1, world.Unwatched{}), &drill{done: func() {}}
	c.Start(soleNode, func(cfg *broker.Config) { cfg.Init, cfg.Rack = true, "a" })
	c.Run(3 * env.Second)
	host := c.StartClient(func(p world.Place) env.Process {
		d.router = newRouter(newProcess(Config{Run: testbed.New(&plan.Plan{}, c.World, c.Oracle)}, p))
		return d.process
	})
	d.Host, d.name = host, "drill"
	return d, c
}

// The node's clock gains 100 ms, so a timeout of 4 s may end after 3.9 s.
func TestEarlyTimeout(t *testing.T) {
	for name, gain := range map[string]func(*testcluster.Cluster){
		"drift":  func(c *testcluster.Cluster) { c.Hosts[soleNode].Drift(1100); c.Run(env.Second) },
		"freeze": func(c *testcluster.Cluster) { c.Hosts[soleNode].Freeze(); c.Run(100 * env.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.EarlyTimeout, WrongAnswer, func(beyond bool) excusetest.Judged {
				d, c := newDrill(t)
				d.setDeadline()
				gain(c)
				c.Hosts[soleNode].SetClockRight()
				if c.Run(d.deadline - 101*env.Millisecond - c.World.Agenda.Now()); !beyond {
					c.Run(env.Millisecond)
				}
				d.compare(&kmsg.HeartbeatRequest{}, "no member", "a member")
				return d.Run
			})
		})
	}
}

func TestOperatorAbortsOneTransaction(t *testing.T) {
	excusetest.Bound(t, excuse.OperatorAbort, WrongAnswer, func(beyond bool) excusetest.Judged {
		d, c := newDrill(t)
		q := &api.AbortTransactionRequest{TransactionalId: d.name}
		if d.transacts = true; beyond {
			q.TransactionalId = "another"
		}
		c.Oracle.Sent("admin#1", soleNode, &api.Message{Body: &api.Message_Request{Request: api.NewRequest(q)}})
		d.compare(&kmsg.EndTxnRequest{}, "fenced", "committed")
		return d.Run
	})
}

func TestRecoveryInterruptsOnlyTheDrillsThatItMeets(t *testing.T) {
	excusetest.Bound(t, excuse.Recovered, WrongAnswer, func(beyond bool) excusetest.Judged {
		d, c := newDrill(t)
		if excusetest.RecoverPartition(t, c, soleNode); beyond {
			d.beganAt = c.World.Agenda.Now()
		}
		d.compare(&kmsg.OffsetFetchRequest{}, "offset 0", "offset 1")
		return d.Run
	})
}

// The node has moved from rack "a" to "b", and the client knows that.
func TestReferralToAFormerRack(t *testing.T) {
	refer := func(rack string, leaderKnows bool) *testbed.Run {
		d, c := newDrill(t)
		at := reading{cursor: &cursor{}, floor: floor{meta: c.Oracle.LastCommitted(api.MetaGroup)}}
		c.Hosts[soleNode].Kill()
		c.Start(soleNode, func(cfg *broker.Config) { cfg.Rack = "b" })
		if c.Run(3 * env.Second); leaderKnows {
			at.floor.meta = c.Oracle.LastCommitted(api.MetaGroup)
		}
		r := newConsumer(d.router)
		r.brokers, r.sources = []kmsg.MetadataResponseBroker{{NodeID: 1, Rack: new("b")}}, make(map[place]env.Endpoint)
		r.rack, at.conn = rack, r.connTo(soleNode, kmsg.Fetch)
		r.referred(at, &kmsg.FetchResponseTopicPartition{PreferredReadReplica: 1})
		return d.Run
	}
	excusetest.Bound(t, excuse.FormerRack, WrongAnswer, func(beyond bool) excusetest.Judged { return refer("a", beyond) })
	if v := refer("c", false).Violation(); v == nil || v.Name != WrongAnswer {
		t.Errorf("for a rack that the node never had, the violation is %+v", v)
	}
}

func TestRefusedTopicNeedsFullDisks(t *testing.T) {
	refuse := func(full []env.Endpoint, ago env.Time) *testbed.Run {
		d, c := newDrill(t)
		for _, name := range []env.Endpoint{"n2:1", "n3:1"} {
			c.Start(name, func(cfg *broker.Config) { cfg.Join = []env.Endpoint{soleNode} })
		}
		c.Run(5 * env.Second)
		for _, name := range full {
			d.Run.FullUntil[name] = c.World.Agenda.Now() - ago
		}
		refusal := &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{ErrorCode: int16(kafkaStorageError)}}}
		(&Admin{process: d.process}).succeeded(&kmsg.CreateTopicsRequest{}, refusal)
		return d.Run
	}
	two := []env.Endpoint{soleNode, "n2:1"}
	excusetest.Bound(t, excuse.FullDisks, WrongAnswer, func(beyond bool) excusetest.Judged {
		if beyond {
			return refuse(two, testbed.AdminTimeout+1)
		}
		return refuse(two, testbed.AdminTimeout)
	})
	if v := refuse(two[:1], 0).Violation(); v == nil || v.Name != WrongAnswer {
		t.Errorf("with one full disk of three, the violation is %+v", v)
	}
}
