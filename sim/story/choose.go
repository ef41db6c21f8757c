package story

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// choose returns the events that say most about a failure, in the order in which they happened. It
// sets Line.Wrong on the event at which the failure showed: the event in which an oracle found the
// failure, or the last of the operations that prove it.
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
			break // later events follow the failure, even if they have the same time
		}
	}
	if v.story.Name == string(testbed.Stuck) {
		found = append(found, v.silences()...)
	}
	// Of two events with the same relevance score (worth), prefer the later one. It is closer to
	// the failure.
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

// repeats reports whether a candidate of the last 10 ms has the same text as e. That happens, for
// example, when a node deletes many files at once. A sent message is never a repetition.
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

// markFailure gives the highest relevance score to event i, after which an oracle found the
// failure. Some checks run only when the process returns, a few events after the cause. So if the
// last candidate has the same time as event i and a high score, that candidate is marked instead.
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

// candidate is an event that the story may tell.
type candidate struct {
	event int
	text  string
	worth int
}
