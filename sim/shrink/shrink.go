// Package shrink makes a failing plan smaller, as long as it still fails: fewer faults, clients,
// operations, nodes and partitions, less time, simpler settings.
//
// It uses delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing
// Input", 2002). It removes large chunks of a plan first, then smaller ones, until no single part
// can be removed. The plan keeps its seed, and each part has its own random numbers. So if one part
// is removed, the others change as little as possible.
//
// It only chooses which plans to try. Its caller runs them, and says when time has run out. If
// the runs have the same results, the choices are the same too.
//
// This package is not a stable API.
package shrink

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/workloads"
)

// Outcome is the result of running a candidate, that is, a reduced version of the failing plan.
type Outcome struct {
	// Fails: the candidate fails in the same way as the original plan.
	Fails bool
	// At is when the failure was found, in the time of the plan; 0 if unknown. Later events cannot
	// matter.
	At plan.Milliseconds
}

// Options are the callbacks of Shrink. All three are required.
type Options struct {
	// Try runs a candidate plan, which it must not modify.
	Try func(*plan.Plan) Outcome
	// Over reports whether time has run out. Then the result is the smallest plan so far.
	Over func() bool
	// Tell is a progress callback, called after each call of Try.
	Tell func(Progress)
}

// Progress describes how far Shrink has come.
type Progress struct {
	// Stage names what Shrink is currently removing from the plan, such as "time".
	Stage string
	Tries int
	// Best is the smallest failing plan so far. It must not be changed.
	Best *plan.Plan
}

// maxRounds is the maximum number of rounds. Each round tries all reductions. A round in which no
// reduction helped is the last.
const maxRounds = 8

// shrinker holds the state of one call of Shrink.
type shrinker struct {
	Options
	best *plan.Plan
	// at is the time at which the best plan fails, 0 if unknown.
	at    plan.Milliseconds
	stage string
	tries int
	// tried holds the fingerprints of the plans already run, so that none runs twice.
	tried map[string]bool
}

// Shrink returns the smallest failing plan that it finds. The given plan must fail. The parameter
// at is the time of its failure, or 0 if unknown. The result has Plan.Small set, so that its run
// needs no minimum number of operations and faults.
func Shrink(p *plan.Plan, at plan.Milliseconds, o Options) *plan.Plan {
	s := &shrinker{Options: o, best: clone(p), at: at, tried: make(map[string]bool)}
	s.best.Small, s.best.Minimal, s.best.Scenario = true, false, nil
	s.tried[fingerprint(s.best)] = true
	for range maxRounds {
		if before := s.best; s.round() == before || s.Over() {
			s.best.Minimal = !s.Over()
			break
		}
	}
	return s.best
}

// Faults is like Shrink, but only removes faults.
func Faults(p *plan.Plan, o Options) *plan.Plan {
	s := &shrinker{Options: o, best: clone(p), tried: make(map[string]bool)}
	s.reduce(faults, 1)
	return s.best
}

// round tries every reduction once, and returns the best plan after that. Large reductions come
// first, because smaller plans run faster.
func (s *shrinker) round() *plan.Plan {
	const coarse = 8 // number of chunks in a first pass over operations and faults
	s.cutAfterFailure()
	s.fewerShares()
	s.smallerRegistry()
	s.reduce(kafkaMembers, 1)
	s.reduce(clients, 1)
	s.reduce(operations, len(s.best.Operations)/coarse)
	s.reduce(faults, len(s.best.Faults)/coarse)
	s.cutAfterFailure()
	s.shortenPipeline()
	s.compress()
	s.fewerNodes()
	s.reduce(partitions, 1)
	s.reduce(faults, 1)
	s.compress()
	s.reduce(operations, 1)
	s.reduce(kafkaClients, 1)
	s.simplify()
	s.shorten()
	return s.best
}

// try applies change to a copy of the smallest failing plan so far, and runs the copy. If it still
// fails, try stores it in s.best and returns true.
func (s *shrinker) try(change func(*plan.Plan)) bool {
	if s.Over() {
		return false
	}
	candidate := clone(s.best)
	change(candidate)
	key := fingerprint(candidate)
	if s.tried[key] {
		return false
	}
	s.tried[key] = true
	s.tries++
	outcome := s.Try(candidate)
	if outcome.Fails {
		s.best, s.at = candidate, outcome.At
	}
	s.Tell(Progress{Stage: s.stage, Tries: s.tries, Best: s.best})
	return outcome.Fails
}

// cutAfterFailure removes everything that begins after the failure.
func (s *shrinker) cutAfterFailure() {
	if s.at <= 0 {
		return
	}
	s.stage = "what comes after"
	end := s.at
	late := beginsAfter(end)
	cut := func(safety plan.Milliseconds, remove func(workloads.Op) bool) bool {
		return s.try(func(p *plan.Plan) {
			p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool { return f.At > end })
			p.Operations, p.Safety = slices.DeleteFunc(p.Operations, remove), safety
		})
	}
	// First try to end the fault phase soon after the failure. That makes all later tries faster,
	// because a run does not stop by itself at a failure that only the history checker finds.
	early := min(s.best.Safety, end+rest)
	if cut(early, late) || cut(s.best.Safety, late) {
		return
	}
	// Try again, but keep the operations on topics that a client creates itself (Op.Own), even
	// those after the failure. One client polls every such topic in the plan from the start of the
	// run (see clients/onlooker.go), so removing them can change the run even before the failure.
	cut(s.best.Safety, func(o workloads.Op) bool { return late(o) && !o.Own })
}

// kind describes one list in a plan that the shrinker can shorten, such as the faults.
type kind struct {
	name  string
	count func(*plan.Plan) int
	// remove deletes from p the elements (for example, faults) with indexes in [from, to).
	remove func(p *plan.Plan, from, to int)
}

// reduce removes the plan's elements of kind k in chunks. It begins with one chunk of all elements,
// and halves the chunk size down to the parameter least. Passes with chunks of one element repeat
// while they remove something. Later elements go first, because they may depend on earlier ones.
func (s *shrinker) reduce(k kind, least int) {
	s.stage = k.name
	least = max(least, 1)
	for size := k.count(s.best); size >= least; size = min(size, k.count(s.best)+1) / 2 {
		for s.sweep(k, size) && size == 1 {
		}
	}
}

// sweep splits the plan's elements of kind k (for example, its faults) into chunks of the given
// size, and tries to remove each chunk.
func (s *shrinker) sweep(k kind, size int) (changed bool) {
	for to := k.count(s.best); to > 0; to -= size {
		from := max(to-size, 0)
		if s.try(func(p *plan.Plan) { k.remove(p, from, to) }) {
			changed = true
		}
	}
	return changed
}

func clone(p *plan.Plan) *plan.Plan {
	c := *p
	c.Faults, c.Operations = slices.Clone(p.Faults), slices.Clone(p.Operations)
	c.Thresholds, c.Kafka.Clients = maps.Clone(p.Thresholds), slices.Clone(p.Kafka.Clients)
	c.Kafka.Shares = slices.Clone(p.Kafka.Shares)
	c.Pipeline.Steps = slices.Clone(p.Pipeline.Steps)
	return &c
}

func fingerprint(p *plan.Plan) string {
	d := tracehash.New(nil)
	d.Note(0, "", "", 0, plan.Encode(p))
	return d.String()
}
