package simtest

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Faults that change how much work a process has.
const (
	// HeavyLoad: each Cluster.Feed saves its records up, and writes a fifth of them at once for each other
	// fault. So that fault finds many records in flight. It has no target.
	HeavyLoad Kind = 1 << (30 + iota)
	// SingleInstance: of the processes that do the same work in the same groups, all but the first are stopped
	// for good, as by Cluster.Stop. So no peer takes over from a process that is stuck. It has no target and no length.
	SingleInstance
)

// heavyShare is the part of its records that a feed writes in one burst of a HeavyLoad.
const heavyShare = 5

// longFault is the length from which the feeds go on throughout a fault.
const longFault = 30 * time.Second

// keepLoad spreads the feeds over a long fault that begins now, so that a program which stands still has work waiting.
func (j *injector) keepLoad(f Fault) {
	if f.For >= longFault {
		j.loadUntil = max(j.loadUntil, j.run.worldTime()+env.Time(f.For))
	}
}

// saveUp carries out a HeavyLoad.
func (j *injector) saveUp(f Fault) {
	if len(j.feeds) == 0 {
		return
	}
	p := j.planned(f)
	j.heavyLoads++
	j.note(f.Kind, p)
	j.run.LogFault(p, bodyName, histories.Begin)
	j.last(f, p, bodyName, effect{undo: func() { j.heavyLoads-- }})
}

// stopPeers carries out a SingleInstance.
func (j *injector) stopPeers(f Fault) {
	r := j.run
	if slices.ContainsFunc(r.processes, func(p *process) bool { return p.helper }) {
		return // a load generator may depend on each instance
	}
	var kept []*instance
	for _, in := range r.running() {
		if in.process.stopping || in.deployed || in.pauses > 0 {
			continue
		}
		if !slices.ContainsFunc(kept, func(first *instance) bool { return j.canReplace(first, in) }) {
			kept = append(kept, in)
			continue
		}
		p := j.planned(f)
		p.Length = 0
		j.note(f.Kind, p)
		r.LogFault(p, in.process.name, histories.Point)
		in.process.stop()
	}
}

// canReplace reports whether all the work of an instance passes to another one when it stops.
func (j *injector) canReplace(heir, in *instance) bool {
	groups := j.groupsOf(in)
	if len(groups) == 0 || !slices.Equal(groups, j.groupsOf(heir)) {
		return false
	}
	for _, topic := range slices.Sorted(maps.Keys(in.process.inputs)) {
		if !heir.process.inputs[topic] {
			return false
		}
	}
	return slices.Equal(j.run.commandOf(heir), j.run.commandOf(in))
}

func (c *census) groupsOf(in *instance) (names []string) {
	for _, m := range c.members {
		if m.in == in {
			names = append(names, m.group)
		}
	}
	return slices.Compact(names)
}

// commandOf returns the arguments of an instance's command, or nil if the instance is a Go function.
func (r *run) commandOf(in *instance) []string {
	for _, x := range r.executables {
		if x.name == in.process.name {
			return x.Args
		}
	}
	return nil
}
