package story

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// maxProgramLines is above MaxLines, because nothing tells which lines of a program matter.
const maxProgramLines = 2 * MaxLines

// OfProgram returns the lines for a failure of a user's program: the faults, the program's warnings, and
// its log lines next to these and to the failure. For a run that was not recorded, it returns the end of
// the run's log. Without a result there are no lines.
func OfProgram(result *sim.Result) (lines []Line) {
	if result == nil {
		return nil
	}
	r := result.Recording
	if r == nil {
		return lastEntries(result)
	}
	found := programNotes(r, result.Violation)
	chosen := best(slices.Clone(found), maxProgramLines)
	next := 0
	for _, c := range chosen {
		at, _ := slices.BinarySearchFunc(found, c, func(a, b candidate) int { return cmp.Compare(a.event, b.event) })
		if first := found[next].event; at > next+1 {
			lines = append(lines, Line{Micros: r.Micros(&r.Events[first]), Text: fmt.Sprintf("(%d lines are left out)", at-next), Event: first})
		} else if at > next {
			lines = append(lines, Line{Micros: r.Micros(&r.Events[first]), Text: found[next].text, Event: first})
		}
		lines, next = append(lines, Line{Micros: r.Micros(&r.Events[c.event]), Text: c.text, Event: c.event}), at+1
	}
	if v := result.Violation; v != nil && len(lines) > 0 {
		text := strings.Join(slices.Collect(strings.FieldsSeq(v.Message)), " ")
		last := sort.Search(len(r.Events), func(i int) bool { return r.Events[i].At > v.At }) - 1
		lines = append(lines, Line{Micros: int64((v.At - r.Ready) / env.Microsecond), Text: shorten("the test fails: " + text), Event: last, Wrong: true})
	}
	return lines
}

// programNotes returns the faults and the program's lines up to a failure. A line's score falls with the
// number of lines between it and the nearest fault, warning or the failure.
func programNotes(r *recording.Recording, failure *oracle.Violation) (found []candidate) {
	warnings := tally{}
	for i := range r.Events {
		e := &r.Events[i]
		switch {
		case failure != nil && e.At > failure.At:
		case e.Fault != nil:
			found = append(found, candidate{event: i, text: noteWords(e), worth: most})
		case e.Name == recording.Warned:
			warnings[e.Host]++ // the first warnings say most
			found = append(found, candidate{event: i, text: noteWords(e), worth: most - warnings[e.Host]/2})
		case e.Name == recording.Logged, e.Name == recording.Healed:
			found = append(found, candidate{event: i, text: noteWords(e)})
		}
	}
	before, after := 0, most
	for i := range found {
		ahead, back := &found[i], &found[len(found)-1-i]
		ahead.worth = max(ahead.worth, before-1)
		back.worth = max(back.worth, after-1)
		before, after = ahead.worth, back.worth
	}
	return found
}

// lastEntries returns the last entries in the log of a run that are not about nodes.
func lastEntries(result *sim.Result) (lines []Line) {
	for _, e := range result.Events {
		if host := recording.Name(env.Endpoint(e.Who)); host != "" && !recording.IsNode(host) {
			lines = append(lines, Line{Micros: e.At * 1000, Text: shorten(host + " " + e.What), Event: -1})
		}
	}
	return lines[max(0, len(lines)-maxProgramLines):]
}
