package plan

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/prng"
)

// ShareGroup is a share group (KIP-932) that works off all of Plan.Topics.
type ShareGroup struct {
	Members int `json:"members" needed:"true"`
	// Poison is the percentage of the records that every member releases.
	Poison int64 `json:"poison,omitempty"`
	// Rejects is the percentage of the records that every member rejects. Poison goes first.
	Rejects int64 `json:"rejects,omitempty"`
	// Unruly: members also release, reject, renew and abandon records. They stall, hang up and leave.
	Unruly bool `json:"unruly,omitempty"`
	// Resets: an operator stops the members now and then, and resets or deletes their shares.
	Resets bool `json:"resets,omitempty"`
	// Configs do not apply with Config.Older, because they are set before the topics are created.
	Configs     ShareConfigs `json:"configs,omitzero"`
	DeadLetters DeadLetters  `json:"dead_letters,omitzero"`
}

// ShareConfigs are the configs of a share group. A zero value leaves the broker's default.
type ShareConfigs struct {
	Lock       Milliseconds `json:"lock_ms,omitempty"`
	Session    Milliseconds `json:"session_ms,omitempty"`
	Deliveries int64        `json:"deliveries,omitempty"`
	InFlight   int64        `json:"in_flight,omitempty"`
	// Start is the value of share.auto.offset.reset.
	Start         string `json:"start,omitempty"`
	ReadCommitted bool   `json:"read_committed,omitempty"`
}

// The values of ShareConfigs.Start.
const (
	FromEarliest = "earliest"
	FromLatest   = "latest"
	fromRecent   = "by_duration:PT1S"
)

// ShareGroupName is the name of the group at an index of Kafka.Shares.
func ShareGroupName(index int) string { return fmt.Sprint("queue-", index+1) }

// ShareGroups returns Kafka.Shares, with the configs that apply.
func (p *Plan) ShareGroups() []ShareGroup {
	groups := slices.Clone(p.Kafka.Shares)
	for i := range groups {
		if p.Config.Older {
			groups[i].Configs = ShareConfigs{}
		}
	}
	return groups
}

// ShareSize returns Kafka.ShareSize if it applies, and otherwise 0.
func (p *Plan) ShareSize() int {
	if p.Config.Older {
		return 0
	}
	return p.Kafka.ShareSize
}

// ShareMembers returns the index in Shares for each client of kind ShareMember.
func (k *Kafka) ShareMembers() (groups []int) {
	for i, g := range k.Shares {
		groups = append(groups, slices.Repeat([]int{i}, min(max(g.Members, 0), maxKafkaMembers))...)
	}
	return groups
}

const maxShareGroups = 4

// CheckShares returns an error if a share group has an unknown name, or a number that is out of range.
func (k *Kafka) CheckShares() error {
	if len(k.Shares) > maxShareGroups {
		return fmt.Errorf("%d share groups; at most %d are possible", len(k.Shares), maxShareGroups)
	}
	if k.ShareSize < 0 || k.ShareSize > maxKafkaMembers {
		return fmt.Errorf("share groups are capped at 1 to %d members, not %d", maxKafkaMembers, k.ShareSize)
	}
	outside := func(value, low, high int64) bool { return value != 0 && (value < low || value > high) }
	for i, g := range k.Shares {
		switch c, name := g.Configs, ShareGroupName(i); {
		case g.Members < 1 || g.Members > maxKafkaMembers || outside(g.Poison, 0, 100):
			return fmt.Errorf("share group %s: it has 1 to %d members, and 0 to 100 percent of poison", name, maxKafkaMembers)
		case outside(g.Rejects, 0, 100):
			return fmt.Errorf("share group %s: it rejects 0 to 100 percent of the records", name)
		case outside(int64(c.Lock), 100, 5_000) || outside(int64(c.Session), 1_000, 10_000):
			return fmt.Errorf("share group %s: a lock lasts 100 ms to 5 s, and a session 1 to 10 s", name)
		case outside(c.Deliveries, 1, 10) || outside(c.InFlight, 1, 4_000):
			return fmt.Errorf("share group %s: it allows 1 to 10 deliveries, and 1 to 4000 records in flight", name)
		case !slices.Contains([]string{"", FromEarliest, FromLatest, fromRecent}, c.Start):
			return fmt.Errorf("share group %s: there is no start %q; there are %s, %s and %s", name, c.Start, FromEarliest, FromLatest, fromRecent)
		case g.DeadLetters.check() != nil:
			return fmt.Errorf("share group %s: %w", name, g.DeadLetters.check())
		}
	}
	return nil
}

// drawShareGroups gives a fifth of the plans a share group or two. It comes after all other clients and
// faults, so it changes none of them.
func (g *generator) drawShareGroups() {
	p, s := g.plan, g.seed.Split("share groups")
	if drawn := s.Chance(1, 5); p.Overload.Used() || p.RecoveryBehindCut || !drawn && (p.Scenario == nil || p.Scenario.Name != workQueue) {
		return
	}
	for range oneOf(s, 1, 1, 1, 1, 2) {
		p.Kafka.Shares = append(p.Kafka.Shares, drawShareGroup(s))
	}
	if len(g.coordinators()) == 0 && !p.Pipeline.Used() && !p.Habits.Console { // idle shards would only cost time
		p.Thresholds = p.Thresholds.with(groupShards, 1)
	}
	if p.Seed > quotedSeeds {
		g.drawDeadLetters()
		g.thickenLetters()
		p.Kafka.ShareSize = oneOf(g.seed.Split("share size"), 0, 0, 0, 0, 0, 1, 2, 4)
	}
	if !g.admitsShareFaults() {
		return
	}
	for range s.Below(4) {
		g.schedule(Fault{
			Kind: oneOf(s, CrashClient, CrashClient, PauseClient), Client: p.drawClient(s, ShareMember),
			At: between(s, denseStart, int64(p.Safety)), Length: Milliseconds(logBetween(s, 16, 4_000)),
		})
	}
}

func (g *generator) admitsShareFaults() bool {
	return g.plan.Families.Process && !g.isStagedWithoutShares()
}

// isStagedWithoutShares reports whether the plan has a scenario that further faults would disturb.
func (g *generator) isStagedWithoutShares() bool {
	s := g.plan.Scenario
	return s != nil && s.Name != denseName && s.Name != workQueue
}

func drawShareGroup(s *prng.Stream) ShareGroup {
	return ShareGroup{
		Members: oneOf(s, 1, 2, 2, 3, 3, 5, 8), Poison: oneOf[int64](s, 0, 2, 5), Unruly: s.Chance(5, 6), Resets: s.Chance(1, 3),
		Configs: ShareConfigs{
			Lock: Milliseconds(logBetween(s, 100, 2_000)), Session: oneOf(s, 0, between(s, 1_000, 4_000)),
			Deliveries: s.Below(5), InFlight: oneOf(s, 0, logBetween(s, 2, 100)), ReadCommitted: s.Chance(2, 3),
			Start: oneOf(s, FromEarliest, FromEarliest, FromEarliest, FromEarliest, FromLatest, fromRecent),
		},
	}
}

const workQueue = "work-queue"

// troubleInQueue ends the terms of leaders while members hold records, and acknowledgements are under way.
func (g script) troubleInQueue(s *prng.Stream, at Milliseconds) {
	g.schedule(Fault{Kind: Isolate, At: at, Length: between(s, 1_200, 2_000), Target: g.anyLeader(s), Moment: Proposing})
	g.schedule(Fault{Kind: CrashAll, At: at + between(s, 2_500, 3_500), Length: between(s, 100, 1_000), Lose: 100})
}
