package main

import (
	"slices"

	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// knob is a feature that a plan can use: a kind of fault, an administrative operation, or a
// setting. 'reprise-sim audit' checks that each such feature has an effect on runs.
type knob struct {
	name string
	// count returns how often a plan uses this fault, operation or setting.
	count func(*plan.Plan) int
	// without removes the nth use of this fault, operation or setting from a plan, counting from 0.
	without func(p *plan.Plan, nth int)
	// told is true if runs report in outcome.Faults how often this fault or operation really
	// happened. If it is false, every use in the plan is assumed to have happened.
	told bool
}

func knobs() []knob {
	var all []knob
	for _, kind := range plan.Kinds {
		if kind != plan.LostMajority { // no seed draws it; its scenario passes only with a recovered cluster
			all = append(all, faultKnob(kind))
		}
	}
	all = append(all,
		actKnob("create-topic", workloads.Create), actKnob("delete-topic", workloads.Delete),
		actKnob("delete-records", workloads.Trim, workloads.TrimAll),
		setting("blackout", func(p *plan.Plan) bool { return p.Blackout }, func(p *plan.Plan) { p.Blackout = false }),
		setting("late flush", func(p *plan.Plan) bool { return p.Config.LateIn > 0 }, func(p *plan.Plan) { p.Config.LateIn = 0 }),
		setting("slower disks", func(p *plan.Plan) bool { return p.Config.DiskFactor > 1 }, func(p *plan.Plan) { p.Config.DiskFactor = 1 }),
		setting("slow workers", func(p *plan.Plan) bool { return p.Config.WorkRate > 0 }, func(p *plan.Plan) { p.Config.WorkRate = 0 }),
	)
	for _, part := range usual {
		all = append(all, linkKnob(part))
	}
	for _, part := range worse {
		all = append(all, weatherKnob(part))
	}
	return all
}

// faultKnob returns a knob that counts and removes a plan's faults of the given kind.
func faultKnob(kind plan.Kind) knob {
	is := func(f plan.Fault) bool { return f.Kind == kind }
	return knob{
		name: string(kind), told: true,
		count:   func(p *plan.Plan) int { return len(places(p.Faults, is)) },
		without: func(p *plan.Plan, nth int) { p.Faults = removeNth(p.Faults, is, nth) },
	}
}

// actKnob returns a knob that counts and removes a plan's administrative operations with one of the
// given actions.
func actKnob(name string, actions ...workloads.Action) knob {
	is := func(o workloads.Op) bool { return slices.Contains(actions, o.Action) }
	return knob{
		name: name, told: true,
		count:   func(p *plan.Plan) int { return len(places(p.Operations, is)) },
		without: func(p *plan.Plan, nth int) { p.Operations = removeNth(p.Operations, is, nth) },
	}
}

// setting returns a knob for a boolean setting of a plan. The first callback reports whether the
// setting is enabled, and the second disables it.
func setting(name string, on func(*plan.Plan) bool, off func(*plan.Plan)) knob {
	return knob{
		name: name, without: func(p *plan.Plan, _ int) { off(p) },
		count: func(p *plan.Plan) int {
			if on(p) {
				return 1
			}
			return 0
		},
	}
}

// linkPart is a property of a link, such as its latency.
type linkPart struct {
	name string
	of   func(*netsim.Profile) *int64
}

// The link properties whose effect 'reprise-sim audit' checks. "usual" lists those that a plan can
// set for a whole run. "worse" lists those that plan.Weather, a fault that degrades links for a
// while, can set.
var (
	usual = []linkPart{longTail, loss, duplicate, reorder, damage, breaks, halfOpen}
	worse = []linkPart{latency, jitter, bandwidth, loss, duplicate, reorder, damage, breaks}

	latency   = linkPart{"latency", func(p *netsim.Profile) *int64 { return (*int64)(&p.Latency) }}
	jitter    = linkPart{"jitter", func(p *netsim.Profile) *int64 { return (*int64)(&p.Jitter) }}
	bandwidth = linkPart{"bandwidth", func(p *netsim.Profile) *int64 { return &p.BytesPerSecond }}
	longTail  = linkPart{"tail", func(p *netsim.Profile) *int64 { return &p.Tail }}
	loss      = linkPart{"loss", func(p *netsim.Profile) *int64 { return &p.Loss }}
	duplicate = linkPart{"duplicate", func(p *netsim.Profile) *int64 { return &p.Duplicate }}
	reorder   = linkPart{"reorder", func(p *netsim.Profile) *int64 { return &p.Reorder }}
	damage    = linkPart{"damage", func(p *netsim.Profile) *int64 { return &p.Damage }}
	breaks    = linkPart{"break", func(p *netsim.Profile) *int64 { return &p.Break }}
	halfOpen  = linkPart{"half-open", func(p *netsim.Profile) *int64 { return &p.HalfOpen }}
)

func linkKnob(part linkPart) knob {
	return setting("links: "+part.name,
		func(p *plan.Plan) bool { return *part.of(&p.Config.Network) > 0 },
		func(p *plan.Plan) { *part.of(&p.Config.Network) = 0 })
}

func weatherKnob(part linkPart) knob {
	is := func(f plan.Fault) bool { return f.Kind == plan.Weather && *part.of(&f.Worse) > 0 }
	return knob{
		name:    "weather: " + part.name,
		count:   func(p *plan.Plan) int { return len(places(p.Faults, is)) },
		without: func(p *plan.Plan, nth int) { *part.of(&p.Faults[places(p.Faults, is)[nth]].Worse) = 0 },
	}
}

// places returns the indexes of the elements that the given function accepts.
func places[T any](list []T, is func(T) bool) (at []int) {
	for i, x := range list {
		if is(x) {
			at = append(at, i)
		}
	}
	return at
}

func removeNth[T any](list []T, is func(T) bool, nth int) []T {
	at := places(list, is)[nth]
	return slices.Delete(list, at, at+1)
}
