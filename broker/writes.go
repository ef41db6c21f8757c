package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/jobs"
	"github.com/reprise-mq/reprise/broker/meta"
)

// checkedWrite is a request with batches.
type checkedWrite struct {
	client env.Endpoint
	bytes  int
	// plain: check needs no codec.
	plain bool
	// check does all the work on the bytes. It may run beside the loop, so it must not touch the node.
	check func(*batch.Checker)
	// Either decide or refuse ends the write.
	decide func(*group)
	refuse func(*api.Error)
}

// write checks and decides a write to a partition that this node leads. The writes of a client are
// decided in their order.
func (h *handlers) write(g *group, w checkedWrite) {
	owner, stepBytes := jobs.Owner(w.client), 0
	if h.carriesLarge(g) {
		stepBytes = h.limits.CheckBytes
	}
	switch {
	case h.jobs.BytesOf(owner) == 0 && w.plain && w.bytes < h.limits.JobBytes:
		w.check(&h.checker)
		w.decide(g)
	case !h.jobs.HasRoom(owner, h.limits.UncheckedBytes):
		w.refuse(api.Errorf(api.Code_OVERLOADED, "node %d has %d bytes of batches to check; retry after a pause", h.identity.Node, h.jobs.Bytes()))
	default:
		h.jobs.Add(owner, jobs.Job{
			Bytes: w.bytes,
			Large: !w.plain && w.bytes > h.limits.CheckBytes,
			Work:  func(c *batch.Checker) { c.StepBytes = stepBytes; w.check(c) },
			Done:  func() { h.decideLater(g.id, w) },
		})
	}
}

// carriesLarge reports whether all nodes read batches of batch.LargestBytes. Either log may know it first.
func (h *handlers) carriesLarge(g *group) bool {
	return max(g.machine.level(), h.meta.state.Level()) >= api.SettingsLevel
}

// decideLater decides a write after its job, during which the partition may have lost its leader.
func (h *handlers) decideLater(id api.GroupID, w checkedWrite) {
	if p := h.meta.state.PartitionOf(id); p != nil {
		h.withLeader(p, w.refuse, w.decide)
	} else {
		w.refuse(h.directory.notLeaderError(id))
	}
}

// expectLargeBatches readies the journal for direct writes as soon as a topic allows large batches. Later,
// the first of them would pass the journal, and its conversion would copy them all again.
func (n *Node) expectLargeBatches() {
	applied, state := n.meta.group.replica.Applied(), n.meta.state
	if applied == n.sizesSeen || n.journal.ExpectsExtents() || n.cfg.DirectBytes == 0 || state.Level() < api.SettingsLevel {
		return
	}
	n.sizesSeen = applied
	for _, t := range state.Topics() {
		if limit, set := state.Config(t, meta.MaxMessageBytes); set && limit > int64(n.limits.LargeEntryBytes) {
			n.journal.ExpectExtents()
			return
		}
	}
}
