package simtest

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// timing has what differs between virtual time, which costs little, and real time.
type timing struct {
	// faultTime is the default of Config.FaultTime.
	faultTime time.Duration
	// fewest is the least number of faults that a seed draws.
	fewest int64
	// lengths has the bounds of short, medium and long faults, in milliseconds.
	lengths [4]int64
	// startup is how long faults wait for the next step of a program that is only partly at work.
	startup env.Time
	// Settle waits for the moment of a fault until the program has worked for aim, and at most for aimLimit.
	aim, aimLimit env.Time
	// timeout is the longest that a session or transaction outlasts its dead or frozen process.
	timeout env.Time
	// grace is how long a deploy waits before it kills. A Command has a limit of its own.
	grace env.Time
	// quiet is how long Settle watches a program that seems to be done.
	quiet env.Time
}

var (
	virtualTiming = timing{
		faultTime: 20 * time.Second, fewest: 1, lengths: [...]int64{10, 1_000, 5_000, 15_000}, startup: 5 * env.Second,
		aim: 10 * env.Second, aimLimit: 120 * env.Second, timeout: 90 * env.Second, grace: 30 * env.Second, quiet: quietTime,
	}
	realTiming = timing{
		faultTime: 6 * time.Second, fewest: 3, lengths: [...]int64{10, 300, 1_000, 3_000}, startup: 20 * env.Second,
		aim: autoCommitEvery + env.Second, aimLimit: 30 * env.Second, grace: env.Time(stopTime), quiet: 2 * env.Second,
	}
)

func (c *Config) timing() *timing {
	if c.RealTime {
		return &realTiming
	}
	return &virtualTiming
}

// rotation has the kinds that a seed gets by its last digit. They are not left to chance, so that each is in any
// ten seeds, and the slow ones never take all jobs.
var rotation = [10]Kind{
	2: RefuseProduce, 3: AbortTransaction | Backlog, 4: RollingRestart | RefuseCommit,
	5: RefuseProduce, 6: AbortTransaction | RefuseCommit, 7: Outage,
	8: RefuseProduce | Backlog, 9: RollingRestart, 0: AbortTransaction | RefuseCommit,
}

const inRotation = Outage | RollingRestart | refusals | AbortTransaction | Backlog

// drawnApart has the kinds that drawlong.go draws.
const drawnApart = requestFaults | HeavyLoad | SingleInstance

// drawFaults draws the faults of a seed.
func (c *Config) drawFaults(seed uint64) []Fault {
	faults := c.drawWithoutKills(seed)
	if faults == nil {
		faults = c.drawMixture(seed)
		isOutage := c.RealTime && len(faults) == 1 && faults[0].Kind == Outage
		if !isOutage {
			faults = append(faults, c.drawAnswers(seed, len(faults) == 0)...)
		}
	}
	if len(faults) == 0 {
		faults = c.allowed([]Fault{
			{Kind: SingleInstance, FromWork: true}, {Kind: HeavyLoad, FromWork: true, For: c.FaultTime},
		})
	}
	if c.RealTime {
		faults = append(faults, c.drawLast(seed, faults)...)
	}
	slices.SortStableFunc(faults, func(a, b Fault) int { return cmp.Compare(a.At, b.At) })
	return faults
}

// drawMixture draws faults by their weights, and adds those of the rotation.
func (c *Config) drawMixture(seed uint64) []Fault {
	faults, s := append(c.drawByWeight(seed), c.drawServiceFaults(seed)...), prng.New(seed).Split("rotation")
	due := c.Faults & rotation[seed%10]
	if all := c.Faults & inRotation; len(faults) == 0 && due == 0 && all != 0 {
		due = pick(s, all.Kinds())
	}
	if c.RealTime && due == Outage {
		faults = nil // a restart would revive a client that has given up
	}
	for _, k := range due.Kinds() {
		f := c.drawFault(s, k)
		if c.RealTime && k&NodeFaults != 0 {
			f.At, f.For = early(f.At), c.capped(c.slowLength(k, seed))
			faults = append(faults, c.crashesAfter(f)...)
		}
		faults = append(faults, f)
	}
	return faults
}

// slowLength returns the length of an Outage or a RollingRestart in real time. In virtual time they are as short
// as other faults, because a body relies on the retries of its own client.
func (c *Config) slowLength(k Kind, seed uint64) time.Duration {
	switch {
	case k == RollingRestart:
		return time.Duration(c.Nodes) * 6 * time.Second
	case seed/10%2 == 1: // the longer one comes first, so that it ends with the other seeds
		return 50 * time.Second // beyond the default request and session timeouts, and the retries of KafkaJS
	}
	return 130 * time.Second // beyond Java's delivery.timeout.ms
}

// crashesAfter returns the crashes that follow a RollingRestart. Without a handover, a program's writes wait for
// the new leader, so its input piles up in the consumer's buffer while leaders change.
func (c *Config) crashesAfter(f Fault) (crashes []Fault) {
	const count, spacing = 3, 3 * time.Second
	if f.Kind != RollingRestart || c.Faults&Crash == 0 {
		return nil
	}
	for i := range time.Duration(count) {
		crashes = append(crashes, Fault{Kind: Crash, FromWork: true, At: f.At + f.For + i*spacing, For: 2 * time.Second})
	}
	return crashes
}

// early moves the time of a fault to where even a short program is still running.
func early(at time.Duration) time.Duration { return (at / 8).Truncate(time.Millisecond) }

// drawByWeight draws from the kinds that are not in the rotation.
func (c *Config) drawByWeight(seed uint64) (faults []Fault) {
	// An expulsion takes long, and no two overlap.
	const spacing, maxExpulsions = 2 * time.Second, 2
	if c.Faults&^inRotation&^drawnApart&^ServiceFaults == 0 {
		return nil
	}
	s, fewest, expelling := prng.New(seed).Split("faults"), c.timing().fewest, 0
	urn, first := c.drawKinds(s, seed)
	for i := range s.Between(fewest, max(fewest, 2+int64(c.FaultTime/spacing))) {
		kind := first
		if i > 0 {
			kind = pick(s, urn)
		}
		f := c.drawFault(s, kind)
		if f.Kind&expulsions != 0 {
			if expelling++; expelling > maxExpulsions {
				continue
			}
		}
		faults = append(faults, f)
	}
	if c.RealTime {
		faults = c.ensureStrike(s, faults)
	}
	// A seed without kills misses its turns at a heavy kind and in the rotation, so an earlier seed takes them too.
	if donor := seed + 2; c.drawWithoutKills(donor) != nil {
		_, sure := c.drawKinds(s, donor)
		faults = append(faults, c.drawFault(s, sure))
		for _, k := range (c.Faults & rotation[donor%10]).Kinds() {
			faults = append(faults, c.drawFault(s, k))
		}
	}
	return faults
}

// ensureStrike keeps a seed from being wasted on a short program, or on one without a group. It lets a fault
// that can hit any program begin early, and adds one if there is none.
func (c *Config) ensureStrike(s *prng.Stream, faults []Fault) []Fault {
	universal := c.Faults & (NodeFaults | Kill | Pause | CutOff | Slow | Deploy) &^ inRotation
	if universal == 0 {
		return faults
	}
	at := slices.IndexFunc(faults, func(f Fault) bool { return f.Kind&universal != 0 })
	if at < 0 {
		at, faults = len(faults), append(faults, c.drawFault(s, pick(s, universal.Kinds())))
	}
	faults[at].At = early(faults[at].At)
	return faults
}

// drawKinds returns the kinds of a seed, each as often as its weight. A seed uses only some of the kinds,
// because one kind of fault can hide the effect of another (swarm testing). One kind is sure to be drawn.
// The heavy kinds take turns at that, so a few consecutive seeds have them all.
func (c *Config) drawKinds(s *prng.Stream, seed uint64) (urn []Kind, sure Kind) {
	const heavy = 4
	all := (c.Faults &^ inRotation &^ drawnApart &^ ServiceFaults).Kinds()
	if c.Faults|ServiceFaults == AnyFaults {
		all = append(all, AbortedInput)
	}
	sure = pick(s, all)
	if turns := slices.DeleteFunc(slices.Clone(all), func(k Kind) bool { return kinds[k].weight < heavy }); len(turns) > 1 {
		sure = turns[(seed-1)%uint64(len(turns))]
	}
	for _, k := range all {
		if k == sure || s.Chance(2, 3) {
			urn = append(urn, slices.Repeat([]Kind{k}, kinds[k].weight)...)
		}
	}
	return urn, sure
}

func (c *Config) drawFault(s *prng.Stream, kind Kind) Fault {
	lengths, class := c.timing().lengths, s.Below(3)
	f := Fault{Kind: kind, FromWork: true, At: time.Duration(s.Between(1, c.FaultTime.Milliseconds())) * time.Millisecond}
	if kind&instant == 0 {
		f.For = time.Duration(s.Between(lengths[class], lengths[class+1])) * time.Millisecond
	}
	if kind == Backlog || kinds[kind].moment != 0 && s.Chance(1, 4) {
		f.At = 0 // a short program has no later moment
	}
	if kind&c.Faults == 0 {
		f.Target = ifTransactional
	}
	return f
}

func pick[E any](s *prng.Stream, list []E) E { return list[s.Below(int64(len(list)))] }
