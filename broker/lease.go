package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// This file holds the lease, without which a node serves no partition. docs/design/cluster.md has the reasons.

// lease bounds the age of the metadata by which a node serves. The node renews it by a linearizable read of the
// meta group, and it lasts for Limits.Lease from the moment of the question. So whatever meta decides, every node
// that still serves has applied it that much later, also if nobody can reach the node.
type lease struct {
	*self
	meta *metaGroup
	// until is the end of the lease by the monotonic clock. It counts only once granted is set.
	until   env.Time
	granted bool
	// askAt is the earliest time of the next question.
	askAt env.Time
}

const (
	// leaseRenewals is how often a lease is renewed within its length. The rest of it outlasts a failover of meta.
	leaseRenewals = 4
	// leaseRetries is how often a question without an answer is repeated within that length.
	leaseRetries = 16
	// urgentTicks is the pause between the questions of a node without a lease. A node's first messages are often
	// lost, and a lost question takes over a second to time out.
	urgentTicks = 2
)

// holds reports whether the node may serve now. It reads the clock, because a paused process has missed its ticks.
func (l *lease) holds() bool { return l.granted && l.clock.source.Now() < l.until }

// renew asks for a new lease if that is due.
func (l *lease) renew() {
	asked := l.clock.source.Now()
	if asked < l.askAt || !l.serving || !l.meta.hasState() || l.meta.group.replica.Role().Leader == 0 {
		return
	}
	length := l.limits.Lease
	l.askAt = asked + urgentTicks*l.cfg.Tick
	if l.holds() {
		l.askAt = min(asked+length/leaseRetries, max(l.until, l.askAt))
	}

	l.meta.confirm(func(e *api.Error) {
		if e != nil {
			return
		}
		// The answer may have waited anywhere for any time, so only the question dates the metadata.
		l.until = max(l.until, asked+length)
		l.granted = true
		l.askAt = max(l.askAt, asked+length/leaseRenewals)
	})
}

// longest returns the time after which every lease that was granted by now has ended. It allows for clocks
// that are a tenth too slow on the holder's node, and a tenth too fast on this one.
func (l *lease) longest() api.Milliseconds {
	return api.Milliseconds((l.limits.Lease + l.limits.Lease/4) / env.Millisecond)
}

// refusal returns the error of a request that the node has not begun, because it has no lease.
func (l *lease) refusal() *api.Error {
	return api.Errorf(api.Code_NOT_LEADER,
		"node %d serves no partition until it has reached the leader of the meta group; retry after a pause", l.identity.Node)
}
