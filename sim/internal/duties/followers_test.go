package duties

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A leader sends only heartbeats, at full speed. Meanwhile it receives a message that it does not answer.
func TestOnlyARemovedReplicaDelaysQuiescence(t *testing.T) {
	c := testcluster.New(t, 1, world.Unwatched{})
	c.Start("n1:1", func(config *broker.Config) { config.Init = true })
	c.StartClient(func(p world.Place) env.Process {
		return core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, p.Clock, p.Network, p.Random)
	}).Do(func(p env.Process) {
		p.(*core.Client).CreateTopic(&api.CreateTopicRequest{Name: "t", Partitions: 1}, 0, func(core.Result) {})
	})
	c.Run(5 * env.Second)
	const member, removed, received = 1, 2, 30
	idle := func(sender uint64, until ticks) *testbed.Run {
		run := testbed.New(&plan.Plan{}, c.World, c.Oracle)
		p := New(run, func(env.Time) bool { return true }).Watch(&cluster.Node{Host: c.Hosts["n1:1"]}, broker.DefaultConfig()).(*process)
		p.broker = c.Nodes["n1:1"]
		r := p.readReplicas()[1]
		for ; p.now <= until; p.now += lookEvery {
			if p.now == received {
				p.receivedBatch(&api.PeerBatch{From: sender, Raft: []*api.RaftMessage{{Group: uint64(r.Group)}}})
			}
			p.turn()
			p.of(r.Group).beatAt = p.now
			p.checkQuiescence(r, nil)
		}
		return run
	}
	if v := idle(member, quiesceTicks).Violation(); v != nil {
		t.Errorf("within the time to quiesce: %+v", v)
	}
	if v := idle(member, quiesceTicks+lookEvery).Violation(); v == nil || v.Name != NeverQuiescent {
		t.Errorf("one look later, after a member's message, the violation is %+v", v)
	}
	excusetest.Bound(t, excuse.RemovedReplica, NeverQuiescent, func(beyond bool) excusetest.Judged {
		if beyond {
			return idle(removed, received+quiesceTicks+lookEvery)
		}
		return idle(removed, received+quiesceTicks)
	})
}

// A removed replica asks for votes every second, although its node follows meta.
func TestRemovedReplicaThatNeverGoes(t *testing.T) {
	const removed = 2
	s := newScene(t)
	r := s.readReplicas()[1]
	outsider := &process{node: &cluster.Node{}, spells: newSpells()}
	s.processes[removed] = outsider
	s.look(100, func() {
		outsider.turn()
		outsider.holds(followsMeta)
		s.holds(r.allInSync())
		if s.now%20 == 0 {
			s.receivedBatch(&api.PeerBatch{From: removed, Raft: []*api.RaftMessage{{Group: uint64(r.Group)}}})
		}
		s.of(r.Group).beatAt = s.now
		s.checkQuiescence(r, nil)
	})
	excusetest.Repeated(t, excuse.RemovedReplica, NeverQuiescent, s.run)
}

// A read waits for 3 s behind a slow sync of its file. The follower turns a reader away at three looks in a row.
func TestOnlyAHungReadTurnsReadersAway(t *testing.T) {
	const readLooks = 30
	stallLooks := broker.DefaultConfig().StallTicks / int(lookEvery)
	refuseFrom := func(first int, readLag env.Time) scene {
		s := newScene(t)
		r := s.readReplicas()[1]
		wait := readLooks * env.Time(lookEvery) * s.config.Tick
		s.node.Host.Disk.Delay(disk.Lag{Syncs: 2 * wait, Reads: readLag, Until: s.run.World.Agenda.Now() + wait})
		h := s.node.Host.Disk.Open(func(func(env.Process)) {})
		h.Create("file", 1)
		h.Sync(1, "file")
		h.Load(2, "file", 0, 1)

		look := 0
		s.look(2*readLooks, func() {
			look++
			s.noteHungRead()
			s.checkRefusals(r, s.run.Oracle.Meta().PartitionOf(r.Group), s.process)
			if look >= first && look < first+maxMisses {
				s.countFollowerRead(s.holds(r.readableAt(s.id)), false)
			}
		})
		return s
	}
	excusetest.Bound(t, excuse.HungRead, RackIgnored, func(beyond bool) excusetest.Judged {
		if beyond {
			return refuseFrom(stallLooks-maxMisses, 0).run
		}
		return refuseFrom(stallLooks-maxMisses+1, 0).run
	})
	refuseFrom(readLooks+1, 0).expect("after the read", RackIgnored)
	refuseFrom(readLooks-maxMisses, 2*env.Second).expect("if all reads take that long", RackIgnored)
}

// A follower refuses one fetch. Long afterwards a reader returns, and the leader keeps it at every look for some time.
func TestLeaderKeepsReadersOnceAfterARefusal(t *testing.T) {
	const refuser, stranger, returned = 1, 2, 300
	keepFor := func(reporter api.NodeID, length ticks) scene {
		s := newScene(t)
		r, rack := s.readReplicas()[1], s.run.Oracle.Meta().Node(refuser).Rack
		s.receivedBatch(&api.PeerBatch{From: uint64(reporter), Unreadable: []uint64{uint64(r.Group)}})
		s.look(int((returned+length+2*hindsight)/lookEvery), func() {
			s.checkReferrals(r, s.run.Oracle.Meta().PartitionOf(r.Group), s.process, rack)
			if s.now >= returned && s.now <= returned+length && s.hasHeld(r.refers(rack), settleTicks) {
				s.countRackRead(r, rack, false)
			}
		})
		return s
	}
	// The duty begins again one look after the leader's time is over, and each further miss takes a look.
	allowed := ticks(newScene(t).limits.UnreadableTicks) + settleTicks + (maxMisses-1)*lookEvery
	keepFor(refuser, allowed).expect("within the time", "")
	keepFor(refuser, allowed+lookEvery).expect("one look later", RackIgnored)
	keepFor(stranger, (maxMisses-1)*lookEvery).expect("after a refusal in another rack", RackIgnored)
}
