package story

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// recordPath describes the way of the failure's record or log entry: from the producer, through the
// replicas' disks, to the readers. It also describes other records that appear at the same offset.
type recordPath struct {
	*facts
	// rival is another record that was acknowledged at the failure's offset; see findRival.
	rival histories.Value
	// refused[m] is true if message m is a produce request that got an error.
	refused map[uint64]bool
	told    tally
}

func newRecordPath(f *facts) *recordPath {
	r := &recordPath{facts: f, refused: make(map[uint64]bool), told: tally{}}
	r.rival = r.findRival()
	for i := range f.recording.Events {
		if e := &f.recording.Events[i]; e.Responds(recording.Produce) && len(e.Parts) > 0 && e.Parts[0].Offset < 0 {
			r.refused[e.Answers] = true
		}
	}
	return r
}

// nameIn returns the words for the failure's record or log entry, if p is about it. Otherwise it
// returns "".
func (r *recordPath) nameIn(e *recording.Event, p *recording.Part) (name string) {
	switch {
	case slices.Contains(p.Values, r.about.record):
		name = "record " + recording.RecordName(r.about.record)
		if p.First > 0 && p.First == p.Last {
			name = fmt.Sprintf("%s (entry %d)", name, p.First)
		}
	case r.about.Index > 0 && p.First <= r.about.Index && r.about.Index <= p.Last:
		name = fmt.Sprintf("entry %d of %s", r.about.Index, p.Partition)
		if len(p.Values) > 0 && p.First == p.Last {
			name = fmt.Sprintf("record %s (entry %d of %s)", recording.RecordName(p.Values[0]), p.Last, p.Partition)
		}
	case r.about.Has(oracle.Syncs) && r.about.names(e.Host) && e.Kind != recording.Sent && p.First > 0 && p.Last+1 == r.about.Index:
		name = fmt.Sprintf("%s up to entry %d", p.Partition, p.Last)
	}
	return name
}

// step describes what happens to the record or log entry in an event, and returns the event's
// relevance score. name comes from nameIn.
func (r *recordPath) step(e *recording.Event, p *recording.Part, name string) (string, int) {
	switch e.Kind {
	case recording.Wrote:
		if r.about.lyingDisks {
			return r.told.once(most, fmt.Sprintf("%s writes %s; its disk will confirm the fsync, but only caches the data", e.Host, name))
		}
		return r.told.lowerIfRepeated(r.diskWorth(), fmt.Sprintf("%s writes %s to its disk", e.Host, name))
	case recording.Synced:
		return r.told.lowerIfRepeated(r.diskWorth(), fmt.Sprintf("%s has synced %s", e.Host, name))
	}
	lost := ""
	if !r.arrived[e.Message] {
		lost = ", and the message is lost"
	}
	switch {
	case e.Asks(recording.Produce):
		return r.produce(e, name, lost)
	case e.Responds(recording.Produce):
		if p.Offset == histories.NoOffset {
			return r.told.lowerIfRepeated(some, fmt.Sprintf("%s answers %s: %s", e.Host, e.Peer, p.Text))
		}
		return r.told.lowerIfRepeated(most, fmt.Sprintf("%s acknowledges %s at offset %d%s", e.Host, name, p.Offset, lost))
	case e.Responds(recording.Fetch):
		return r.told.lowerIfRepeated(aLot, fmt.Sprintf("%s reads %s from %s%s", e.Peer, name, e.Host, lost))
	}
	if p.First == 0 { // an answer to an append
		return r.told.once(r.replicationWorth(e), fmt.Sprintf("%s tells %s that it has %s%s", e.Host, e.Peer, name, lost))
	}
	if len(r.witness) > 0 {
		return "", 0 // omit the append: the followers' disk writes already show the replication
	}
	if p.First < p.Last {
		name += fmt.Sprintf(", among entries %d to %d,", p.First, p.Last)
	}
	return r.told.lowerIfRepeated(min(some, r.replicationWorth(e)), fmt.Sprintf("%s sends %s to %s%s", e.Host, name, e.Peer, lost))
}

// diskWorth returns the relevance score of a write or sync of the record that the failure is about.
// The score is low if the history checker found the failure, because an oracle would usually have
// caught a durability bug first.
func (r *recordPath) diskWorth() int {
	if len(r.witness) > 0 {
		return little
	}
	return aLot
}

// replicationWorth returns the relevance score of an append or its answer. It is low unless the
// failure is about a record, or about what one of the two nodes has synced.
func (r *recordPath) replicationWorth(e *recording.Event) int {
	if r.about.record >= 0 || r.about.Has(oracle.Syncs) && (r.about.names(e.Host) || r.about.names(e.Peer)) {
		return aLot
	}
	return little
}

// produce describes a produce request that carries the record involved in the failure, and returns
// its relevance score.
func (r *recordPath) produce(e *recording.Event, name, lost string) (string, int) {
	sequence := ""
	if e.Detail != "" {
		sequence = ", " + e.Detail
	}
	if r.told[name]++; r.told[name] > 1 {
		name += " again"
	}
	text := fmt.Sprintf("%s sends %s to %s%s%s", e.Host, name, e.Peer, sequence, lost)
	if r.refused[e.Message] {
		return r.told.lowerIfRepeated(some, text+"; the answer will be an error")
	}
	// r.answered is empty for runs saved by earlier releases, which do not link responses to
	// requests. In that case we cannot tell whether the request was answered.
	if lost == "" && len(r.answered) > 0 && r.answered[e.Message] == nil && e.At < r.endTime()-unfinished {
		text += ", and gets no answer"
	}
	return r.told.lowerIfRepeated(most, text)
}

// otherRecord describes a response that has a different record at the offset involved in the
// failure, and returns its relevance score.
func (r *recordPath) otherRecord(e *recording.Event, p *recording.Part) (string, int) {
	offset := r.about.offset
	if offset < 0 || e.Kind != recording.Sent || p.Offset < 0 || offset < p.Offset || int64(offset-p.Offset) >= int64(len(p.Values)) {
		return "", 0
	}
	name := "record " + recording.RecordName(p.Values[offset-p.Offset])
	switch {
	case e.Responds(recording.Produce):
		return r.told.lowerIfRepeated(most, fmt.Sprintf("%s acknowledges %s at offset %d", e.Host, name, offset))
	case e.Responds(recording.Fetch):
		return r.told.lowerIfRepeated(aLot, fmt.Sprintf("%s reads %s at offset %d from %s", e.Peer, name, offset, e.Host))
	}
	return "", 0
}

// findRival returns the record that was first acknowledged at the failure's offset, apart from the
// failure's own record. It returns histories.Unreadable if there is none.
func (r *recordPath) findRival() histories.Value {
	for i := range r.recording.Events {
		e := &r.recording.Events[i]
		if !e.Responds(recording.Produce) || len(e.Parts) == 0 || r.about.record < 0 {
			continue
		}
		p := &e.Parts[0]
		nth := int(r.about.offset - p.Offset)
		if p.Partition == r.about.partition && p.Offset >= 0 && nth >= 0 && nth < len(p.Values) && !slices.Contains(p.Values, r.about.record) {
			return p.Values[nth]
		}
	}
	return histories.Unreadable
}

// otherProduce describes a produce request that carries r.rival, or that takes the failure's record
// to another partition. It also returns the relevance score, which is 0 for other events.
func (r *recordPath) otherProduce(e *recording.Event) (string, int) {
	if !e.Asks(recording.Produce) || len(e.Parts) == 0 || r.about.record < 0 || r.refused[e.Message] {
		return "", 0
	}
	p := &e.Parts[0]
	place, elsewhere := p.Partition, p.Partition != r.about.partition
	if elsewhere {
		place = "another partition, " + place
	}
	if r.rival >= 0 && slices.Contains(p.Values, r.rival) || elsewhere && slices.Contains(p.Values, r.about.record) {
		return r.told.lowerIfRepeated(most, fmt.Sprintf("%s sends %s, to %s for %s", e.Host, p.Text, e.Peer, place))
	}
	return "", 0
}
