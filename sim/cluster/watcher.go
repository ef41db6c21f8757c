package cluster

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Watcher sees the events of one broker process in the order in which that has them. The Kafka gateway
// counts as a client.
type Watcher interface {
	// Received is called before the broker handles a message.
	Received(from env.Endpoint, m *api.Message)
	Sent(to env.Endpoint, m *api.Message)
	// Handled follows Received. It, Lost, Woke and Flushed are called after the event.
	Handled()
	Lost(peer env.Endpoint)
	Woke()
	Flushed()
}

type unwatched struct{}

func (unwatched) Received(env.Endpoint, *api.Message) {}
func (unwatched) Sent(env.Endpoint, *api.Message)     {}
func (unwatched) Handled()                            {}
func (unwatched) Lost(env.Endpoint)                   {}
func (unwatched) Woke()                               {}
func (unwatched) Flushed()                            {}

// Stopping reports whether the node was asked to shut down.
func (n *Node) Stopping() bool { return n.stopping }
