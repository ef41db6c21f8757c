package story

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// OfHistory summarizes a history that has no recording: its first anomaly, the lost records, and what was
// allowed. Each Line.Event is an index of the history. The caller may set Cause, Facts and Commands.
func OfHistory(h *histories.History, r *checker.Report) *Story {
	s := &Story{Verdict: r.Verdict, Offset: histories.NoOffset, Record: histories.Unreadable, Losses: Losses(h, r)}
	s.Also = strings.TrimSpace(countByName("All anomalies", r.Anomalies) + " " + countByName("Allowed anomalies", r.Allowed))
	s.summarize(h, r)
	if len(r.Anomalies) == 0 {
		s.Headline = passedHeadline(r, r.Reasons)
		if len(s.Losses) > 0 {
			s.Headline = headlineWithLosses(r, s.Losses)
		}
		return s
	}
	a := &r.Anomalies[0]
	s.Name, s.Detail = string(a.Name), a.Message
	s.Headline, s.LookAt = sentence(cmp.Or(Seen[s.Name].What, s.Name)), Seen[s.Name].LookAt
	s.Partition, s.Offset, s.Record = Place(a.Topic, a.Partition), a.Offset, a.Value
	s.Legend = Blame{Value: a.Value, Partition: s.Partition, Offset: a.Offset, Txn: a.Txn}.inHistory(h)
	proof, wrong := a.Proof(h), a.WrongEvent(h)
	for _, i := range proof {
		s.Lines = append(s.Lines, lineAt(&h.Events[i], actor(h, i)+" "+Testimony(h, i, a, recording.ByValue)))
		s.Lines[len(s.Lines)-1].Wrong = i == wrong
	}
	if len(proof) > 0 {
		s.Focus = focusOf(h, proof)
		s.Lines = append(s.Lines, notesAround(h, s.Partition, s.Focus, slices.Max(proof))...)
	}
	slices.SortStableFunc(s.Lines, func(a, b Line) int { return cmp.Compare(a.Event, b.Event) })
	return s
}

// focusOf returns the last event of a proof before the final read, which only reveals an earlier mistake.
func focusOf(h *histories.History, proof []histories.Index) histories.Index {
	for _, i := range slices.Backward(proof) {
		if !findCall(h, i).Final {
			return i
		}
	}
	return proof[0]
}

// Completed yields the operations that have ended, in that order. Unlike History.Operations, it holds only
// those under way in memory.
func Completed(h *histories.History) iter.Seq[histories.Operation] {
	return func(yield func(histories.Operation) bool) {
		open := make(map[histories.Process]*histories.Event)
		for i := range h.Events {
			e := &h.Events[i]
			if e.Kind == histories.Invoke {
				open[e.Process] = e
			} else if begun := open[e.Process]; begun != nil && e.Note == nil {
				delete(open, e.Process)
				if !yield(histories.Operation{
					Process: e.Process, Call: begun.Call, Invoked: begun.Index, InvokedAt: begun.Time,
					Outcome: e.Kind, Completed: e.Index, CompletedAt: e.Time, Answer: e.Answer, Code: e.Code,
				}) {
					return
				}
			}
		}
	}
}

func countByName(title string, anomalies []checker.Anomaly) string {
	if len(anomalies) == 0 {
		return ""
	}
	counts := make(map[checker.Name]int)
	for i := range anomalies {
		counts[anomalies[i].Name] += 1 + anomalies[i].More
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprintf("%d %s", counts[name], name))
	}
	return title + ": " + strings.Join(all, ", ") + "."
}

// actor names the client of an event as the checker does.
func actor(h *histories.History, i histories.Index) string {
	member := findCall(h, i).Member
	if n := h.Events[i].Note; n != nil && n.Op == histories.Drained {
		return "share group " + n.Group
	} else if n != nil {
		member = n.Member
	}
	if member != 0 {
		return fmt.Sprint("member ", member)
	}
	return recording.ProcessName(h.Events[i].Process)
}

// notesAround tells the faults and the partition's leaders on both sides of a proof's focus, up to its end.
func notesAround(h *histories.History, partition string, focus, end histories.Index) []Line {
	var struck, led []Line
	for i := range end {
		switch e, n := &h.Events[i], h.Events[i].Note; {
		case e.Op == histories.Fault:
			phase := map[histories.Phase]string{histories.Begin: " begins", histories.End: " ends"}[n.Phase]
			struck = append(struck, lineAt(e, fmt.Sprintf("fault%s: %s", phase, faultName(n.Name, n.Target))))
		case e.Op == histories.Leader && Place(n.Topic, n.Partition) == partition:
			led = append(led, lineAt(e, fmt.Sprintf("node %d is known to lead %s in term %d", n.Node, cmp.Or(partition, "meta"), n.Term)))
		}
	}
	nearest := func(lines []Line, before, after int) []Line {
		at, _ := slices.BinarySearchFunc(lines, int(focus), func(l Line, i int) int { return cmp.Compare(l.Event, i) })
		return lines[max(at-before, 0):min(at+after, len(lines))]
	}
	return slices.Concat(nearest(struck, maxFaults/2, maxFaults/2), nearest(led, 2, 1))
}

func faultName(name, target string) string {
	if target == "" {
		return name
	}
	return name + " on " + target
}

func lineAt(e *histories.Event, text string) Line {
	return Line{Micros: int64(e.Time / 1000), Text: text, Event: int(e.Index)}
}
