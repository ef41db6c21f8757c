package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/planted"
	"github.com/reprise-mq/reprise/sim/story"
)

// choice holds the flags that choose the bugs.
type choice struct{ list, only, since string }

// sample returns so many of the bugs that are not listed as rare or missed, drawn by a seed.
func sample(bugs []planted.Bug, count int, seed uint64) []planted.Bug {
	bugs = slices.DeleteFunc(slices.Clone(bugs), func(b planted.Bug) bool { return b.Rare || b.Missed != "" })
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(bugs), func(i, j int) { bugs[i], bugs[j] = bugs[j], bugs[i] })
	return bugs[:min(count, len(bugs))]
}

// bugs returns the chosen bugs. It returns an error if one of them cannot be planted or found.
func (c choice) bugs(ctx context.Context, root string) ([]planted.Bug, error) {
	names, err := regexp.Compile(c.only)
	if err != nil {
		return nil, fmt.Errorf("--only: %w", err)
	}
	bugs, err := planted.Bugs()
	if c.list != "" {
		bugs, err = planted.Read(c.list)
	}
	if err != nil {
		return nil, err
	}
	bugs = slices.DeleteFunc(bugs, func(b planted.Bug) bool { return !names.MatchString(b.Name) })
	if len(bugs) == 0 {
		return nil, fmt.Errorf("the list has no bug whose name matches %q", c.only)
	}
	if c.since != "" {
		changed, err := changedFiles(ctx, root, c.since)
		if err != nil {
			return nil, err
		}
		bugs = slices.DeleteFunc(bugs, func(b planted.Bug) bool {
			return !slices.ContainsFunc(b.Edits, func(e planted.Edit) bool { return slices.Contains(changed, e.File) })
		})
	}
	var errs []error
	for i := range bugs {
		errs = append(errs, check(root, &bugs[i]))
	}
	return bugs, errors.Join(errs...)
}

// changedFiles returns the files in which the working tree differs from a commit.
func changedFiles(ctx context.Context, root, commit string) ([]string, error) {
	cmd := exec.CommandContext(ctx, "git", "diff", "--name-only", "--relative", "-z", "--end-of-options", commit, "--")
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = root, &stderr
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("--since %s: git diff: %w: %s", commit, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return strings.Split(string(text), "\x00"), nil
}

// check reports a verdict, scenario or workload that does not exist, and an edit that does not fit.
func check(root string, b *planted.Bug) error {
	var errs []error
	for _, name := range b.Verdicts {
		if story.Seen[name].What == "" && story.Inside[name].What == "" {
			errs = append(errs, fmt.Errorf("%s: there is no verdict %q; docs/reference/verdicts.md lists them", b.Name, name))
		}
	}
	hint := make(map[string]string)
	for flag := range slices.Chunk(b.Plans, 2) {
		hint[flag[0]] = flag[1]
	}
	if _, err := (plan.Recipe{Workload: hint["--workload"], Scenario: hint["--scenario"]}).Plan(1); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", b.Name, err))
	}
	_, err := b.Apply(root)
	return errors.Join(append(errs, err)...)
}
