package broker

import (
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/journal"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/trace"
)

// self has the data that all parts of a node share.
type self struct {
	cfg    Config
	limits *limits.Node
	clock  *nodeClock
	trace  trace.Sink
	// identity and journal are set once the node has found out which node of which cluster it is.
	identity bootstrap.Identity
	journal  *journal.Journal
	// proven: the node may act at its configured address (see claim). Until then it sends no raft
	// message, and does not announce the address.
	proven bool
	// serving: the node belongs to a cluster, and its replicas are open.
	serving bool
	// failed is the reason why the node cannot continue. It is nil while the node can continue.
	failed error
}

// Fail stops the node. From then on, the node sends and acknowledges nothing. Only the first error
// is kept.
func (s *self) Fail(err error) {
	if s.failed == nil {
		s.failed = err
		s.trace(trace.Event{Level: trace.Fatal, Name: "node failed", Detail: err.Error()})
	}
}
