package plan

import "github.com/reprise-mq/reprise/broker/prng"

// addRenewals renews a replica while a follower's disk is stalled. That node still answers, so meta
// accepts the command, although the newest entries may owe their majority to the renewed replica.
func (g *generator) addRenewals() {
	f := &g.plan.Families
	possible := f.Membership && g.plan.ReplicationFactor() == SturdyVoters && (!f.Disk || g.plan.Fragile())
	g.maybeAddScenario("renewal", possible, func(s *prng.Stream, at Milliseconds) {
		for i := range Milliseconds(3) {
			renewal := Fault{Kind: RenewReplica, At: at + 500 + i*2_000, Target: g.partition(s)}
			g.stallBefore(s, renewal)
			g.schedule(renewal)
		}
	})
}

// stallBefore lets a follower of a command's partition fall behind.
func (g *generator) stallBefore(s *prng.Stream, command Fault) {
	stall := Fault{Kind: StallDisk, At: command.At - between(s, 100, 500), Length: between(s, 800, 1_500), Target: command.Target}
	stall.Target.Role, g.plan.Families.Disk = Follower, true
	g.schedule(stall)
}

// interruptedRenewal cuts a node off as soon as it has set a log aside, so that the successor gets no log.
func (g script) interruptedRenewal(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: RenewReplica, At: at + 50, Target: g.partition(s)})
	g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 7_000, 10_000), Moment: Tracing, Event: "log set aside", Nth: 1})
	for _, event := range []string{"log set aside", "log brought back", "set-aside log removed"} {
		if s.Chance(1, 2) {
			crash := Fault{Kind: Crash, At: at, Moment: Tracing, Event: event, Nth: 1, Delay: s.Below(5_000)}
			drawCrash(s, &crash)
			crash.Length = between(s, 100, 1_000)
			g.schedule(crash)
		}
	}
}
