package story

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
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

// String names the fault, and the ranges in which the records lie.
func (l Loss) String() string { return printable(l.heading() + " " + l.ranges()) }

func (l Loss) heading() string {
	if l.Fault == nil {
		return "Records lost to no known fault:"
	}
	return fmt.Sprintf("Records lost to %s at %s:", faultName(l.Fault.Name, l.Fault.Target), millis(int64(l.Fault.At/1000)))
}

func (l Loss) ranges() string {
	return fmt.Sprintf("%d in %s, %s, %s, acknowledged by %s from %s to %s", len(l.Values), l.Partition, extent("offset", l.Offsets),
		extent("value", l.Values), cmp.Or(l.Leader, "an unknown node"), millis(int64(l.From/1000)), millis(int64(l.To/1000)))
}

func extent[T ~int64](noun string, numbers []T) string {
	switch low, high := slices.Min(numbers), slices.Max(numbers); {
	case low == high:
		return fmt.Sprint(noun, " ", low)
	case high-low < T(len(numbers)):
		return fmt.Sprintf("%ss %d to %d", noun, low, high)
	default:
		return fmt.Sprintf("%ss among %d to %d", noun, low, high)
	}
}

// LossLines returns a heading for each fault, and below it an indented line for each of its losses.
func LossLines(losses []Loss) (lines []string) {
	for i, l := range losses {
		if i == 0 || l.Fault != losses[i-1].Fault {
			lines = append(lines, l.heading())
		}
		lines = append(lines, "    "+l.ranges())
	}
	return lines
}

// Losses returns all acknowledged records that the checker has found lost or unseen, allowed or not, in the
// order of the faults that lost them.
func Losses(h *histories.History, r *checker.Report) (all []Loss) {
	logs := make(map[checker.Key]*lossyLog)
	for _, a := range slices.Concat(r.Anomalies, r.Allowed) {
		if a.Name == checker.LostWrite || a.Name == checker.Unseen {
			key := checker.Key{Topic: a.Topic, Partition: a.Partition}
			logs[key] = cmp.Or(logs[key], &lossyLog{missing: make(map[histories.Value]bool)})
			for _, v := range append([]histories.Value{a.Value}, a.MoreLost...) {
				logs[key].missing[v] = true
			}
		}
	}
	if len(logs) == 0 {
		return nil
	}
	strikes := readNotes(h, logs)
	readAcknowledgements(h, logs)
	for _, p := range r.Partitions {
		if key := (checker.Key{Topic: p.Topic, Partition: p.Partition}); logs[key] != nil {
			all = append(all, logs[key].losses(h, key.String(), strikes)...)
		}
	}
	when := func(l Loss) histories.Time { return cmp.Or(l.Fault, &Strike{At: math.MaxInt64}).At }
	slices.SortStableFunc(all, func(a, b Loss) int { return cmp.Compare(when(a), when(b)) })
	return all
}

// lossyLog is a partition that has lost records.
type lossyLog struct {
	missing map[histories.Value]bool
	// leaders[i] was noted at the event elected[i], and differs from the one before.
	leaders []string
	elected []histories.Index
	// unpassed is the end of lost that no surviving record has reached yet, in the order of offsets.
	lost, unpassed []acknowledgement
}

type acknowledgement struct {
	offset api.Offset
	value  histories.Value
	// at is its event, and passed that of the first acknowledgement of a surviving record at its offset or a later one.
	at, passed histories.Index
}

// readNotes gives the logs their leaders, and returns the faults.
func readNotes(h *histories.History, logs map[checker.Key]*lossyLog) (strikes []*Strike) {
	for _, e := range h.Notes() {
		switch n := e.Note; {
		case n.Op == histories.Leader:
			log, node := logs[checker.Key{Topic: n.Topic, Partition: n.Partition}], fmt.Sprint("node ", n.Node)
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

// readAcknowledgements gives the logs their lost records.
func readAcknowledgements(h *histories.History, logs map[checker.Key]*lossyLog) {
	committed := map[histories.Txn]bool{0: true} // nobody misses the records of other transactions
	each := func(visit func(*lossyLog, acknowledgement, histories.Txn)) {
		for o := range Completed(h) {
			c := o.Call
			if o.Outcome == histories.Ok && c.Commit {
				committed[c.Txn] = true
			} else if l := logs[checker.Key{Topic: c.Topic, Partition: c.Partition}]; o.Outcome == histories.Ok && l != nil {
				for i, v := range c.Values {
					visit(l, acknowledgement{o.Answer.Offset + api.Offset(i), v, o.Completed, histories.Never}, c.Txn)
				}
			}
		}
	}
	each(func(l *lossyLog, a acknowledgement, _ histories.Txn) {
		if l.missing[a.value] {
			l.lost = append(l.lost, a)
		}
	})
	each(func(l *lossyLog, a acknowledgement, txn histories.Txn) {
		if l.unpassed == nil {
			slices.SortStableFunc(l.lost, func(a, b acknowledgement) int { return cmp.Compare(a.offset, b.offset) })
			l.unpassed = l.lost
		}
		for len(l.unpassed) > 0 && l.unpassed[0].offset <= a.offset && committed[txn] && !l.missing[a.value] {
			l.unpassed[0].passed, l.unpassed = a.at, l.unpassed[1:]
		}
	})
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
	reign := l.reign(a)
	if reign < 0 {
		return "", nil
	}
	during := func(reign int) *Strike {
		for _, s := range strikes {
			deposed := reign+1 < len(l.elected) && l.elected[reign+1] < s.begun
			if reign < len(l.leaders) && s.Target == l.leaders[reign] && s.ended > a.at && s.begun < a.passed && !deposed {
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
