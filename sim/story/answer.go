package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// responses maps an operation of the history to the name of its API request, where the two names
// differ.
var responses = map[histories.Op]recording.Request{
	histories.Commit: recording.CommitOffsets, histories.FetchOffset: recording.FetchOffsets, histories.EndTxn: recording.EndTransaction,
	histories.Acquire: recording.Fetch,
}

// findResponse takes the index of the event at which a client's operation completed. It returns the
// index of the event in which a node sent the response, or -1 if there is none.
func findResponse(f *facts, i int) int {
	e := &f.recording.Events[i]
	call, end := findCall(f.history, e.Index), &f.history.Events[e.Index]
	kind := cmp.Or(responses[call.Op], recording.Request(call.Op.String()))
	arrived := make(map[uint64]bool)
	for ; i >= 0; i-- {
		switch m := &f.recording.Events[i]; {
		case m.Kind == recording.Arrived && m.Host == e.Host:
			arrived[m.Message] = true
		case m.Kind == recording.Asked && f.history.Events[m.Index].Process == end.Process:
			return -1
		case m.Call == nil || !arrived[m.Message]:
		case len(m.Parts) > 0 && m.Parts[0].Partition != Place(call.Topic, call.Partition):
		case end.Kind != histories.Ok:
			// The error may come from an auxiliary request, such as one for metadata.
			if m.Call.Response && m.Call.Code == end.Code {
				return i
			}
		case m.Responds(kind):
			return i
		}
	}
	return -1
}

// doubtfulResponse finds the response that is probably wrong: the response to the operation
// that the checker blames. It returns the event that sent this response, or -1. It
// returns -1 for fetched records and for acknowledged writes, because these usually only reveal an
// earlier mistake.
func doubtfulResponse(f *facts) int {
	if len(f.witness) == 0 {
		return -1
	}
	last := &f.history.Events[f.about.culprit]
	i := slices.IndexFunc(f.recording.Events, func(e recording.Event) bool { return e.Kind == recording.Told && e.Index == last.Index })
	wrote := last.Kind == histories.Ok && (last.Op == histories.Commit || last.Op == histories.Produce || last.Op == histories.EndTxn)
	if i < 0 || wrote || last.Answer != nil && len(last.Answer.Records) > 0 {
		return -1
	}
	return findResponse(f, i)
}

// circumstances says what a node knew when it sent the response in event i, and whether it was
// behind other nodes.
func circumstances(f *facts, r *replicas, i int) string {
	e := &f.recording.Events[i]
	text := fmt.Sprintf("%s answers %s%s", e.Host, e.Peer, responseDelay(f, i))
	own := r.state(e.Host)
	// A response that names no partition may have nothing to do with this replica.
	if own == nil || len(e.Parts) == 0 {
		return text
	}
	text += fmt.Sprintf("; it is %s in term %d, and has applied %d of its %d entries", own.Role, own.Term, own.Applied, own.Written)
	return text + r.newerLeaders(own)
}

// responseDelay says how long a node took for the response in event i, and from which nodes it received
// messages meanwhile. It returns "" if the request is not in the recording.
func responseDelay(f *facts, i int) string {
	r := f.recording
	e := &r.Events[i]
	fromNode := func(m recording.Event) bool {
		return m.Kind == recording.Arrived && m.Host == e.Host && recording.IsNode(m.Peer)
	}
	heard := make(map[string]bool)
	for ; i >= 0; i-- {
		switch m := &r.Events[i]; {
		case m.Kind != recording.Arrived || m.Host != e.Host:
		case m.Message == e.Answers && !slices.ContainsFunc(r.Events[:i], fromNode):
			return "" // the node is alone in its cluster
		case m.Message == e.Answers:
			from := "no other node"
			if len(heard) > 0 {
				from = strings.Join(slices.Sorted(maps.Keys(heard)), " and ")
			}
			return fmt.Sprintf(" %s after the request came, having heard from %s in between", millis(r.Micros(e)-r.Micros(m)), from)
		case fromNode(*m):
			heard[m.Peer] = true
		}
	}
	return ""
}

// witnessOperation describes event i, the end of an operation that proves the failure.
func witnessOperation(f *facts, i int) string {
	e := &f.recording.Events[i]
	text := e.Host + " " + Testimony(f.history, e.Index, f.about.anomaly, recording.RecordName)
	if sent := findResponse(f, i); sent >= 0 {
		text = fmt.Sprintf("%s (%s answered)", text, f.recording.Events[sent].Host)
	}
	return text
}
