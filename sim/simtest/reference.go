package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

const (
	// referenceRuns is the number of runs without faults. Rules that only warn get one fewer.
	referenceRuns = 3
	// referenceGap is the time between their starts, so that times in whole seconds differ.
	referenceGap = 1100 * time.Millisecond
)

// Reference is what a program writes in runs without faults. The rules "as without faults" compare with it.
type Reference struct {
	// Lines say which results and fields are compared.
	Lines []string
	// Suggested has the rules that the runs have kept, if Config.Expect is empty. A run that breaks one gets a warning.
	Suggested []string

	// expect is the Config.Expect of the runs.
	expect []string
	// rules replace those of Config.Expect.
	rules []appjudge.Rule
	// failure says how a run without faults has failed, or is nil. Seeds can then fail, but not pass.
	failure error
	// seed is the only seed that it is for, because the body has asked for Cluster.Seed. Otherwise it is 0.
	seed uint64
}

// NewReference runs body a few times without faults, up to jobs at a time. It lets calls of [Try] share these runs,
// through Config.Reference. It fails as Try does, and if the program is too irregular for a rule.
func NewReference(ctx context.Context, config Config, jobs int, body func(*Cluster)) (*Reference, error) {
	config.Reference = nil // an earlier one may be for other rules
	s, err := newRealTimeSearch(config, Label{}, body)
	if err != nil {
		return nil, err
	}
	return s.newReference(ctx, jobs)
}

// ensureReference makes the runs without faults, if the rules of the current seed need them.
func (s *search) ensureReference(ctx context.Context) (err error) {
	ref, compares := s.config.Reference, slices.ContainsFunc(s.config.rules(), func(r appjudge.Rule) bool { return r.Compares })
	if !compares || ref != nil && cmp.Or(ref.seed, s.seed) == s.seed {
		return nil
	}
	s.config.Reference, err = s.newReference(ctx, 1)
	return err
}

func (s search) newReference(ctx context.Context, jobs int) (*Reference, error) {
	s.config.Reference = nil
	ref, enforced := &Reference{expect: slices.Clone(s.config.Expect), rules: s.config.rules()}, len(s.config.Expect) > 0
	var logs []*applog.Log
	for _, o := range s.runWithoutFaults(ctx, jobs) {
		switch failure := fmt.Errorf("a run without faults has failed with %s: %s", o.name, printable(o.message, maxMessage)); {
		case o.name == interrupted:
			return nil, ctx.Err()
		case o.name == misuse:
			return nil, errors.New(o.message)
		case o.final:
			return nil, failure
		case o.name != "" && enforced:
			ref.failure = failure
			return ref, nil
		case o.name != "":
			return &Reference{Lines: []string{"Not compared: a run without faults has failed with " + o.name}}, nil
		case o.askedSeed:
			ref.seed = s.seed
		}
		logs = append(logs, o.account)
	}
	var err error
	if ref.rules, ref.Lines, err = appjudge.Learn(logs, ref.rules); err != nil && enforced {
		return nil, err
	} else if err != nil {
		ref.Lines = []string{"Not compared: " + err.Error()}
	}
	for _, rule := range ref.rules {
		if rule.Suggested {
			ref.Suggested = append(ref.Suggested, rule.String())
		}
	}
	return ref, nil
}

// runWithoutFaults returns the runs up to the first that fails. They have machines and random numbers of their own,
// which do not depend on the current seed.
func (s search) runWithoutFaults(ctx context.Context, jobs int) []*outcome {
	outcomes := make([]*outcome, referenceRuns)
	if len(s.config.Expect) == 0 {
		outcomes = outcomes[1:]
	}
	var running sync.WaitGroup
	for i := range outcomes {
		calm := s
		calm.seed, calm.referenceFor = uint64(i+1), s.seed
		calm.body = func(c *Cluster) {
			c.Sleep(time.Duration(i) * referenceGap)
			s.body(c)
		}
		run := func() { outcomes[i] = calm.run(ctx, nil, false) }
		if (i+1)%max(jobs, 1) != 0 {
			running.Go(run)
			continue
		}
		run() // a test must stay on its own goroutine
		if running.Wait(); outcomes[i].name != "" {
			return outcomes[:i+1]
		}
	}
	running.Wait()
	return outcomes
}

// rules returns the rules of a checked Config.
func (c *Config) rules() []appjudge.Rule {
	if c.Reference != nil {
		return c.Reference.rules
	}
	rules, _ := parseRules(c.Expect)
	return rules
}
