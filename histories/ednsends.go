package histories

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// sendOutcomes returns the outcome that Jepsen gets for each acknowledged produce, by its completion.
// Jepsen expects somebody to read every send that is :ok. So a send of a transaction has the outcome
// of the commit, and one that was deleted unread is unknown.
func sendOutcomes(h *History, operations []Operation) map[Index]Kind {
	commits, read, deleted := make(map[Txn]Kind), make(map[Value]bool), findDeletions(h, operations)
	for i := range operations {
		o := &operations[i]
		if o.Call.Commit && o.Outcome != Fail && commits[o.Call.Txn] != Ok {
			commits[o.Call.Txn] = o.Outcome
		}
		if o.Outcome == Ok {
			for _, r := range o.Answer.Records {
				read[r.Value] = true
			}
		}
	}
	outcomes := make(map[Index]Kind)
	for i := range operations {
		o := &operations[i]
		unread := slices.IndexFunc(o.Call.Values, func(v Value) bool { return !read[v] })
		switch c := o.Call; {
		case c.Op != Produce || o.Outcome != Ok:
		case c.Txn != 0 && commits[c.Txn] != Ok:
			outcomes[o.Completed] = cmp.Or(commits[c.Txn], Fail)
		case unread >= 0 && deleted.has(place{c.Topic, c.Partition}, o.Answer.Offset+api.Offset(unread)):
			outcomes[o.Completed] = Info
		default:
			outcomes[o.Completed] = Ok
		}
	}
	return outcomes
}

// deletions says which records may have been deleted on purpose.
type deletions struct {
	// topics has the deleted and the compacted topics, and trimmed those that may lose their oldest
	// records. "" stands for all.
	topics, trimmed map[string]bool
	// starts has the highest log start that an answer showed.
	starts map[place]api.Offset
}

func findDeletions(h *History, operations []Operation) deletions {
	d := deletions{make(map[string]bool), make(map[string]bool), make(map[place]api.Offset)}
	for _, e := range h.Notes() {
		switch e.Op {
		case Retention:
			d.trimmed[e.Note.Topic] = true
		case Compaction:
			d.topics[e.Note.Topic] = true
		}
	}
	for i := range operations {
		o := &operations[i]
		here := place{o.Call.Topic, o.Call.Partition}
		switch {
		case o.Outcome == Fail:
		case o.Call.Op == DeleteTopic:
			d.topics[here.topic] = true
		case o.Call.Op == DeleteRecords:
			d.trimmed[here.topic] = true
		case o.Outcome == Ok && o.Call.Op == ListOffsets && o.Call.Spec == api.OffsetSpec_EARLIEST:
			d.starts[here] = max(d.starts[here], o.Answer.Offset)
		}
		if o.Answer != nil {
			d.starts[here] = max(d.starts[here], o.Answer.LogStart)
		}
	}
	return d
}

func (d deletions) has(here place, offset api.Offset) bool {
	return d.topics[""] || d.topics[here.topic] || (d.trimmed[""] || d.trimmed[here.topic]) && offset < d.starts[here]
}
