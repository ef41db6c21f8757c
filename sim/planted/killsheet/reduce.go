package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// reduction is what killsheet needs from the output of reprise-sim shrink --json.
type reduction struct {
	Faults     int   `json:"faults"`
	Operations int   `json:"operations"`
	WallMs     int64 `json:"wall_ms"`
}

// reduce shrinks the plan of the seed that found a bug. If keep is not "", the run of the small
// plan is written to that file.
func (h *hunt) reduce(ctx context.Context, budget time.Duration, keep string) (*reduction, error) {
	small := filepath.Join(filepath.Dir(h.simulator), "small.plan.json")
	args := []string{"shrink", "--json", "--seed", fmt.Sprint(h.seed), "--budget", budget.String(), "--out", small}
	cmd := exec.CommandContext(ctx, h.simulator, append(args, h.plans...)...)
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w", cmd.Args, err)
	}
	if keep != "" {
		cmd := exec.CommandContext(ctx, h.simulator, "inspect", small, "--out", keep)
		if text, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%v: %w\n%s", cmd.Args, err, text)
		}
	}
	r := &reduction{}
	return r, json.Unmarshal(text, r)
}

// String describes the size of the shrunk plan, and how long shrinking took.
func (r *reduction) String() string {
	return fmt.Sprintf("shrunk to %d faults, %d operations in %.1f s", r.Faults, r.Operations, float64(r.WallMs)/1000)
}

// medians formats the median size of the shrunk plans and the median time to shrink them. The
// "events" in its output are faults plus operations.
func medians(all []*reduction) string {
	events := middle(all, func(r *reduction) int64 { return int64(r.Faults + r.Operations) })
	faults := middle(all, func(r *reduction) int64 { return int64(r.Faults) })
	millis := middle(all, func(r *reduction) int64 { return r.WallMs })
	return fmt.Sprintf("%d plans shrunk; medians: %d events, %d of them faults, %.1f s", len(all), events, faults, float64(millis)/1000)
}

// middle returns the median of a measure. If two values are in the middle, it returns the larger.
func middle[T any](all []T, of func(T) int64) int64 {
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
