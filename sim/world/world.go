// Package world is the environment of simulated processes: machines with a clock, a disk and a
// network, which start, pause, lose power and are cut off. It calls each process as env.Process
// requires: one call at a time, and a Flush after a number of calls, at a random time.
//
// It owns time, order and delivery. It does not know the purpose of a process, and its caller
// decides about faults.
//
// This package is not a stable API.
package world

import (
	"fmt"
	"maps"
	"runtime/debug" //detvet:allow world the stack of a panic is told to people and is no part of the trace
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/eventqueue"
	"github.com/reprise-mq/reprise/sim/tracehash"
)

// World is a set of machines under one virtual time. Worlds share nothing, so a process may run
// several at the same time.
type World struct {
	Agenda *eventqueue.Agenda
	Digest *tracehash.Digest
	// Failed is called after a process has panicked. The process is down by then.
	Failed func(h *Host, what string)
	// Pace, if not nil, is called before each step of Run, with the time at which Run ends. It may
	// schedule events.
	Pace func(limit env.Time)
	// WallEpoch is what a correct wall clock shows at virtual time 0, in milliseconds since 1970.
	WallEpoch int64

	seed      uint64
	disks     DiskWatcher
	processes ProcessWatcher
	hosts     map[env.Endpoint]*Host // by their names
	at        map[env.Endpoint]*Host // by current address
	network   *network
	skews     []skew
}

// New makes an empty world.
func New(seed uint64, profile netsim.Profile, d *tracehash.Digest, watcher Watcher) *World {
	w := &World{
		Agenda: eventqueue.New(), Digest: d, WallEpoch: Epoch, seed: seed, disks: watcher, processes: watcher,
		hosts: make(map[env.Endpoint]*Host), at: make(map[env.Endpoint]*Host),
	}
	w.network = newNetwork(w, profile, watcher)
	return w
}

// Run runs events up to a virtual time. It ends earlier if the function stop returns true.
func (w *World) Run(t env.Time, stop func() bool) {
	for !stop() {
		if w.Pace != nil {
			w.Pace(t)
		}
		if !w.Agenda.Next(t) {
			return
		}
	}
}

// Halt kills all processes, sets their clocks right, and drops all scheduled events.
func (w *World) Halt() {
	for _, name := range slices.Sorted(maps.Keys(w.hosts)) {
		w.hosts[name].Kill()
		w.hosts[name].SetClockRight()
		w.hosts[name].uplink = uplink{}
	}
	w.Agenda.Clear()
	w.network.flap = 0
}

// Named returns the machine with a name, or nil.
func (w *World) Named(name env.Endpoint) *Host { return w.hosts[name] }

// Host makes a machine without a process. Its address is its name.
func (w *World) Host(name env.Endpoint, c Config) *Host {
	if w.hosts[name] != nil {
		panic(fmt.Sprintf("world: two hosts named %s", name))
	}
	seed := prng.Hash(w.seed, prng.HashString(string(name)))
	h := &Host{Name: name, Address: name, world: w, config: c, seed: seed}
	h.Disk = disk.New(w.Agenda, prng.Hash(seed, drawDisk), c.Disk, watched{h})
	w.hosts[name], w.at[name] = h, h
	return h
}

// watched adds the events of a host's disk to the trace hash, and passes them to the DiskWatcher.
type watched struct{ h *Host }

func (x watched) Called(op disk.Operation) {
	w := x.h.world
	w.Digest.Note(w.Agenda.Now(), op.Kind.String(), string(x.h.Name)+" "+op.Name, uint64(op.Position), op.Data)
	w.disks.Called(x.h.Name, op)
}

func (x watched) Durable(op disk.Operation) { x.h.world.disks.Durable(x.h.Name, op) }

func (x watched) SyncFailed(name string, err error) {
	x.h.world.disks.SyncFailed(x.h.Name, name, err)
}

// Stack returns the current call stack, for error reports. It does not go into the trace hash.
func Stack() string { return string(debug.Stack()) }

// guard converts a panic of a process to a call of Failed.
func (w *World) guard(h *Host) {
	if what := recover(); what != nil {
		h.stop()
		w.Failed(h, fmt.Sprintf("%v\n%s", what, Stack()))
	}
}

// Each random decision of the world hashes one of these labels with the seed, so that the decisions
// are independent of each other.
const (
	drawDisk = iota + 1
	drawClock
	drawFlush
	drawFlushTime
	drawNetwork
	drawWorkers
)
