package story

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// record describes what happens to the record or the log entry that the failure is about. It also
// returns the event's relevance score.
func (v *valuer) record(e *recording.Event, p *recording.Part) (string, int) {
	name := ""
	switch {
	case slices.Contains(p.Values, v.story.Record):
		name = "record " + recording.RecordName(v.story.Record)
		if p.First > 0 && p.First == p.Last {
			name = fmt.Sprintf("%s (entry %d)", name, p.First)
		}
	case v.about.entry > 0 && p.First <= v.about.entry && v.about.entry <= p.Last:
		name = fmt.Sprintf("entry %d of %s", v.about.entry, p.Partition)
		if len(p.Values) > 0 && p.First == p.Last {
			name = fmt.Sprintf("record %s (entry %d of %s)", recording.RecordName(p.Values[0]), p.Last, p.Partition)
		}
	case v.about.syncs && v.about.names(e.Host) && e.Kind != recording.Sent && p.First > 0 && p.Last+1 == v.about.entry:
		name = fmt.Sprintf("%s up to entry %d", p.Partition, p.Last)
	case v.story.Record < 0 && (v.story.Offset < 0 || len(p.Values) == 0):
		return v.background(e, p)
	default:
		return v.otherRecord(e, p)
	}
	switch e.Kind {
	case recording.Wrote:
		return v.lowerIfRepeated(v.ofDisks(), fmt.Sprintf("%s writes %s to its disk", e.Host, name))
	case recording.Synced:
		return v.lowerIfRepeated(v.ofDisks(), fmt.Sprintf("%s has synced %s", e.Host, name))
	}
	lost := ""
	if !v.arrived[e.Message] {
		lost = ", and the message is lost"
	}
	switch e.Text {
	case "produce":
		return v.produce(e, p, name, lost)
	case "produce answered":
		if p.Offset == histories.NoOffset {
			return v.lowerIfRepeated(some, fmt.Sprintf("%s answers %s: %s", e.Host, e.Peer, p.Text))
		}
		return v.lowerIfRepeated(most, fmt.Sprintf("%s acknowledges %s at offset %d%s", e.Host, name, p.Offset, lost))
	case "fetch answered":
		return v.lowerIfRepeated(aLot, fmt.Sprintf("%s reads %s from %s%s", e.Peer, name, e.Host, lost))
	}
	if p.First == 0 { // an answer to an append
		return v.once(v.ofReplication(e), fmt.Sprintf("%s tells %s that it has %s%s", e.Host, e.Peer, name, lost))
	}
	if len(v.witness) > 0 {
		return "", 0 // omit the append: the followers' disk writes already show the replication
	}
	if p.First < p.Last {
		name += fmt.Sprintf(", among entries %d to %d,", p.First, p.Last)
	}
	return v.lowerIfRepeated(min(some, v.ofReplication(e)), fmt.Sprintf("%s sends %s to %s%s", e.Host, name, e.Peer, lost))
}

// ofReplication returns the relevance score of an append or its answer. It is low unless the
// failure is about a record, or about what one of the two nodes has synced.
func (v *valuer) ofReplication(e *recording.Event) int {
	if v.story.Record >= 0 || v.about.syncs && (v.about.names(e.Host) || v.about.names(e.Peer)) {
		return aLot
	}
	return little
}

// produce describes a produce request that carries the record involved in the failure, and returns
// its relevance score.
func (v *valuer) produce(e *recording.Event, p *recording.Part, name, lost string) (string, int) {
	sequence := ""
	if i := strings.LastIndex(p.Text, ", "); i >= 0 {
		sequence = p.Text[i:]
	}
	if v.told[name]++; v.told[name] > 1 {
		name += " again"
	}
	text := fmt.Sprintf("%s sends %s to %s%s%s", e.Host, name, e.Peer, sequence, lost)
	if v.refused[e.Message] {
		return v.lowerIfRepeated(some, text+"; the answer will be an error")
	}
	// v.requests is empty for runs saved by earlier releases, which do not link responses to
	// requests. In that case we cannot tell whether the request was answered.
	if lost == "" && len(v.requests) > 0 && v.requests[e.Message] == nil && e.At < v.recording.Events[v.end-1].At-unfinished {
		text += ", and gets no answer"
	}
	return v.lowerIfRepeated(most, text)
}

// otherRecord describes a response that has a different record at the offset involved in the
// failure, and returns its relevance score.
func (v *valuer) otherRecord(e *recording.Event, p *recording.Part) (string, int) {
	offset := v.story.Offset
	if offset < 0 || e.Kind != recording.Sent || p.Offset < 0 || offset < p.Offset || int64(offset-p.Offset) >= int64(len(p.Values)) {
		return "", 0
	}
	name := "record " + recording.RecordName(p.Values[offset-p.Offset])
	switch e.Text {
	case "produce answered":
		return v.lowerIfRepeated(most, fmt.Sprintf("%s acknowledges %s at offset %d", e.Host, name, offset))
	case "fetch answered":
		return v.lowerIfRepeated(aLot, fmt.Sprintf("%s reads %s at offset %d from %s", e.Peer, name, offset, e.Host))
	}
	return "", 0
}
