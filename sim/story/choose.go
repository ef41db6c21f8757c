package story

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// choose returns the events that say most about a failure, in the order in which they happened. It
// sets Line.Wrong on the culprit or, if that is unknown, on the event at which the failure showed.
func choose(f *facts, d *dispatcher) []Line {
	r := f.recording
	found := fold(f, candidates(f, d))
	wrong := culprit(f)
	found = append(found, d.hindsight()...)
	found = pin(f, pin(f, found, lastChange(f)), wrong)
	later := laterCommit(f)
	found = best(found, MaxLines-len(later))
	last := len(found) - 1
	for last >= 0 && found[last].worth < 2*most {
		last--
	}
	if last >= 0 {
		found = found[:last+1]
	} else if n := len(found); n > 0 && !f.about.stuck() && r.Events[found[n-1].event].At == f.until && !bystander(f, &r.Events[found[n-1].event]) {
		last = n - 1 // a check between two events found the failure
	}
	found = append(found, later...)
	if i := slices.IndexFunc(found, func(c candidate) bool { return c.event == wrong }); i >= 0 {
		last = i
	}
	var lines []Line
	for i, c := range found {
		text := c.text
		if c.folded > 0 {
			text += fmt.Sprintf(" (and %d more like it)", c.folded)
		}
		lines = append(lines, Line{Micros: r.Micros(&r.Events[c.event]), Text: text, Event: c.event, Wrong: i == last})
	}
	return lines
}

// candidates returns the events up to the failure that are relevant enough to help explain it.
func candidates(f *facts, d *dispatcher) (found []candidate) {
	r, until := f.recording, f.until
	// A run is declared stuck long after all faults have ended, but the cause usually lies before
	// their end. So measure the age of events from the end of the faults.
	if healed := slices.IndexFunc(f.events(), func(e recording.Event) bool { return e.Name == recording.Healed }); healed >= 0 && f.about.stuck() {
		until = r.Events[healed].At
	}
	for i := range f.end {
		e := &r.Events[i]
		text, worth := d.describe(i)
		if f.showsViolation(e) {
			text, worth = cmp.Or(text, Event(r, f.history, e)), max(worth, most)
		}
		if f.about.Path != "" && !f.about.names(e.Host) && e.Kind == recording.Noted && e.Name != testbed.BecameLeader && worth < most {
			worth /= 2 // what happens to other nodes seldom explains the files of this one
		}
		if until-e.At > recent && worth >= least && worth < most {
			worth = least + worth/least - 2 // demote old events; the lowest scores drop out
		}
		if worth >= least && !repeats(f, found, e, text) {
			found = append(found, candidate{event: i, text: text, worth: worth})
		}
		if i == r.Found-1 && !bystander(f, e) {
			found = markFailure(f, found, i, text)
		}
	}
	return found
}

// best returns the n candidates with the highest relevance scores, in the order of their events. Of
// two with the same score it prefers the later one, which is closer to the failure.
func best(found []candidate, n int) []candidate {
	slices.SortStableFunc(found, func(a, b candidate) int {
		return cmp.Or(-cmp.Compare(a.worth, b.worth), -cmp.Compare(a.event, b.event))
	})
	found = found[:min(len(found), n)]
	slices.SortStableFunc(found, func(a, b candidate) int { return cmp.Compare(a.event, b.event) })
	return found
}

// repeats reports whether an event selected within 10 ms before e has the same text as e. That
// happens, for example, when a node deletes many files at once. A produce request or its response
// never counts as a repetition, because the second one may explain a duplicate.
func repeats(f *facts, found []candidate, e *recording.Event, text string) bool {
	const moment = 10 * env.Millisecond
	for _, c := range slices.Backward(found) {
		if e.Asks(recording.Produce) || e.Responds(recording.Produce) || e.At-f.recording.Events[c.event].At > moment {
			break
		}
		if c.text == text {
			return true
		}
	}
	return false
}

// markFailure gives the highest relevance score to event i, at which an oracle detected the
// failure. If the last selected event has the same time as event i and a high score, markFailure
// marks that event instead, because some checks run only once the node's event handler has
// returned, a few events after the cause. The parameter text describes event i, and may be "".
func markFailure(f *facts, found []candidate, i int, text string) []candidate {
	r := f.recording
	if n := len(found); n > 0 && (found[n-1].event == i || r.Events[found[n-1].event].At == r.Events[i].At && found[n-1].worth >= aLot) {
		found[n-1].worth = 3 * most
		return found
	}
	e := &r.Events[i]
	text = cmp.Or(text, diskWords(r, e), Event(r, f.history, e))
	if e.Kind == recording.Arrived {
		if sent := slices.IndexFunc(r.Events, func(m recording.Event) bool { return m.Message == e.Message }); sent < i {
			text = e.Host + " receives from " + e.Peer + " " + detail(&r.Events[sent])
		}
	}
	return append(found, candidate{event: i, text: shorten(text), worth: 3 * most})
}

// recent is the period before the failure in which events keep their full relevance score. Earlier
// power failures and elections seldom explain the failure.
const recent = 10 * env.Second

// maxText limits the text of an event in a story. A message may have parts about hundreds of
// partitions.
const maxText = 240

func shorten(text string) string {
	if r := []rune(text); len(r) > maxText {
		return string(r[:maxText]) + "..."
	}
	return text
}
