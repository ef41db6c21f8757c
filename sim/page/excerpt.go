package page

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/story"
)

// A history with more than mostDrawn events and records gets a diagram of windowSize of them, so that its page
// stays small and quick.
const mostDrawn, windowSize = 300_000, 40_000

// window returns the first and the last event of the part of a history that the diagram shows in full.
func window(h *histories.History, s *story.Story) (first, last int) {
	whole := 0
	for i := range h.Events {
		whole += weight(&h.Events[i])
	}
	if whole <= mostDrawn {
		return 0, len(h.Events) - 1
	}
	first = focus(h, s)
	last = first - 1
	for size := 0; size < windowSize; {
		if first > 0 {
			first--
			size += weight(&h.Events[first])
		}
		if last+1 < len(h.Events) {
			last++
			size += weight(&h.Events[last])
		}
	}
	return first, last
}

// focus returns the event of the finding, or else of the first loss, or else of the first fault.
func focus(h *histories.History, s *story.Story) int {
	return cmp.Or(int(s.Focus), max(0, slices.IndexFunc(h.Events, func(e histories.Event) bool {
		if len(s.Losses) > 0 {
			return e.Time >= s.Losses[0].To
		}
		return e.Op == histories.Fault
	})))
}

func weight(e *histories.Event) int {
	switch {
	case e.Call != nil:
		return 1 + len(e.Call.Values)
	case e.Answer != nil:
		return 1 + len(e.Answer.Records)
	}
	return 1
}

// excerpt returns a history of the operations that begin or end in a window or at a line of the story, and of
// all faults, leaders and owners. Its event i is the event kept[i] of h.
func excerpt(h *histories.History, lines []story.Line, first, last int) (part *histories.History, kept []int) {
	keep := make([]bool, len(h.Events))
	for i := range h.Events {
		e := &h.Events[i]
		keep[i] = first <= i && i <= last || e.Note != nil && e.Op != histories.Processed && e.Op != histories.Occasion
	}
	for _, l := range lines {
		if l.Event >= 0 {
			keep[l.Event] = true
		}
	}
	for o := range story.Completed(h) {
		if keep[o.Invoked] || keep[o.Completed] {
			keep[o.Invoked], keep[o.Completed] = true, true
		}
	}
	part = &histories.History{}
	for i, e := range h.Events {
		if keep[i] {
			e.Index, kept = histories.Index(len(kept)), append(kept, i)
			part.Append(e)
		}
	}
	return part, kept
}
