package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
)

// reduce shrinks the plan of the seed that found a bug. With --keep it saves the small plan's run.
func (s *sheet) reduce(ctx context.Context, sim *lab.Simulator, b *planted.Bug, seed uint64) (*lab.Reduction, error) {
	how := lab.Shrinking{Budget: s.shrink}
	if s.keep != "" {
		how.Keep = filepath.Join(s.keep, b.Name+".run.gz")
	}
	return sim.Shrink(ctx, lab.TrialOf(b, seed, false), how)
}

// medians formats the median size of the shrunk plans and the median time to shrink them. The
// "events" in its output are faults plus operations.
func medians(all []*row) string {
	events := middle(all, func(r *row) int64 { return int64(r.small.Faults + r.small.Operations) })
	faults := middle(all, func(r *row) int64 { return int64(r.small.Faults) })
	millis := middle(all, func(r *row) int64 { return r.small.WallMs })
	return fmt.Sprintf("%d plans shrunk; medians: %d events, %d of them faults, %.1f s", len(all), events, faults, float64(millis)/1000)
}

// middle returns the median of a measure. If two values are in the middle, it returns the larger.
func middle(all []*row, of func(*row) int64) int64 {
	if len(all) == 0 {
		return 0
	}
	var values []int64
	for _, x := range all {
		values = append(values, of(x))
	}
	slices.Sort(values)
	return values[len(values)/2]
}
