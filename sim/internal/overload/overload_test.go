package overload

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/peerbatch"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
	"github.com/reprise-mq/reprise/workloads"
)

// The tests spell their bounds out, so that easing a constant of the judge fails them.

// Client numbers.
const quiet, flooder, otherFlooder = 0, 1, 2

var outage = []plan.Fault{{Kind: plan.Kill, At: 500, Length: 2_000}}

// script feeds a judge with events. Its plan has a capacity of 100 records between 1 s and 5 s, and a
// checkpoint takes 100 ms.
type script struct {
	*Judge
	t     *testing.T
	world *testcluster.Cluster
}

func newScript(t *testing.T, faults []plan.Fault) script {
	p, c := plan.New(1), testcluster.New(t, 1, world.Unwatched{})
	p.Nodes, p.Replicas, p.Workload.Clients, p.Faults, p.Config.MemoryBytes = 3, 3, 1, faults, 100_000
	p.Overload = plan.Overload{LinkRate: 100_000, DiskRate: 1_000_000, Producers: 2, Window: 25, RecordBytes: 6_000, Length: 5_000}
	run := testbed.New(p, c.World, c.Oracle)
	run.BeginFaults()
	return script{New(run), t, c}
}

// runTo judges the clients' progress at each millisecond up to a time.
func (s script) runTo(end plan.Milliseconds) {
	for s.run.World.Agenda.Now() < s.run.At(end) {
		s.world.Run(env.Millisecond)
		s.clients.judgeProgress()
	}
}

// produce begins a produce, and returns the function that ends it.
func (s script) produce(client int) (end func(histories.Kind)) {
	h, op := &s.run.Recorded, workloads.Op{Client: client}
	process, call := histories.Process(len(h.Events)), &histories.Call{Topic: plan.FloodTopic, Values: []histories.Value{op.Value(0)}}
	if client == quiet {
		call.Topic = "quiet"
	}
	record := func(k histories.Kind) {
		h.Events = append(h.Events, histories.Event{Kind: k, Op: histories.Produce, Process: process, Time: s.run.Now(), Call: call})
	}
	record(histories.Invoke)
	return record
}

func (s script) expect(when string, want oracle.Name) {
	s.t.Helper()
	if v := s.run.Violation(); v == nil && want != "" || v != nil && v.Name != want {
		s.t.Errorf("%s, at %d ms: %+v, want %q", when, env.Time(s.run.Now())/env.Millisecond, v, want)
	}
}

func TestLeastGoodput(t *testing.T) {
	for name, c := range map[string]struct {
		faults  []plan.Fault
		records int
		want    oracle.Name
	}{
		"50 %": {nil, 50, ""}, "49 %": {nil, 49, LowGoodput},
		"30 % with an outage": {outage, 30, ""}, "29 % with an outage": {outage, 29, LowGoodput},
	} {
		s := newScript(t, c.faults)
		s.runTo(999)
		s.produce(flooder)(histories.Ok) // too early to count
		s.runTo(1_000)
		for range c.records {
			s.produce(flooder)(histories.Ok)
		}
		s.produce(flooder)(histories.Info)
		s.produce(quiet)(histories.Ok)
		s.runTo(5_001)
		s.produce(flooder)(histories.Ok) // too late
		s.clients.judgeGoodput()
		s.expect(name, c.want)
	}
}

// A produce waits from the start. After 400 ms, a second one ends. An outage excuses the time before 2.8 s.
func TestLongestWaits(t *testing.T) {
	for name, c := range map[string]struct {
		faults        []plan.Fault
		waits, second int
		outcome       histories.Kind
		last          plan.Milliseconds
	}{
		"quiet":                     {nil, quiet, quiet, histories.Ok, 1_100},
		"quiet, with an outage":     {outage, quiet, quiet, histories.Ok, 2_799 + 1_400},
		"flooder, served":           {nil, flooder, flooder, histories.Ok, 3_400},
		"flooder, refused":          {nil, flooder, flooder, histories.Fail, 3_000},
		"flooder, another's served": {nil, flooder, otherFlooder, histories.Ok, 3_000},
		"flooder, with an outage":   {outage, flooder, flooder, histories.Ok, 2_799 + 3_000},
	} {
		s := newScript(t, c.faults)
		s.produce(c.waits)
		s.runTo(400)
		s.produce(c.second)(c.outcome)
		s.runTo(c.last)
		s.expect(name, "")
		s.runTo(c.last + 1)
		s.expect(name, Starved)
	}
}

func TestExcusesOfAnElection(t *testing.T) {
	const group = 7
	elect := func(s script, n *cluster.Node) { s.Traced(n, trace.Event{Name: testbed.BecameLeader, Group: group}) }
	handOver := func(s script, id api.GroupID) {
		b := &api.PeerBatch{}
		new(peerbatch.Packer).Add(b, id, &raftpb.Message{Type: raftpb.MsgTimeoutNow.Enum()})
		s.Sent("n1:1", "n2:1", &api.Message{Body: &api.Message_Peer{Peer: b}})
	}
	for name, c := range map[string]struct {
		before func(s script, leader *cluster.Node)
		want   oracle.Name
	}{
		"before an outage":         {func(s script, _ *cluster.Node) { s.runTo(499) }, NeedlessElection},
		"as its failover begins":   {func(s script, _ *cluster.Node) { s.runTo(500) }, ""},
		"as its failover ends":     {func(s script, _ *cluster.Node) { s.runTo(2_799) }, ""},
		"after its failover":       {func(s script, _ *cluster.Node) { s.runTo(2_800) }, NeedlessElection},
		"the leader is down":       {func(_ script, n *cluster.Node) { n.Host.Kill() }, ""},
		"a handover":               {func(s script, _ *cluster.Node) { handOver(s, group) }, ""},
		"another group's handover": {func(s script, _ *cluster.Node) { handOver(s, group+1) }, NeedlessElection},
		"a finished handover":      {func(s script, n *cluster.Node) { handOver(s, group); elect(s, n) }, NeedlessElection},
	} {
		s := newScript(t, outage)
		s.world.Start("n1:1", func(cfg *broker.Config) { cfg.Init = true })
		leader := &cluster.Node{Host: s.world.Host("n1:1")}
		elect(s, leader)
		c.before(s, leader)
		s.expect(name, "")
		elect(s, &cluster.Node{Host: s.world.Host("n2:1")})
		s.expect(name, c.want)
	}
}

// The drain has 3 s, 6 s for the 50 records that may be under way, and twice the outage.
func TestTimeToDrain(t *testing.T) {
	const end = 5_000 + 3_000 + 6_000 + 2*2_000
	for answeredAt, want := range map[plan.Milliseconds]oracle.Name{end - 1: "", end + 1: StillOverloaded} {
		s := newScript(t, outage)
		s.Start(&cluster.Cluster{})
		s.runTo(1_000)
		for range 100 {
			s.produce(flooder)(histories.Ok)
		}
		s.runTo(end - 100)
		answer := s.produce(flooder)
		s.runTo(answeredAt)
		answer(histories.Ok)
		s.runTo(end + 100)
		s.expect("after the drain", want)
	}
}

func TestFailoverIsCounted(t *testing.T) {
	excusetest.Bound(t, excuse.Failover, Starved, func(beyond bool) excusetest.Judged {
		s := newScript(t, outage)
		s.produce(flooder)
		if s.runTo(5_799); beyond {
			s.runTo(5_800)
		}
		return s.run
	})
}

// attempt hands a node a flooder's only batch for a partition, and returns the function that acknowledges it.
func (s script) attempt(client int, partition int32) (acknowledge func()) {
	name := env.Endpoint(plan.Client{Kind: plan.Flooder, Index: client - flooder}.Name() + "#1")
	s.Sent(name, "n1:1", &api.Message{Body: &api.Message_Request{Request: api.NewRequest(&api.ProduceRequest{Partition: partition})}})
	return func() {
		s.Sent("n1:1", name, &api.Message{Body: &api.Message_Response{Response: api.NewResponse(&api.ProduceResponse{})}})
	}
}

// Each second, a node acknowledges a batch that its client never hears of. Only the first few are new.
func TestImpatientClient(t *testing.T) {
	type wait struct {
		client  int
		fresh   int32
		end     plan.Milliseconds
		givesUp bool
	}
	const kafka = otherFlooder
	for _, c := range []struct{ right, wrong wait }{
		{wait{kafka, 2, 5_000, false}, wait{kafka, 2, 5_001, false}},
		{wait{kafka, 6, 6_000, false}, wait{kafka, 6, 6_001, false}},
		{wait{flooder, 3, 3_001, true}, wait{flooder, 3, 3_001, false}},
	} {
		excusetest.Bound(t, excuse.ImpatientClient, Starved, func(beyond bool) excusetest.Judged {
			s, w := newScript(t, nil), c.right
			if beyond {
				w = c.wrong
			}
			s.produce(w.client)
			for at := plan.Milliseconds(1_000); at <= w.end; at += 1_000 {
				s.runTo(at)
				s.attempt(w.client, min(int32(at/1_000), w.fresh))()
				if w.givesUp {
					s.produce(w.client)(histories.Info)
				}
			}
			s.runTo(w.end)
			return s.run
		})
	}
}

func TestStoredBatchIsAcknowledgedAgainAtOnce(t *testing.T) {
	for took, want := range map[plan.Milliseconds]oracle.Name{100: "", 101: Starved} {
		s := newScript(t, nil)
		for _, end := range []plan.Milliseconds{1_000, 1_000 + took} {
			acknowledge := s.attempt(otherFlooder, 0)
			s.runTo(end)
			acknowledge()
		}
		s.expect("after the retry", want)
	}
}

func TestProducerIDCostsOneCheckpoint(t *testing.T) {
	type wait struct {
		identified env.Endpoint
		end        plan.Milliseconds
	}
	for _, wrong := range []wait{{"c1#1", 1_201}, {"c2#1", 1_101}} {
		excusetest.Bound(t, excuse.NewProducer, Starved, func(beyond bool) excusetest.Judged {
			s, w := newScript(t, nil), wait{"c1#1", 1_200}
			if beyond {
				w = wrong
			}
			s.produce(quiet)
			s.runTo(100)
			s.Sent("n1:1", w.identified, &api.Message{Body: &api.Message_Response{Response: api.NewResponse(&api.InitProducerResponse{})}})
			s.runTo(w.end)
			return s.run
		})
	}
}

// A quiet client has a batch in flight, and begins another produce at 50 ms. The batch is answered at 150 ms.
func TestProduceWaitsBehindAnEarlierBatch(t *testing.T) {
	type wait struct {
		partition            int32
		sendsAtOnce, refused bool
		end                  plan.Milliseconds
	}
	for _, wrong := range []wait{{end: 1_251}, {partition: 1, end: 1_151}, {sendsAtOnce: true, end: 1_151}, {refused: true, end: 1_151}} {
		excusetest.Bound(t, excuse.EarlierBatch, Starved, func(beyond bool) excusetest.Judged {
			s, w := newScript(t, nil), wait{end: 1_250}
			if beyond {
				w = wrong
			}
			request := &api.Message{Body: &api.Message_Request{Request: api.NewRequest(&api.ProduceRequest{Topic: &api.TopicRef{Name: "quiet"}, Partition: w.partition})}}
			answer := api.NewResponse(&api.ProduceResponse{})
			if w.refused {
				answer = &api.Response{Error: api.Errorf(api.Code_OVERLOADED, "")}
			}
			s.Sent("c1#1", "n1:1", request)
			s.runTo(50)
			if s.produce(quiet); w.sendsAtOnce {
				s.Sent("c1#1", "n1:1", request)
			}
			s.runTo(150)
			s.Sent("n1:1", "c1#1", &api.Message{Body: &api.Message_Response{Response: answer}})
			s.runTo(w.end)
			return s.run
		})
	}
}
