package story

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// choose returns the events that say most about a failure, in the order in which they happened. The
// step at which the failure showed is marked: the event in which an oracle found it, or the last
// operation in its proof.
func (v *valuer) choose(until env.Time) []Line {
	var found []candidate
	r := v.recording
	for i := range r.Events {
		e := &r.Events[i]
		if e.At > until {
			break
		}
		text, worth := v.value(i)
		if until-e.At > recent && worth >= little && worth < most {
			worth = least + worth/least
		}
		if worth >= least && !v.repeats(found, e, text) {
			found = append(found, candidate{i, longID.ReplaceAllString(text, "$1"), worth})
		}
		if i == r.Found-1 {
			found = v.markFailure(found, i)
			break // the same event may have caused others after the failure
		}
	}
	if v.story.Name == string(testbed.Stuck) {
		found = append(found, v.silences()...)
	}
	// Of two events with the same worth, prefer the later one. It is closer to the failure.
	slices.SortStableFunc(found, func(a, b candidate) int {
		return cmp.Or(-cmp.Compare(a.worth, b.worth), -cmp.Compare(a.event, b.event))
	})
	found = found[:min(len(found), MaxLines)]
	slices.SortFunc(found, func(a, b candidate) int { return cmp.Compare(a.event, b.event) })
	last := len(found) - 1
	for last >= 0 && found[last].worth < 2*most {
		last--
	}
	if last >= 0 {
		found = found[:last+1]
	}
	var lines []Line
	for i, c := range found {
		wrong := i == last
		lines = append(lines, Line{Micros: r.Micros(&r.Events[c.event]), Text: c.text, Event: c.event, Wrong: wrong})
	}
	return lines
}

// repeats reports whether an event of the same moment was told in the same words. For example, a
// node deletes many files at once.
func (v *valuer) repeats(found []candidate, e *recording.Event, text string) bool {
	const moment = 10 * env.Millisecond
	for _, c := range slices.Backward(found) {
		if e.Kind == recording.Sent || e.At-v.recording.Events[c.event].At > moment {
			break
		}
		if c.text == text {
			return true
		}
	}
	return false
}

// markFailure gives the event in which the failure showed the highest worth. i is the event after
// which an oracle found the failure. Some failures are found only when a process has done all that
// it does at one moment. Then the latest event that was worth telling at that moment counts.
func (v *valuer) markFailure(found []candidate, i int) []candidate {
	r := v.recording
	if n := len(found); n > 0 && (found[n-1].event == i || r.Events[found[n-1].event].At == r.Events[i].At && found[n-1].worth >= aLot) {
		found[n-1].worth = 3 * most
		return found
	}
	e := &r.Events[i]
	text := Event(r, v.history, e)
	if e.Kind == recording.Arrived {
		if sent := slices.IndexFunc(r.Events, func(m recording.Event) bool { return m.Message == e.Message }); sent < i {
			text = e.Host + " receives from " + e.Peer + " " + detail(&r.Events[sent])
		}
	}
	return append(found, candidate{i, longID.ReplaceAllString(shorten(text), "$1"), 3 * most})
}

// recent is how long before the failure an event may lie without losing worth. The power losses and
// elections of a long run before that are seldom a part of the story.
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

// candidate is an event that the story may tell.
type candidate struct {
	event int
	text  string
	worth int
}
