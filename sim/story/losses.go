package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Loss is the acknowledged records that one partition has lost to one fault.
type Loss struct {
	Partition string `json:"partition"`
	// Values[i] was acknowledged at Offsets[i].
	Offsets []api.Offset      `json:"offsets"`
	Values  []histories.Value `json:"values"`
	// From and To are the times of the first and the last acknowledgement.
	From histories.Time `json:"from_ns"`
	To   histories.Time `json:"to_ns"`
	// Leader, such as "node 2", and Fault are empty if the history leaves them in doubt.
	Leader string  `json:"leader,omitempty"`
	Fault  *Strike `json:"fault,omitempty"`
}

// Strike is a fault in a history.
type Strike struct {
	Name   string         `json:"name"`
	Target string         `json:"target"`
	At     histories.Time `json:"at_ns"`

	begun, ended histories.Index
}

// String names the fault and the records. It shortens long lists.
func (l Loss) String() string {
	cause, leader := "no fault is known to have", ""
	if f := l.Fault; f != nil {
		cause = fmt.Sprintf("%s at %s", faultName(f.Name, f.Target), millis(int64(f.At/1000)))
	}
	if l.Leader != "" {
		leader = " by " + l.Leader
	}
	records := make([]histories.Record, len(l.Offsets))
	for i, offset := range l.Offsets {
		records[i].Offset = offset
	}
	return printable(fmt.Sprintf("%s lost %d in %s: %s (%s), acknowledged%s from %s to %s", cause, len(records), l.Partition, offsets(records),
		recording.Naming(recording.ByValue).Records(l.Values), leader, millis(int64(l.From/1000)), millis(int64(l.To/1000))))
}

// Losses returns all acknowledged records that the checker has found lost or unseen, allowed or not, in the
// order of the faults that lost them.
func Losses(h *histories.History, r *checker.Report) (all []Loss) {
	logs := make(map[string]*lossyLog)
	for _, a := range slices.Concat(r.Anomalies, r.Allowed) {
		if place := Place(a.Topic, a.Partition); a.Name == checker.LostWrite || a.Name == checker.Unseen {
			logs[place] = cmp.Or(logs[place], &lossyLog{missing: make(map[histories.Value]bool)})
			for _, v := range append([]histories.Value{a.Value}, a.MoreLost...) {
				logs[place].missing[v] = true
			}
		}
	}
	if len(logs) == 0 {
		return nil
	}
	strikes := readNotes(h, logs)
	for o := range Completed(h) {
		if log := logs[Place(o.Call.Topic, o.Call.Partition)]; log != nil && o.Outcome == histories.Ok {
			log.acknowledge(&o)
		}
	}
	for _, place := range slices.Sorted(maps.Keys(logs)) {
		all = append(all, logs[place].losses(h, place, strikes)...)
	}
	when := func(l Loss) histories.Time { return cmp.Or(l.Fault, &Strike{At: l.From}).At }
	slices.SortStableFunc(all, func(a, b Loss) int { return cmp.Compare(when(a), when(b)) })
	return all
}

// lossyLog is a partition that has lost records.
type lossyLog struct {
	missing map[histories.Value]bool
	// leaders[i] was noted at the event elected[i], and differs from the one before.
	leaders []string
	elected []histories.Index
	// kept has each surviving record that raised the highest acknowledged offset.
	lost, kept []acknowledgement
}

type acknowledgement struct {
	offset api.Offset
	value  histories.Value
	at     histories.Index
}

// readNotes gives the logs their leaders, and returns the faults.
func readNotes(h *histories.History, logs map[string]*lossyLog) (strikes []*Strike) {
	for _, e := range h.Notes() {
		switch n := e.Note; {
		case n.Op == histories.Leader:
			log, node := logs[Place(n.Topic, n.Partition)], fmt.Sprint("node ", n.Node)
			if log != nil && (log.leaders == nil || log.leaders[len(log.leaders)-1] != node) {
				log.leaders, log.elected = append(log.leaders, node), append(log.elected, e.Index)
			}
		case n.Op != histories.Fault:
		case n.Phase == histories.Point:
			strikes = append(strikes, &Strike{n.Name, n.Target, e.Time, e.Index, e.Index})
		case n.Phase == histories.Begin:
			strikes = append(strikes, &Strike{n.Name, n.Target, e.Time, e.Index, histories.Never})
		default:
			for _, s := range strikes {
				if s.Name == n.Name && (n.Target == "" || n.Target == s.Target) {
					s.ended = min(s.ended, e.Index)
				}
			}
		}
	}
	return strikes
}

func (l *lossyLog) acknowledge(o *histories.Operation) {
	for i, v := range o.Call.Values {
		a := acknowledgement{o.Answer.Offset + api.Offset(i), v, o.Completed}
		if l.missing[v] {
			l.lost = append(l.lost, a)
		} else if o.Call.Txn == 0 && (l.kept == nil || a.offset > l.kept[len(l.kept)-1].offset) { // nobody misses an aborted record
			l.kept = append(l.kept, a)
		}
	}
}

// losses groups the lost records. Consecutive offsets share the fate of the first, because a deposed leader
// may go on acknowledging after its successor was noted.
func (l *lossyLog) losses(h *histories.History, partition string, strikes []*Strike) (all []Loss) {
	slices.SortStableFunc(l.lost, func(a, b acknowledgement) int {
		return cmp.Or(cmp.Compare(l.reign(a), l.reign(b)), cmp.Compare(a.offset, b.offset))
	})
	var loss *Loss
	for i, a := range l.lost {
		at := h.Events[a.at].Time
		if i == 0 || a.offset != l.lost[i-1].offset+1 {
			leader, fault := l.blame(a, strikes)
			known := slices.IndexFunc(all, func(x Loss) bool { return x.Leader == leader && x.Fault == fault })
			if known < 0 {
				known, all = len(all), append(all, Loss{Partition: partition, From: at, Leader: leader, Fault: fault})
			}
			loss = &all[known]
		}
		loss.Offsets, loss.Values = append(loss.Offsets, a.offset), append(loss.Values, a.value)
		loss.From, loss.To = min(loss.From, at), max(loss.To, at)
	}
	return all
}

// reign returns the index of the last leader that was noted before an acknowledgement, or -1.
func (l *lossyLog) reign(a acknowledgement) int {
	next, _ := slices.BinarySearch(l.elected, a.at)
	return next - 1
}

// blame returns who acknowledged a lost record, and the fault on that node that was under way or came next.
// A fault cuts off the end of a log, so it must begin before a surviving record gets that offset or a later one.
func (l *lossyLog) blame(a acknowledgement, strikes []*Strike) (leader string, fault *Strike) {
	reign, passed := l.reign(a), histories.Never
	if reign < 0 {
		return "", nil
	}
	if i, _ := slices.BinarySearchFunc(l.kept, a.offset, func(k acknowledgement, o api.Offset) int { return cmp.Compare(k.offset, o) }); i < len(l.kept) {
		passed = l.kept[i].at
	}
	during := func(reign int) *Strike {
		for _, s := range strikes {
			deposed := reign+1 < len(l.elected) && l.elected[reign+1] < s.begun
			if reign < len(l.leaders) && s.Target == l.leaders[reign] && s.ended > a.at && s.begun < passed && !deposed {
				return s
			}
		}
		return nil
	}
	if fault = during(reign); fault != nil && fault.begun < a.at && during(reign+1) != nil {
		return "", nil // notes lag, so the next leader may have acknowledged the record and lost it
	}
	return l.leaders[reign], fault
}
