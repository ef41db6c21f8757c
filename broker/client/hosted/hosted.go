// Package hosted is the seam through which sim/simtest runs a client.Client on a simulated machine.
// It keeps that seam out of the API of package client.
//
// This package is not a stable API.
package hosted

import (
	"context"

	"github.com/reprise-mq/reprise/broker/env"
)

// NewClient is a func(client.Config, Host) (*client.Client, error). Package client sets it. The type
// cannot be named here, because that package imports this one.
var NewClient any

// Driver runs a client's core. The methods are those of osenv.Driver.
type Driver interface {
	Clock() env.Clock
	Start(env.Process)
	Stop()
	Do(func()) bool
	Post(func()) bool
}

// Scheduler decides the order in which a client's callers run.
type Scheduler interface {
	// Yield lets the goroutines that the core has just woken run until they block. Only the driver's
	// goroutine may call it, and it must hold no lock.
	Yield()
	// PostWhenDone posts f to the driver when ctx ends; see context.AfterFunc.
	PostWhenDone(ctx context.Context, f func()) (stop func() bool)
	// Called announces a call that may fail without blocking. A loop of such calls stops virtual time.
	Called()
}

// Host is a simulated machine.
type Host struct {
	Driver    Driver
	Scheduler Scheduler
	Network   env.Network
	// Seed determines the client's random choices.
	Seed uint64
}
