package replica

import (
	"github.com/reprise-mq/reprise/broker/segment"
	"github.com/reprise-mq/reprise/broker/trace"
)

func (r *Replica) summarizes() bool { return r.cfg.Summarizes != nil && r.cfg.Summarizes() }

// prepareSummary saves the state at the start of a checkpoint, if a summary is due. Call write when the
// checkpoint is durable.
func (r *Replica) prepareSummary() (write func()) {
	store := r.store
	if !r.summarizes() || !store.SummaryDue() {
		return func() {}
	}
	index := store.Last()
	summary := store.Summarize(segment.State{
		Index: index, Term: r.appliedTerm, Next: store.Next(), Conf: r.conf, ConfIndex: r.confIndex, Machine: r.machine.Save(),
	})
	return func() {
		if !r.closed && r.store == store {
			store.WriteSummary(summary)
			r.traceEvent(trace.Mark, "summary written", index)
		}
	}
}
