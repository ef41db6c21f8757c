package journal

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/limits"
)

// volume is a model of a disk under a client that keeps a dozen partitions busy with small batches.
type volume struct {
	bytesPerSecond, requestsPerSecond int64
	latency                           env.Time
	// offered, unless it is 0, limits the bytes per second that arrive, as slow replicas would.
	offered int64
}

const roundBytes = 480 << 10

func (v volume) batchTime(direct bool) env.Time {
	bytes, requests, syncs := int64(2*roundBytes), int64(4), env.Time(1)
	if direct {
		bytes, requests, syncs = roundBytes*5/4, 15, 4
	}
	transfer := max(env.Time(bytes)*env.Second/env.Time(v.bytesPerSecond), env.Time(requests)*env.Second/env.Time(v.requestsPerSecond))
	took := transfer + syncs*v.latency
	if v.offered > 0 {
		took = max(took, roundBytes*env.Second/env.Time(v.offered))
	}
	return took
}

// timedChoice is a choice with a clock.
type timedChoice struct {
	choice
	now env.Time
}

func newTimedChoice() *timedChoice { return &timedChoice{limits: limits.DefaultNode()} }

func (c *timedChoice) batch(load batchLoad, took env.Time) (changed bool) {
	c.now += took
	return c.batchEnded(load, c.now-took, c.now)
}

// run returns the share of the time in which the choice writes directly.
func (v volume) run(c *timedChoice, length env.Time) float64 {
	c.batch(batchLoad{}, v.latency)
	var all, direct env.Time
	for all < length {
		took := v.batchTime(c.direct)
		all += took
		if c.direct {
			direct += took
		}
		c.batch(batchLoad{all: roundBytes, optional: roundBytes, portions: 12}, took)
	}
	return float64(direct) / float64(all)
}

var (
	localDisk    = volume{bytesPerSecond: 1 << 30, requestsPerSecond: 100_000, latency: env.Millisecond / 5}
	cloudVolume  = volume{bytesPerSecond: 125 << 20, requestsPerSecond: 3000, latency: env.Millisecond / 2}
	narrowDisk   = volume{bytesPerSecond: 20 << 20, requestsPerSecond: 500, latency: env.Millisecond}
	fewRequests  = volume{bytesPerSecond: 125 << 20, requestsPerSecond: 100, latency: env.Millisecond}
	someRequests = volume{bytesPerSecond: 40 << 20, requestsPerSecond: 450, latency: env.Millisecond}
	distantDisk  = volume{bytesPerSecond: 250 << 20, requestsPerSecond: 3000, latency: 10 * env.Millisecond}
)

func TestChoiceFitsTheDisk(t *testing.T) {
	slowPeers := narrowDisk
	slowPeers.offered = 9 << 20
	for _, c := range []struct {
		name        string
		disk        volume
		least, most float64
	}{
		{"a local disk is never the limit", localDisk, 0, 0},
		{"latency is no reason", distantDisk, 0, 0},
		{"a cloud volume", cloudVolume, 0.9, 1},
		{"a narrow disk", narrowDisk, 0.9, 1},
		{"few requests make it a rare try", fewRequests, 0.001, 0.04},
		{"direct writes are a third slower", someRequests, 0.001, 0.2},
		{"a tie goes to direct writes", slowPeers, 0.85, 1},
	} {
		share := c.disk.run(newTimedChoice(), 600*env.Second)
		if share < c.least || share > c.most {
			t.Errorf("%s: direct writes have %.3f of the time, want %v to %v", c.name, share, c.least, c.most)
		}
	}
}

// On a fast disk, a busy CPU also makes batches slow. The figures are those of two cores that three nodes share.
func TestChoiceIsNotMisledByABusyCPU(t *testing.T) {
	type batch struct {
		bytes int
		took  env.Time
	}
	for _, load := range []struct {
		name            string
		portions        int
		journal, direct batch
		most            float64
	}{
		{"many small portions", 100, batch{2 << 20, 20 * env.Millisecond}, batch{6 << 20, 100 * env.Millisecond}, 0},
		{"longer batches at the same rate", 6, batch{250 << 10, 6 * env.Millisecond}, batch{460 << 10, 11 * env.Millisecond}, 0.02},
	} {
		c := newTimedChoice()
		c.batch(batchLoad{}, localDisk.latency)
		var direct env.Time
		for c.now < 600*env.Second {
			b := load.journal
			if c.direct {
				b = load.direct
				direct += b.took
			}
			c.batch(batchLoad{all: b.bytes, optional: b.bytes, portions: load.portions}, b.took)
		}
		if share := float64(direct) / float64(c.now); share > load.most {
			t.Errorf("%s: direct writes have %.3f of the time, want at most %v", load.name, share, load.most)
		}
	}
}

func TestChoiceMakesNoTryWhileTheCPUIsShort(t *testing.T) {
	c, short := newTimedChoice(), true
	c.shortOfCPU = func() bool { return short }
	during := narrowDisk.run(c, 60*env.Second)
	short = false
	after := narrowDisk.run(c, 20*env.Second)
	short = true
	again := narrowDisk.run(c, 20*env.Second)
	if during > 0 || after < 0.9 || again < 1 {
		t.Errorf("direct writes have %.2f of the time during a shortage, %.2f after it, and %.2f during the next", during, after, again)
	}
}

func TestChoiceFollowsADiskThatChanges(t *testing.T) {
	c := newTimedChoice()
	for i, step := range []struct {
		disk   volume
		direct bool
	}{{narrowDisk, true}, {fewRequests, false}, {cloudVolume, true}, {localDisk, false}, {narrowDisk, true}} {
		step.disk.run(c, 300*env.Second)
		share := step.disk.run(c, 120*env.Second)
		if step.direct && share < 0.85 || !step.direct && share > 0.05 {
			t.Errorf("step %d: direct writes have %.3f of the time", i, share)
		}
	}
}

func TestChoiceIgnoresBatchesOfOtherEntries(t *testing.T) {
	c := newTimedChoice()
	c.batch(batchLoad{}, env.Millisecond)
	for range 1000 {
		if c.batch(batchLoad{all: roundBytes, optional: roundBytes / 2}, 50*env.Millisecond) {
			t.Fatal("the way has changed")
		}
	}
}

// A lull or a disturbance makes direct writes look slow. That must not keep them off when the load is back.
func TestChoiceRecoversQuickly(t *testing.T) {
	lull, disturbed := narrowDisk, narrowDisk
	lull.offered = 2 << 20
	disturbed.bytesPerSecond /= 8
	for name, trouble := range map[string]volume{"lull": lull, "disturbance": disturbed} {
		for start := env.Time(0); start < 10*env.Second; start += env.Second / 2 {
			c := newTimedChoice()
			narrowDisk.run(c, start)
			trouble.run(c, 20*env.Second)
			if share := narrowDisk.run(c, 40*env.Second); share < 0.7 {
				t.Errorf("after a %s at %v, direct writes have %.2f of the time", name, start, share)
			}
		}
	}
}

func TestChoiceKeepsDirectWritesUnderALighterLoad(t *testing.T) {
	c := newTimedChoice()
	narrowDisk.run(c, 10*env.Second)
	for range 3000 {
		if c.batch(batchLoad{all: 20 << 10, optional: 20 << 10}, 10*env.Millisecond) || !c.direct {
			t.Fatalf("direct writes are off at %v", c.now)
		}
	}
}

// A load that begins anew has some long batches at about the journal's rate.
func TestChoiceKeepsProvenDirectWritesThroughADip(t *testing.T) {
	c := newTimedChoice()
	narrowDisk.run(c, 20*env.Second)
	load := batchLoad{all: 2 * roundBytes, optional: 2 * roundBytes, portions: 12}
	for range 50 {
		if c.batch(load, 2*narrowDisk.batchTime(false)) || !c.direct {
			t.Fatalf("direct writes are off at %v", c.now)
		}
	}
}

func TestChoiceKeepsDirectWritesAcrossAPause(t *testing.T) {
	c := newTimedChoice()
	narrowDisk.run(c, 10*env.Second)
	c.now += 600 * env.Second
	if share := narrowDisk.run(c, 10*env.Second); share < 1 {
		t.Errorf("after a pause, direct writes have %.2f of the time", share)
	}
}

func TestChoiceReturnsToTheJournalWhenTheLoadChanges(t *testing.T) {
	for name, next := range map[string]struct {
		load         batchLoad
		took, within env.Time
	}{
		"quick batches": {batchLoad{all: 20 << 10, optional: 20 << 10}, 2 * env.Millisecond, 3 * env.Second},
		"large entries": {batchLoad{all: 4 << 20}, 20 * env.Millisecond, 256 * env.Second},
	} {
		c := newTimedChoice()
		narrowDisk.run(c, 10*env.Second)
		wasDirect := c.direct
		for range next.within / next.took {
			c.batch(next.load, next.took)
		}
		if !wasDirect || c.direct {
			t.Errorf("%s: direct writes were on before: %v, and are on after %v: %v", name, wasDirect, next.within, c.direct)
		}
	}
}
