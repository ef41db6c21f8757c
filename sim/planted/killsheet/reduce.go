package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/planted/internal/lab"
)

// reduction is what killsheet needs from the output of reprise-sim shrink --json.
type reduction struct {
	Faults     int   `json:"faults"`
	Operations int   `json:"operations"`
	WallMs     int64 `json:"wall_ms"`
}

// reduce shrinks the plan of the seed that found a bug. With --keep it saves the small plan's run.
func (s *sheet) reduce(ctx context.Context, sim *lab.Simulator, b *planted.Bug, seed uint64) (_ *reduction, err error) {
	folder, err := os.MkdirTemp("", "planted-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	small, limit := filepath.Join(folder, "small.plan.json"), s.shrink+time.Minute
	args := []string{"shrink", "--json", "--seed", fmt.Sprint(seed), "--budget", s.shrink.String(), "--out", small}
	text, err := sim.Command(ctx, limit, append(args, b.Plans...)...).Output()
	if err != nil {
		return nil, fmt.Errorf("reprise-sim %v: %w", args, err)
	}
	if s.keep != "" {
		cmd := sim.Command(ctx, limit, "inspect", small, "--out", filepath.Join(s.keep, b.Name+".run.gz"))
		if text, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("reprise-sim inspect: %w\n%s", err, text)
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
