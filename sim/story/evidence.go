package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// fetchBehindRead applies if the operation that the checker blames is a read. It finds the
// fetch that brought the failure's record to that read. The fetch shows whether the client asked
// for the wrong thing or the node answered wrongly.
func fetchBehindRead(f *facts) []candidate {
	if len(f.witness) == 0 {
		return nil
	}
	read, client := f.about.culprit, ""
	call := findCall(f.history, read)
	for i := f.end - 1; i >= 0 && call.Op == histories.Fetch; i-- {
		e := &f.recording.Events[i]
		if e.Kind == recording.Told && e.Index == read {
			client = e.Host
		}
		q := f.answered[e.Answers]
		if q == nil || q.Host != client || !q.Asks(recording.Fetch) || len(q.Parts) == 0 || len(e.Parts) == 0 || !slices.Contains(e.Parts[0].Values, f.about.record) {
			continue
		}
		p := &q.Parts[0]
		text := fmt.Sprintf("%s answers a request of %s for %s %s", e.Host, client, p.Partition, p.Text)
		if meant := Place(call.Topic, call.Partition); meant != p.Partition {
			text += "; but the application asked its client for " + meant
		}
		return []candidate{{event: i, text: text, worth: most}}
	}
	return nil
}

// laterCommit returns the event in which a refused record is committed after all, or a duplicate for
// the second time. It returns nothing if the commit comes before the event at which the run failed.
func laterCommit(f *facts) []candidate {
	s := &f.about
	refused := slices.ContainsFunc(f.witness, func(i histories.Index) bool {
		return f.history.Events[i].Kind == histories.Fail && f.history.Events[i].Op != histories.EndTxn
	})
	if s.record < 0 || s.offset < 0 || !refused && !s.twiceInLog() {
		return nil
	}
	i := firstApplied(f)
	if i < f.end {
		return nil
	}
	return []candidate{{event: i, text: "afterwards " + commitWords(f, &f.recording.Events[i])}}
}

// commitWords describes the event in which a replica applies the failure's record.
func commitWords(f *facts, e *recording.Event) string {
	s := &f.about
	return fmt.Sprintf("record %s is committed: %s, %s in term %d, applies it at offset %d", recording.RecordName(s.record), e.Host, e.State.Role, e.State.Term, s.offset)
}

// firstApplied returns the first event in which a replica applies the failure's offset, or -1.
func firstApplied(f *facts) int {
	return slices.IndexFunc(f.recording.Events, func(e recording.Event) bool {
		return e.State != nil && e.State.Offset > f.about.offset && f.recording.Partition(e.State.Group) == f.about.partition
	})
}
