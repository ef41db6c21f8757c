package plan

import (
	"math/bits"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// The limits of draws on a logarithmic scale.
const (
	// longestAim is the longest delay of an aimed fault, in microseconds. Steps that take longer are
	// hit by faults at plain times.
	longestAim = 100_000
	// longestEcho is the longest time between the two faults of a pair, in milliseconds.
	longestEcho = 2_000
	// recoveryCalls is about how often a node calls its disk until it serves again.
	recoveryCalls = 100
)

// logarithmic draws from 0 to limit, so that each power of two is equally likely.
func logarithmic(s *prng.Stream, limit int64) int64 {
	high := int64(1)<<s.Below(int64(bits.Len64(uint64(limit)))+1) - 1
	return s.Between((high+1)/2, min(high, limit))
}

// addAimedFaults aims faults at the events that nodes trace, at their disk calls and at their
// messages. The events come from the product's own lists, so a new one gets its faults from the day
// on which it is added. Each seed picks some events. A rare event is picked as often as a common one.
func (g *generator) addAimedFaults() {
	kinds := g.suddenKinds()
	if len(kinds) == 0 {
		return
	}
	for _, m := range []Moment{Tracing, Calling, Sending} {
		// Most traced events are rare, so their faults seldom strike, and a plan can afford more.
		eighths := []int64{0, 0, 1, 2}[g.seed.Split("aim "+string(m)).Below(4)]
		if m != Sending {
			eighths = max(1, 2*eighths)
		}
		for _, event := range m.Events() {
			if s := g.seed.Split("aim at " + event); s.Chance(eighths, 8) {
				g.aimAt(s, kinds, m, event)
			}
		}
	}
}

// aimAt aims up to three faults at an event, each in its own part of the run. The first occurrence in
// that part is the likeliest, because many events come only once.
func (g *generator) aimAt(s *prng.Stream, kinds []Kind, m Moment, event string) {
	parts := g.faultCount(s.Between(1, 3))
	part := int64(g.plan.Safety-2*quiet) / parts
	for i := range parts {
		f := g.sudden(s, kinds)
		f.Moment, f.Event, f.At = m, event, Milliseconds(i*part+s.Below(2)*s.Below(part))
		f.Nth = int(1 + s.Below(2)*logarithmic(s, 15))
		if m == Sending && g.plan.Families.Process && s.Chance(1, 6) {
			f.Kind = []Kind{CrashClient, PauseClient}[s.Below(2)]
		}
		g.schedule(f)
	}
}

// suddenKinds lists the kinds of faults that matter to the microsecond, as far as their families are
// on. A kind is listed more than once to make it likelier.
func (g *generator) suddenKinds() (kinds []Kind) {
	f := g.plan.Families
	if f.Process {
		kinds = append(kinds, Crash, Crash, Crash, Crash, Crash, Kill, Kill, Pause, Shutdown, CrashAll)
	}
	if f.Disk {
		kinds = append(kinds, FailSync, FailWrite, StallDisk)
	}
	if f.Network {
		kinds = append(kinds, Isolate, CutOff)
	}
	return kinds
}

// sudden draws a fault of one of the kinds, and its delay after a moment. Most such faults are short,
// so that many fit into a run.
func (g *generator) sudden(s *prng.Stream, kinds []Kind) Fault {
	f := Fault{Kind: kinds[s.Below(int64(len(kinds)))], Delay: logarithmic(s, longestAim)}
	if f.Kind == Crash || f.Kind == CrashAll {
		drawCrash(s, &f)
	}
	f.Length = Milliseconds(10 * (1 + logarithmic(s, 255)))
	if f.Kind != Crash && f.Kind != Kill && f.Kind != CrashAll {
		f.Length += 300 // time for the others to notice
	}
	return f
}

// addPairs follows some of the plan's faults closely with a second one. The code that deals with the
// first fault is then at work when the second strikes.
func (g *generator) addPairs() {
	kinds := g.suddenKinds()
	quarters := g.seed.Split("pairs").Below(4)
	for _, first := range slices.Clone(g.plan.Faults) {
		s := prng.New(prng.Hash(g.plan.Seed, prng.HashString("pair "+string(first.Kind)), uint64(first.At)))
		if first.Moment.Aimed() || !s.Chance(quarters, 4) {
			continue
		}
		switch {
		case first.Kind.Family() == "membership" && first.Target.Topic != "" || first.Kind.Family() == "topics":
			g.echo(s, first, kinds)
		case len(kinds) == 0:
		case first.Target.Role != Follower && first.Target.Role != "" && s.Chance(1, 3):
			g.hitSuccessor(s, first, kinds)
		case slices.Contains(restarting, first.Kind):
			g.hitRecovery(s, first, kinds)
		}
	}
}

// hitRecovery hits the node that starts after the first fault, and sometimes hits its next start, too.
func (g *generator) hitRecovery(s *prng.Stream, first Fault, kinds []Kind) {
	at := first.At + first.Length - 1
	if first.Kind != Crash && first.Kind != Kill && first.Kind != Shutdown {
		at = first.At - 1 // these kinds may start a node at any time
	}
	for range s.Between(1, 2) {
		f := g.sudden(s, kinds)
		f.Moment, f.At, f.Nth = Starting, max(at, 0), int(logarithmic(s, recoveryCalls))
		g.schedule(f)
		at += 2
	}
}

// tearStart briefly cuts the power of the next node that starts, before a disk call of its recovery is synced.
func (g *generator) tearStart(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{
		Kind: Crash, At: at, Length: 10, Mix: 100, Tear: 50,
		Moment: Starting, Nth: int(logBetween(s, 2, recoveryCalls/3)), Delay: s.Below(300),
	})
}

// hitSuccessor hits the next leader of the group whose leader the first fault has hit.
func (g *generator) hitSuccessor(s *prng.Stream, first Fault, kinds []Kind) {
	f := g.sudden(s, kinds)
	f.Moment, f.Event, f.At, f.Target = Tracing, "became leader", first.At, first.Target
	g.schedule(f)
}

// echo follows an operator's command with the same kind of command, or with a fault of the leader
// that carries it out.
func (g *generator) echo(s *prng.Stream, first Fault, kinds []Kind) {
	f := first
	if len(kinds) > 0 && s.Chance(1, 3) {
		f = g.sudden(s, kinds)
		f.Delay, f.Target = 0, first.Target
		f.Target.Role = []Role{Leader, MetaLeader}[s.Below(2)]
	}
	f.At = first.At + Milliseconds(logarithmic(s, longestEcho))
	g.schedule(f)
}
