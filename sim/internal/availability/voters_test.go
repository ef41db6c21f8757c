package availability

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

var needed = replica{api.MetaGroup, "n3:1"}

// lostLeader returns a judge that takes meta's leader for down, so that a majority needs the third node.
func lostLeader(t *testing.T) (*Judge, *testcluster.Cluster) {
	j, c := judgeOfThree(t)
	j.health.nodes[0].condition = down
	j.health.cliques = cliques(j.health.nodes)
	return j, c
}

func (j *Judge) lookFor(span env.Time) {
	for end := j.now() + span; j.now() < end; j.run.World.Run(j.now()+lookEvery, func() bool { return false }) {
		j.judgeGroup(api.MetaGroup)
	}
}

// outlast looks until an excuse and the 2 s of a failover are over, and perhaps once more.
func (j *Judge) outlast(excused env.Time, beyond bool) excusetest.Judged {
	if j.lookFor(excused + 2*env.Second); beyond {
		j.lookFor(lookEvery)
	}
	return j.run
}

// ask sends a request for a piece, and returns the function that answers it.
func (j *Judge) ask(source env.Endpoint, position int64) func(throttled bool) {
	q := api.NewRequest(&api.CopySegmentRequest{Group: uint64(needed.group), Position: position, Length: 1_000})
	q.Id = uint64(j.now())
	j.Sent(needed.host, source, &api.Message{Body: &api.Message_Request{Request: q}}, 0)
	return func(throttled bool) {
		a := api.NewResponse(&api.CopySegmentResponse{Throttled: throttled})
		a.Id = q.Id
		j.Sent(source, needed.host, &api.Message{Body: &api.Message_Response{Response: a}}, 0)
	}
}

// The voter gets some entries, and then no more.
func TestVoterThatCatchesUp(t *testing.T) {
	excusetest.Bound(t, excuse.CatchingUp, Leaderless, func(beyond bool) excusetest.Judged {
		j, c := lostLeader(t)
		client := c.StartClient(func(p world.Place) env.Process {
			return core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, p.Clock, p.Network, p.Random)
		})
		j.lookAt(needed)
		for range 2 {
			client.Do(func(p env.Process) { p.(*core.Client).InitProducer(0, 0, 0, func(core.Result) {}) })
			c.Run(env.Second)
			c.Hosts[needed.host].Kill()
		}
		return j.outlast(250*env.Millisecond, beyond)
	})
}

// The failover's time begins when the third node is healthy again.
func TestImpairedVoter(t *testing.T) {
	excusetest.Bound(t, excuse.ImpairedNode, Leaderless, func(beyond bool) excusetest.Judged {
		j, _ := lostLeader(t)
		become := func(c condition) {
			j.health.nodes[2].condition = c
			j.health.cliques = cliques(j.health.nodes)
		}
		become(impaired)
		j.lookFor(5 * env.Second)
		become(healthy)
		return j.outlast(0, beyond)
	})
}

// A piece is progress, and takes a second of the rate. A repeated offer is none.
func TestVoterThatCopies(t *testing.T) {
	excusetest.Bound(t, excuse.Copying, Leaderless, func(beyond bool) excusetest.Judged {
		j, _ := lostLeader(t)
		j.run.Plan.Config.CopyRate = 1_000
		j.noteOffer(needed, 100)
		j.lookFor(5 * env.Second)
		j.ask("n2:1", 0)(false)
		j.lookFor(5 * env.Second)
		j.noteOffer(needed, 101)
		return j.outlast(8*env.Second, beyond)
	})
}

// The voter has asked a silent node three times. The fourth request is open, and each case is what follows.
func TestVoterUnderRepair(t *testing.T) {
	for name, c := range map[string]struct {
		next    func(j *Judge, answer func(bool))
		seconds env.Time
	}{
		"nothing":                   {func(*Judge, func(bool)) {}, 1},
		"an answer":                 {func(_ *Judge, answer func(bool)) { answer(false) }, 0},
		"a fifth request":           {func(j *Judge, _ func(bool)) { j.ask("n1:1", 0) }, 0},
		"another node":              {func(j *Judge, _ func(bool)) { j.ask("n2:1", 0) }, 2},
		"another piece":             {func(j *Judge, _ func(bool)) { j.ask("n1:1", 1) }, 2},
		"a throttle":                {func(j *Judge, answer func(bool)) { j.servePiece("n1:1"); answer(true); j.ask("n1:1", 0) }, 2},
		"an idle source's throttle": {func(j *Judge, answer func(bool)) { answer(true); j.ask("n1:1", 0) }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			excusetest.Bound(t, excuse.Repairing, Leaderless, func(beyond bool) excusetest.Judged {
				j, _ := lostLeader(t)
				var answer func(bool)
				for range 4 {
					answer = j.ask("n1:1", 0)
					j.lookFor(env.Second)
				}
				c.next(j, answer)
				return j.outlast(c.seconds*env.Second, beyond)
			})
		})
	}
}

// servePiece lets a source send a piece to some other replica.
func (j *Judge) servePiece(source env.Endpoint) {
	j.Sent(source, "n2:1", &api.Message{Body: &api.Message_Response{Response: api.NewResponse(&api.CopySegmentResponse{Data: []byte{1}})}}, 0)
}

// repeat calls a function at each look, for a minute.
func (j *Judge) repeat(renew func()) excusetest.Judged {
	for range 60 * env.Second / lookEvery {
		renew()
		j.lookFor(lookEvery)
	}
	return j.run
}

// Leaders keep offering new snapshots, the copy keeps starting over, and its source keeps putting it off.
// Meanwhile another replica of the node does get pieces.
func TestCopyThatNeverEnds(t *testing.T) {
	j, _ := lostLeader(t)
	index := api.Index(100)
	excusetest.Repeated(t, excuse.Copying, Leaderless, j.repeat(func() {
		index++
		j.noteOffer(needed, index)
		j.ask("n2:1", 0)(true)
		other := api.NewRequest(&api.CopySegmentRequest{Group: 1, Position: int64(index), Length: 1})
		other.Id = uint64(index)
		j.Sent(needed.host, "n2:1", &api.Message{Body: &api.Message_Request{Request: other}}, 0)
	}))
}

func TestRepairThatKeepsAskingForOnePiece(t *testing.T) {
	j, _ := lostLeader(t)
	excusetest.Repeated(t, excuse.Repairing, Leaderless, j.repeat(func() { j.ask("n2:1", 0) }))
}

// The voter's log keeps growing from nothing to the same length.
func TestLogThatKeepsStartingOver(t *testing.T) {
	j, c := lostLeader(t)
	v := j.lookAt(needed)
	v.furthest = 0
	c.Hosts[needed.host].Kill()
	v.since = j.health.changed
	c.StartClient(func(p world.Place) env.Process {
		return core.New(core.Config{Bootstrap: []env.Endpoint{"n1:1"}}, p.Clock, p.Network, p.Random)
	}).Do(func(p env.Process) { p.(*core.Client).InitProducer(0, 0, 0, func(core.Result) {}) })
	c.Run(env.Second)
	excusetest.Repeated(t, excuse.CatchingUp, Leaderless, j.repeat(func() { v.synced = 0 }))
}
