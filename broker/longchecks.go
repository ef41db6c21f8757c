package broker

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// checkPause is the time between two steps of a long check, in which the node takes other events.
const checkPause = env.Millisecond

// longChecks holds the writes whose batch takes too long to decompress at once. One is checked at a time.
type longChecks struct {
	// queue also has the later writes of the same client to the same partition, which must not overtake.
	queue []*checkedWrite
	// bytes is the sum of their weights.
	bytes int
}

// checkedWrite is a request with a batch.
type checkedWrite struct {
	client env.Endpoint
	// weight is at least the size of the batch.
	weight int
	refuse func(*api.Error)
	// try checks the batch and handles the request. If the check is unfinished, it does nothing.
	try func(*group)

	group api.GroupID
	scan  *batch.Scan
}

// write tries a write to a partition that this node leads, and again when a long check is complete.
func (h *handlers) write(g *group, w checkedWrite) {
	w.group = g.id
	precedes := func(other *checkedWrite) bool { return other.group == w.group && other.client == w.client }
	if slices.ContainsFunc(h.checks.queue, precedes) || h.checker.Busy() && h.converts(g) || !h.tryWrite(&w, g) {
		h.holdWrite(w)
	}
}

// tryWrite returns false if the write needs its scan first. Only a scan accepts more than earlier
// releases can read, so it waits for the cluster level.
func (h *handlers) tryWrite(w *checkedWrite, g *group) bool {
	if h.checker.StepBytes = 0; h.carriesLarge(g) {
		h.checker.StepBytes = h.limits.CheckBytes
	}
	h.checker.Resume(w.scan)
	w.try(g)
	w.scan = h.checker.Unfinished()
	h.checker.Resume(nil)
	return w.scan == nil
}

// carriesLarge reports whether all nodes read batches of batch.LargestBytes. Either log may know it first.
func (h *handlers) carriesLarge(g *group) bool {
	return max(g.machine.level(), h.meta.state.Level()) >= api.SettingsLevel
}

func (h *handlers) holdWrite(w checkedWrite) {
	const leastShare = 16 // of a step, because a tiny batch may be much work
	c := &h.checks
	if c.bytes >= h.limits.UncommittedBytes {
		w.refuse(api.Errorf(api.Code_OVERLOADED, "node %d has %v; retry after a pause", h.identity.Node, batch.ErrBusy))
		return
	}
	w.weight = max(w.weight, h.limits.CheckBytes/leastShare)
	if c.queue, c.bytes = append(c.queue, &w), c.bytes+w.weight; len(c.queue) == 1 {
		h.clock.callAfter(checkPause, h.stepCheck)
	}
}

func (h *handlers) stepCheck() {
	c := &h.checks
	if w := c.queue[0]; (w.scan == nil || w.scan.Step()) && h.retryWrite(w) {
		c.queue, c.bytes = slices.Delete(c.queue, 0, 1), c.bytes-w.weight
	}
	if len(c.queue) > 0 {
		h.clock.callAfter(checkPause, h.stepCheck)
	}
}

// retryWrite is tryWrite after a wait, in which the partition may have lost its leader.
func (h *handlers) retryWrite(w *checkedWrite) (ended bool) {
	p := h.meta.state.PartitionOf(w.group)
	if p == nil {
		w.refuse(h.directory.notLeaderError(w.group))
		return true
	}
	ended = true
	h.withLeader(p, w.refuse, func(g *group) { ended = h.tryWrite(w, g) })
	return ended
}
