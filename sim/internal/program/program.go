// Package program is the seam through which sim/simtest puts a user's program in the place of a plan's
// workload. It keeps that seam out of the API of package sim.
package program

import (
	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/cluster"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// Run is a func(*plan.Plan, sim.Options, Program) *sim.Result. Package sim sets it. The type cannot be
// named here, because that package imports this one.
var Run any

// Program is a user's program, as a run sees it.
type Program interface {
	// Configure changes the settings of a node.
	Configure(*broker.Config)
	// Play runs the program to its end, on a cluster whose nodes have joined.
	Play(Stage)
	// Sent is called with each message.
	Sent(from, to env.Endpoint, m *api.Message)
	// Brief reports whether a recording leaves out messages, writes and the states of replicas.
	Brief() bool
	// Logs is called once, before the checker. It returns the records of all partitions.
	Logs() *checker.Facts
}

// Stage is a run, as a program sees it.
type Stage struct {
	*testbed.Run
	Cluster *cluster.Cluster
	// Begin runs the world until the cluster is ready, and begins the phase with faults.
	Begin func()
	// Inject injects a fault into nodes now.
	Inject func(*plan.Fault)
	// Heal ends the phase with faults.
	Heal func()
	// Recovered reports whether all nodes serve, and all replicas have caught up.
	Recovered func() bool
}
