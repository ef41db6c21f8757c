package world

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
)

// Watcher is called at the moment of each event. It must not call the world.
type Watcher interface {
	DiskWatcher
	NetworkWatcher
	ProcessWatcher
}

// DiskWatcher gets the calls of disk.Watcher, for the disks of all hosts.
type DiskWatcher interface {
	Called(host env.Endpoint, op disk.Operation)
	Durable(host env.Endpoint, op disk.Operation)
	SyncFailed(host env.Endpoint, name string, err error)
}

// NetworkWatcher sees the messages between hosts.
type NetworkWatcher interface {
	// Sent: a process passes a message to the network. A client is named by its connection, a node
	// by its host's name, whatever its address. Every message has its own number.
	Sent(from, to env.Endpoint, message *api.Message, number uint64)
	// Delivered: a frame reaches a running host. If the sender is a client, from is the name of its
	// connection. number is the message id that was passed to Sent.
	Delivered(from, to env.Endpoint, frame []byte, number uint64)
	// DroppedByCut: a network partition between two hosts drops a message or breaks a connection.
	DroppedByCut(from, to env.Endpoint)
}

// ProcessWatcher sees the processes of all hosts.
type ProcessWatcher interface {
	// Returned: a process has finished handling an event. Checks that compare its messages with its
	// disk wait for this, because a handler may send a message before it does the matching write.
	Returned(host env.Endpoint)
	// Started: a host's process begins.
	Started(host env.Endpoint)
	// Stopped: a host's process has ended, no matter how.
	Stopped(host env.Endpoint)
}

// Unwatched is a Watcher that ignores all events. Embed it to watch only some of them.
type Unwatched struct{}

// Called does nothing.
func (Unwatched) Called(env.Endpoint, disk.Operation) {}

// Durable does nothing.
func (Unwatched) Durable(env.Endpoint, disk.Operation) {}

// SyncFailed does nothing.
func (Unwatched) SyncFailed(env.Endpoint, string, error) {}

// Sent does nothing.
func (Unwatched) Sent(_, _ env.Endpoint, _ *api.Message, _ uint64) {}

// Delivered does nothing.
func (Unwatched) Delivered(_, _ env.Endpoint, _ []byte, _ uint64) {}

// DroppedByCut does nothing.
func (Unwatched) DroppedByCut(_, _ env.Endpoint) {}

// Returned does nothing.
func (Unwatched) Returned(env.Endpoint) {}

// Started does nothing.
func (Unwatched) Started(env.Endpoint) {}

// Stopped does nothing.
func (Unwatched) Stopped(env.Endpoint) {}
