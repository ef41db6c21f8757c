package availability

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// A voter that lacks entries is excused while it gets them, and no longer.
func TestVoterThatCatchesUp(t *testing.T) {
	c, names := testcluster.New(t, 1, world.Unwatched{}), []env.Endpoint{"n1:1", "n2:1", "n3:1"}
	c.Limits = limits.DefaultNode()
	c.Limits.MessageBytes = 1 // one entry at a time
	join := func(cfg *broker.Config) { cfg.Join = names[:1] }
	c.Start(names[0], func(cfg *broker.Config) { cfg.Init = true })
	c.Start(names[1], join)
	c.Start(names[2], join)
	c.Run(3 * env.Second)
	late := replica{api.MetaGroup, names[2]}
	c.Hosts[late.host].Kill()
	c.StartClient(func(p world.Place) env.Process {
		client := core.New(core.Config{Bootstrap: names[:1]}, p.Clock, p.Network, p.Random)
		for range 20 {
			client.InitProducer(0, 0, 0, func(core.Result) {})
		}
		return client
	})
	c.Run(env.Second)

	j := &Judge{run: &testbed.Run{World: c.World, Oracle: c.Oracle}, wire: newWire(), progress: make(map[replica]progress)}
	if j.catchesUp(late) {
		t.Error("a voter catches up while it is down")
	}
	c.Start(late.host, join)
	if c.World.Run(j.now()+3*env.Second, func() bool { return j.catchesUp(late) }); !j.catchesUp(late) {
		t.Error("the voter never counts as catching up")
	}
	c.Hosts[late.host].Kill()
	if c.Run(2 * catchUpPause); j.catchesUp(late) {
		t.Error("the voter is still excused without any progress")
	}
}

// A voter under repair is excused while its request for a piece is open, and no longer.
func TestVoterUnderRepair(t *testing.T) {
	c, voter := testcluster.New(t, 1, world.Unwatched{}), replica{api.MetaGroup, "n1:1"}
	c.Start(voter.host, func(cfg *broker.Config) { cfg.Init = true })
	c.Run(3 * env.Second)
	j := &Judge{run: &testbed.Run{World: c.World, Oracle: c.Oracle}, wire: newWire(), progress: make(map[replica]progress)}
	ask := func(id uint64) {
		q := api.NewRequest(&api.CopySegmentRequest{Group: uint64(voter.group)})
		q.Id = id
		if j.wire.notePiece(voter.host, &api.Message{Body: &api.Message_Request{Request: q}}, j.now()); !j.catchesUp(voter) {
			t.Error("the voter counts although it waits for a piece")
		}
	}
	ask(1)
	if j.wire.notePiece("n2:1", &api.Message{Body: &api.Message_Response{Response: &api.Response{Id: 1}}}, j.now()); j.catchesUp(voter) {
		t.Error("the voter is excused after the answer")
	}
	ask(2)
	if c.Run(3 * env.Second); j.catchesUp(voter) {
		t.Error("the voter is excused after its request has timed out")
	}
}
