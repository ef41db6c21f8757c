package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// Shrinking says how to shrink a failed trial.
type Shrinking struct {
	Budget time.Duration
	// Keep is the file for the run of the small plan; "" for none.
	Keep string
	// Progress gets the simulator's standard error. It may be nil.
	Progress io.Writer
}

// Reduction is a part of the output of reprise-sim shrink --json.
type Reduction struct {
	Faults     int   `json:"faults"`
	Operations int   `json:"operations"`
	WallMs     int64 `json:"wall_ms"`
}

// String describes the size of the shrunk plan, and how long shrinking took.
func (r *Reduction) String() string {
	return fmt.Sprintf("shrunk in %.1f s; faults left: %d, operations left: %d", float64(r.WallMs)/1000, r.Faults, r.Operations)
}

// Shrink shrinks the plan of a trial that has failed.
func (s *Simulator) Shrink(ctx context.Context, t Trial, how Shrinking) (_ *Reduction, err error) {
	folder, err := os.MkdirTemp("", "planted-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	small := filepath.Join(folder, "small.plan.json")
	args := append([]string{"shrink", "--json", "--budget", how.Budget.String(), "--out", small}, t.flags()...)
	cmd := s.Command(ctx, how.Budget+time.Minute, args...)
	cmd.Stderr = how.Progress
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("reprise-sim shrink: %w", err)
	}
	r := &Reduction{}
	if err := json.Unmarshal(text, r); err != nil || how.Keep == "" {
		return r, err
	}
	_, err = s.Output(ctx, "inspect", small, "--out", how.Keep, fmt.Sprint("--black-box=", t.BlackBox))
	return r, err
}
