package plan

import (
	"maps"
	"strings"
	"testing"
)

func TestThresholdsAreChecked(t *testing.T) {
	p := Generate(1)
	p.Thresholds = Thresholds{"node.TailBytes": 100, WithGzip: 1}
	if read, err := Decode(Encode(p)); err != nil || !maps.Equal(read.Thresholds, p.Thresholds) {
		t.Fatalf("the thresholds are not read as they were written: %v", err)
	}
	for want, bad := range map[string]Thresholds{
		`there is no threshold "node.Tail"`:    {"node.Tail": 100},
		"client.Inflight 6: it is from 1 to 4": {"client.Inflight": 6},
		"node.Points 0: it is from 2 to 16":    {"node.Points": 0},
	} {
		p.Thresholds = bad
		if _, err := Decode(Encode(p)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: the error is %v, want %q", bad, err, want)
		}
	}
}

// Each threshold is drawn by some seeds and left alone by others, and always within its range.
func TestThresholdsAreDrawn(t *testing.T) {
	const seeds = 100
	drawn := make(map[string]int)
	for seed := range uint64(seeds) {
		g := newGenerator(seed)
		g.drawThresholds()
		if seed%2 == 0 {
			g.plan = generate(seed, "compaction", swarm(0)) // only this workload limits passes
		}
		if err := g.plan.Thresholds.check(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		for name := range g.plan.Thresholds {
			drawn[name]++
		}
	}
	for _, known := range thresholds {
		if n := drawn[known.name]; n < seeds/10 || n > seeds*3/4 {
			t.Errorf("%d of %d seeds draw %s", n, seeds, known.name)
		}
	}
}
