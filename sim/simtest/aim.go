package simtest

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// moment is a point in the traffic of a process at which a fault can be aimed, or a set of them.
type moment uint16

const (
	beforeProduce moment = 1 << iota
	// beforeEnlist: a transaction announces a write. A pause at the produce itself may be too late for a
	// zombie, because the transaction's offsets can overtake it on another connection.
	beforeEnlist
	beforeCommit
	// beforeEnd: the commit is that of a transaction.
	beforeEnd
	beforeHeartbeat
	beforeJoin
	// onArrival: a request reaches a node; see injector.refuse.
	onArrival
	// onRequest: a Kafka client sends a request, or gets its answer; see injector.chooseAnswer.
	onRequest
	afterProduce
	afterCommit
	afterDelivery
	// A call goes to a Service.
	beforeCall
	afterCall
)

// kafkaMoments has the moment at which a Kafka client sends a request.
var kafkaMoments = map[kmsg.Key]moment{
	kmsg.Produce: beforeProduce, kmsg.OffsetCommit: beforeCommit, kmsg.EndTxn: beforeCommit | beforeEnd,
	kmsg.AddPartitionsToTxn: beforeEnlist, kmsg.AddOffsetsToTxn: beforeEnlist,
	kmsg.Heartbeat: beforeHeartbeat, kmsg.JoinGroup: beforeJoin, kmsg.ConsumerGroupHeartbeat: beforeHeartbeat | beforeJoin,
	kmsg.ShareAcknowledge: beforeCommit, kmsg.ShareGroupHeartbeat: beforeHeartbeat | beforeJoin,
}

// momentOf is kafkaMoments for our own protocol.
func momentOf(q *api.Request) moment {
	switch commit := q.GetCommitOffsets(); {
	case q.GetProduce() != nil:
		return beforeProduce
	case commit != nil && commit.Transactor == nil, settles(q.GetAcknowledge()):
		return beforeCommit
	case q.GetEndTransaction().GetCommit():
		return beforeCommit | beforeEnd
	case q.GetBeat() != nil:
		return beforeHeartbeat
	case q.GetJoinGroup() != nil:
		return beforeJoin
	}
	return 0
}

// aim is a fault that waits for its moment.
type aim struct {
	Fault
	since env.Time
	// chance is for how long the program has been able to work since then.
	chance env.Time
	// calls counts the calls to services that it has let pass.
	calls int64
}

// busyTime is how long a fault waits for records to reach a process. Then it hits an idle one.
const busyTime = 2 * env.Second

// pursueAims is called at each patrol.
func (j *injector) pursueAims() {
	all := j.waiting
	j.waiting = nil
	for _, a := range all {
		if j.isSteady() && !j.warmsUp() && j.run.since(a.since) >= 0 {
			if j.wantsBurst(a) {
				j.burst()
			}
			a.chance += patrolEvery
		}
		if a.Kind == Outage && j.run.since(a.since) >= busyTime {
			j.stopNodes(a.Fault)
		} else if a.awaitsProduce() && a.chance >= 2*busyTime { // the program only consumes
			a.Target = ""
			j.begin(a.Fault)
		} else if kinds[a.Kind].moment != afterDelivery || a.chance < busyTime || !j.strikeAny(a.Fault) {
			j.waiting = append(j.waiting, a)
		}
	}
}

// wantsBurst reports whether the feeds are to give the program work, so that the moment of a fault comes.
func (j *injector) wantsBurst(a aim) bool {
	if a.Kind&requestFaults != 0 {
		// A seed has a fault for each request, and bursts for all of them would use the feeds up.
		return a.chance == 0 && j.hasSent(a.Fault) && isSteadyRequest(a.Fault)
	}
	return a.chance%busyTime == 0
}

// isHopeful reports whether Settle still waits for the moment of a fault.
func (j *injector) isHopeful(a aim) bool {
	t := j.run.config.timing()
	// A slow restart can take all of aimLimit. The limit for that case keeps a crash loop from prolonging the run.
	inTime := j.run.since(a.since) < t.aimLimit || j.warmsUp() && j.run.since(a.since) < 3*t.aimLimit
	return a.chance < t.aim && inTime && j.applies(a.Kind)
}

// reached is called when a process is at a moment. It returns the kind of the fault that has waited for
// that, or 0. The fault strikes right after the current event, before any message arrives. Only after a
// delivery does the process get a little time, to take the records in hand.
func (in *instance) reached(m moment) Kind {
	j := &in.run.faults
	f, found := j.takeAim(in, func(a aim) bool { return kinds[a.Kind].moment&m != 0 })
	if !found {
		return 0
	}
	var delay env.Time
	if m == afterDelivery {
		delay = env.Time(j.random(f).Between(2, 30)) * env.Millisecond
	}
	in.marked = true
	j.unfinished++
	j.noteVictim(f, in)
	in.run.BeforeHeal(delay, func() {
		in.marked = false
		j.unfinished--
		j.strikeProcess(f, in)
	})
	return f.Kind
}

// takeAim ends the wait of the first fault that fits and can hit an instance.
func (j *injector) takeAim(in *instance, fits func(aim) bool) (f Fault, found bool) {
	at := slices.IndexFunc(j.waiting, func(a aim) bool {
		return fits(a) && j.canHit(a.Fault, in) && !j.awaitsFinale(a.Fault)
	})
	if at >= 0 {
		f = j.waiting[at].Fault
		j.waiting = slices.Delete(j.waiting, at, at+1)
	}
	return f, at >= 0
}

// sends is called as a request is about to leave. It reports whether the request has to wait for release.
func (in *instance) sends(m moment) (hold bool) {
	if m == beforeProduce {
		in.beginWork()
		in.expectWrite()
	}
	return in.delays&m != 0 || in.reached(m) != 0
}

// release sends the requests that were held back, as soon as the instance runs.
func (in *instance) release() {
	if !in.down.Load() {
		in.host.Do(func(env.Process) {
			in.gate.release()
			in.dialer.Release()
		})
	}
}

// gate is the network of an instance's own client. It can hold a request back, and then holds the later ones
// to the same node too, because a connection keeps the order.
type gate struct {
	env.Network
	in   *instance
	held []heldMessage
}

type heldMessage struct {
	to env.Endpoint
	// frame is a copy, because the client reuses the memory of its batches.
	frame []byte
}

func (g *gate) Send(to env.Endpoint, m *api.Message) {
	g.in.noteNative(m.GetRequest())
	if slices.ContainsFunc(g.held, func(h heldMessage) bool { return h.to == to }) || g.in.sends(momentOf(m.GetRequest())) {
		g.held = append(g.held, heldMessage{to, api.EncodeFrame(m)})
	} else {
		g.Network.Send(to, m)
	}
}

// release sends what is held, except for the requests that the instance still has to delay.
func (g *gate) release() {
	all := g.held
	g.held = nil
	for _, h := range all {
		m, _ := api.DecodeFrame(h.frame) // Send has encoded it
		g.Send(h.to, m)
	}
}
