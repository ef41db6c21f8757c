package plan

import (
	"math"

	"github.com/reprise-mq/reprise/broker/prng"
)

// budget divides the CPU time of the standard seeds: what costs twice as much is drawn half as often.
type budget struct {
	// percent is the share of the CPU time. millis is the measured CPU time of one seed.
	percent, millis uint64
}

func (b budget) weight() uint64 { return 10_000 * b.percent / b.millis }

// divide cuts the range of uint64 into one stretch for each choice, by weight. It returns the choice at
// a point, and the point's place within that stretch, scaled to the whole range again.
func divide[T interface{ weight() uint64 }](choices []T, point uint64) (T, uint64) {
	var total uint64
	for _, c := range choices {
		total += c.weight()
	}
	unit := math.MaxUint64 / total
	for _, c := range choices {
		if point < c.weight()*unit {
			return c, point / c.weight() * total
		}
		point -= c.weight() * unit
	}
	return choices[0], 0 // rounding has left a few points over
}

// share is a group of schedules, which are drawn equally often.
type share struct {
	budget
	schedules []schedule
}

// shortSwarms gives its seeds above quotedSeeds to recoveryBehindCut and oldDisk, which is a short swarm too.
var shortSwarms = budget{8, 570}

var shares = []share{
	{budget{50, 440}, denseSchedules("")},
	{budget{12, 400}, briefScenarios()},
	{budget{5, 400}, briefScenarios("outage")}, // a dense plan is shorter than the bound on a failover
	{budget{3, 400}, briefScenarios(DeadLink)},
	{budget{2, 470}, []schedule{sharedQuota}},
	{budget{6, 600}, []schedule{lostMajority}},
	{budget{4, 450}, []schedule{lostPartitions}},
	{budget{5, 700}, []schedule{overload}},
	{shortSwarms, []schedule{swarm(shortLength)}},
	{budget{5, 1700}, []schedule{swarm(FullLength / 2), swarm(FullLength)}},
}

// slowShares each take one in a hundred seeds, evenly from all shares.
var slowShares = []schedule{allSlow, allSlow, allSlow, allSlow, allSlow, oneSlow, oneSlow, slowSwarm, slowSwarm}

// slowSpread is the fraction of the square root of 2. Its multiples spread as evenly as those of spread, and independently.
const slowSpread = 0x6a09e667f3bcc909

// spread maps seeds to points by multiples of the golden ratio. Unlike with a hash, any few hundred
// consecutive seeds cover the range evenly, so they leave out no scenario and no kind of fault.
func spread(seed uint64) uint64 { return seed * 0x9e3779b97f4a7c15 }

func standardSchedule(seed uint64) schedule {
	switch place := prng.Scale(seed*slowSpread, 100); {
	case place < int64(len(slowShares)):
		return slowShares[place]
	case place >= 100-lostVolumePercent && seed > quotedSeeds:
		return volumeSchedules[int(place)%len(volumeSchedules)]
	case place == 100-lostVolumePercent-1 && seed > quotedSeeds:
		return recoveryUnderLoad
	}
	s, point := divide(shares, spread(seed))
	if s.budget == shortSwarms && seed > quotedSeeds {
		return itemAt([]schedule{recoveryBehindCut, oldDisk}, point)
	}
	return itemAt(s.schedules, point)
}

// itemAt returns the item at a point, if all have equal stretches of the range of uint64.
func itemAt[T any](items []T, point uint64) T { return items[prng.Scale(point, int64(len(items)))] }

func oneOf[T any](s *prng.Stream, items ...T) T { return itemAt(items, s.Uint64()) }
