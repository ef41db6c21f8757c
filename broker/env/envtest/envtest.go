// Package envtest has the tests that every implementation of broker/env must pass: the simulated
// disk, clock, network and workers, and the real ones. So a process can rely on the same behaviour of both.
//
// The tests check the contract of package env, and nothing that the contract leaves open. They
// never inject a fault: failing disks are covered by the tests of each implementation.
//
// This package is not a stable API.
package envtest

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

// Start builds a process from its clock, disk and network. A client's disk is nil.
type Start func(env.Clock, env.Disk, env.Network) env.Process

// World is a place where processes run. Its disks have room and do not fail. Its links do not break
// by themselves, and a message that is sent often enough arrives.
type World interface {
	// Node starts a process with a disk and an address of its own.
	Node(start Start) Host
	// Client starts a process that has no address. Nodes know it only by its link.
	Client(start Start) Host
	// Nowhere returns an address at which nothing will ever run.
	Nowhere() env.Endpoint
	// Until runs the world until done() returns true. After a very long time, Until gives up and
	// returns false. It calls done often, even in the middle of an event.
	Until(done func() bool) bool
}

// Host runs one process and, after a restart, another.
type Host interface {
	// Address is where the process is reached; "" for a client.
	Address() env.Endpoint
	// Do calls f between two events of the process, and then Flush. It returns when both have
	// returned.
	Do(f func())
	// Stop ends the process abruptly, as much like a crash as the implementation allows.
	Stop()
	// Restart stops the process as Stop does. Then it starts another one with the same address and
	// what is left on the disk. Only nodes restart.
	Restart(start Start)
}

// Run runs all conformance tests against an implementation of package env. newWorld must create a
// fresh instance for each test, and clean up after it with t.Cleanup.
func Run(t *testing.T, newWorld func(t *testing.T) World) {
	RunLocal(t, newWorld)
	run(t, newWorld, slices.Concat(networkTests, lenderTests))
}

// RunLocal runs only the tests of Disk, Clock and Workers, which send nothing. So the world's network may be
// nil, and Client and Nowhere are not called.
func RunLocal(t *testing.T, newWorld func(t *testing.T) World) {
	run(t, newWorld, slices.Concat(diskTests, restartTests, clockTests, workerTests))
}

func run(t *testing.T, newWorld func(t *testing.T) World, tests []test) {
	for _, c := range tests {
		t.Run(c.name, func(t *testing.T) { c.run(t, newWorld(t)) })
	}
}

type test struct {
	name string
	run  func(*testing.T, World)
}
