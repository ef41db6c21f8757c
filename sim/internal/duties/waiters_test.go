package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// scene is one node with a topic, and a judge that hears only what the test tells it.
type scene struct {
	*process
	t       *testing.T
	cluster *testcluster.Cluster
}

func newScene(t *testing.T) scene { return sceneWith(t, "t") }

func sceneWith(t *testing.T, topic string) scene {
	c := testcluster.New(t, 1, world.Unwatched{})
	c.Start("n1:1", func(config *broker.Config) { config.Init = true })
	c.StartClient(func(p world.Place) env.Process {
		return core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, p.Clock, p.Network, p.Random)
	}).Do(func(p env.Process) {
		p.(*core.Client).CreateTopic(&api.CreateTopicRequest{Name: topic, Partitions: 1}, 0, func(core.Result) {})
	})
	c.Run(5 * env.Second)
	j := New(testbed.New(&plan.Plan{}, c.World, c.Oracle), func(env.Time) bool { return true })
	p := j.Watch(&cluster.Node{Host: c.Hosts["n1:1"]}, broker.DefaultConfig()).(*process)
	p.broker = c.Nodes["n1:1"]
	return scene{p, t, c}
}

// look lets the time of some looks pass, and calls check at each.
func (s scene) look(times int, check func()) {
	for range times {
		s.cluster.Run(env.Time(lookEvery) * s.config.Tick)
		s.now += lookEvery
		s.lastLook = s.run.World.Agenda.Now()
		s.turn()
		check()
	}
}

// expect takes "" for no violation.
func (s scene) expect(when string, want oracle.Name) {
	s.t.Helper()
	if v := s.run.Violation(); v == nil && want != "" || v != nil && v.Name != want {
		s.t.Errorf("%s: the violation is %+v, want %q", when, v, want)
	}
}

const caller = "c1#1"

func (s scene) ask(body api.RequestBody) {
	s.Received(caller, &api.Message{Body: &api.Message_Request{Request: api.NewRequest(body)}})
}

func (s scene) answer() {
	s.Sent(caller, &api.Message{Body: &api.Message_Response{Response: &api.Response{}}})
}

func (s scene) parks(p broker.Parked, busy bool) func() {
	return func() { s.checkParked(map[env.Endpoint]broker.Parked{caller: p}, busy) }
}

// The client leaves, but that does not end the node's duty to answer.
func TestRequestWithoutAnAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		request api.RequestBody
		seconds int
	}{
		"a commit": {&api.CommitOffsetsRequest{}, 8},
		"a join":   {&api.ClassicJoinRequest{Group: "g", RebalanceMs: 3_000}, 11},
	} {
		s := newScene(t)
		s.ask(c.request)
		s.Lost(caller)
		s.look(10*c.seconds, s.checkAnswers)
		s.expect(name+" at its bound", "")
		s.look(1, s.checkAnswers)
		s.expect(name+" beyond its bound", WaiterKept)
	}
}

// Another node asks for a piece. A piece waits for room at the link, and a node that has ended makes no room.
func TestPieceForASilentNode(t *testing.T) {
	const asker = "n2:1"
	wait := func(looks int, askerRuns bool) scene {
		s := newScene(t)
		s.Received(asker, &api.Message{Body: &api.Message_Request{Request: api.NewRequest(&api.CopySegmentRequest{})}})
		s.look(looks, func() {
			if askerRuns {
				s.Received(asker, &api.Message{})
			}
			s.checkAnswers()
		})
		return s
	}
	excusetest.Bound(t, excuse.SilentAsker, WaiterKept, func(beyond bool) excusetest.Judged {
		if beyond {
			return wait(181, false).run
		}
		return wait(180, false).run
	})
	wait(81, true).expect("if the other node runs", WaiterKept)
}

func TestPollOutlastsItsTime(t *testing.T) {
	s, waits := newScene(t), broker.Parked{Polls: 1}
	s.ask(&api.FetchRequest{MaxWaitMs: 1_000})
	s.look(30, s.parks(waits, true))
	s.look(1+10+6, s.parks(waits, false))
	s.expect("after a barrier, its second and ten ticks", "")
	s.look(1, s.parks(waits, false))
	s.expect("one look later", WaiterKept)
}

func TestAnsweredPollStaysInAQueue(t *testing.T) {
	s := newScene(t)
	s.ask(&api.AcquireRequest{MaxWaitMs: 1_000})
	s.open[0].places = 2
	s.look(1, s.parks(broker.Parked{Polls: 2}, false))
	s.answer()
	s.look(1, s.parks(broker.Parked{Sessions: 1}, false))
	s.expect("with only a session left", "")
	s.look(1, s.parks(broker.Parked{Polls: 1}, false))
	s.expect("with one of two places left", WaiterKept)
}

// A fetch is at its barrier when its connection is lost, and is parked afterwards.
func TestWhatIsKeptForAClientThatHasLeft(t *testing.T) {
	s := newScene(t)
	s.ask(&api.FetchRequest{MaxWaitMs: 1_000})
	s.Lost(caller)
	s.look(1, s.parks(broker.Parked{}, true))
	s.look(5, s.parks(broker.Parked{Polls: 1}, false))
	s.answer()
	s.look(1, s.parks(broker.Parked{}, false))
	s.expect("while the fetch has its time", "")
	s.look(1, s.parks(broker.Parked{Sessions: 1}, false))
	s.expect("with a session", WaiterKept)
}

func TestJoinAtAFormerCoordinator(t *testing.T) {
	s := sceneWith(t, api.GroupsTopic)
	shard := s.readReplicas()[1]
	s.ask(&api.ClassicJoinRequest{Group: "g"})
	s.look(20, s.checkAnswers)
	shard.Role = "follower"
	s.replicas[shard.Group] = shard
	s.look(6, s.checkAnswers)
	s.expect("ten ticks after it has stepped down", "")
	s.look(1, s.checkAnswers)
	s.expect("one look later", WaiterKept)
}
