package soak

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// shortestJudged is the shortest run in whose first half caches, logs and the journal fill up.
const shortestJudged = 20 * time.Minute

// growing describes each resource that still grows in the second half of the samples. Of the nodes that
// are killed it judges only the disk, because a restart resets the rest.
func growing(samples []sample) (findings []string) {
	for node := range nodes {
		for i, r := range resources {
			if node > 0 && r.metric != "" {
				continue
			}
			if err := steady(series(samples[len(samples)/2:], node, i), r.slack); err != nil {
				findings = append(findings, fmt.Sprintf("node %d, %s: %v", node+1, r.name, err))
			}
		}
	}
	return findings
}

// steady returns an error if the mean of the later values is above that of the earlier ones by more than
// the slack plus the noise. The noise is twice the mean step between the means of ten blocks. A steady
// leak rises by five such steps, while a sawtooth or a spike has steps that are large for its rise.
func steady(values []float64, slack float64) error {
	const blocks = 10
	means := blockMeans(values, blocks)
	if i := slices.IndexFunc(means, math.IsNaN); i >= 0 {
		return fmt.Errorf("no samples in part %d of the second half's %d", i+1, blocks)
	}
	var steps []float64
	for i := range blocks - 1 {
		steps = append(steps, math.Abs(means[i+1]-means[i]))
	}
	earlier, later := mean(means[:blocks/2]), mean(means[blocks/2:])
	if limit := earlier + slack + 2*mean(steps); later > limit {
		return fmt.Errorf("still grows: %.1f in the third quarter, %.1f in the last; the limit is %.1f", earlier, later, limit)
	}
	return nil
}

func series(samples []sample, node, resource int) (values []float64) {
	for _, s := range samples {
		values = append(values, s.used[node][resource])
	}
	return values
}

// blockMeans returns the means of equal parts of the values. That of a part without a number is NaN.
func blockMeans(values []float64, blocks int) (means []float64) {
	for i := range blocks {
		block := slices.Clone(values[len(values)*i/blocks : len(values)*(i+1)/blocks])
		means = append(means, mean(slices.DeleteFunc(block, math.IsNaN)))
	}
	return means
}

func mean(values []float64) float64 {
	var sum float64
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

func TestGrowthRule(t *testing.T) {
	const heap, disk = 1, 4
	random := rand.New(rand.NewPCG(1, 2))
	saw := func(minute, period float64) float64 { return 40 * math.Mod(minute, period) / period }
	for _, c := range []struct {
		name           string
		node, resource int
		at             func(minute float64) float64
		want           string
	}{
		{"flat", 0, heap, func(float64) float64 { return 50 }, ""},
		{"noise", 0, heap, func(float64) float64 { return 40 * random.Float64() }, ""},
		{"warm-up", 0, heap, func(m float64) float64 { return 10 * min(m, 28) }, ""},
		{"falling", 0, heap, func(m float64) float64 { return 100 - m }, ""},
		{"fast sawtooth", 0, heap, func(m float64) float64 { return saw(m, 0.7) }, ""},
		{"slow sawtooth", 0, heap, func(m float64) float64 { return saw(m, 10) }, ""},
		{"spike", 0, heap, func(m float64) float64 { return 500 * max(0, 1-math.Abs(m-52)) }, ""},
		{"leak", 0, heap, func(m float64) float64 { return 500 + m/2 }, "node 1, heap, MB: still grows"},
		{"leak under noise", 0, heap, func(m float64) float64 { return m + 40*random.Float64() }, "still grows"},
		{"leak under a sawtooth", 0, heap, func(m float64) float64 { return m/2 + saw(m, 0.7) }, "still grows"},
		{"growing teeth", 0, heap, func(m float64) float64 { return m / 20 * saw(m, 1) }, "still grows"},
		{"stairs", 0, heap, func(m float64) float64 { return 8 * math.Floor(m/11) }, "still grows"},
		{"late leak", 0, heap, func(m float64) float64 { return 3 * max(0, m-48) }, "still grows"},
		{"disk of a killed node", 2, disk, func(m float64) float64 { return 3 * m }, "node 3, disk without the journal, MB: still grows"},
		{"missing metric", 0, heap, func(float64) float64 { return math.NaN() }, "no samples"},
	} {
		hour := make([]sample, 1000)
		for i := range hour {
			hour[i].used[c.node][c.resource] = c.at(60 * float64(i) / float64(len(hour)))
		}
		if got := strings.Join(growing(hour), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
