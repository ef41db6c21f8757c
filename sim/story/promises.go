package story

import (
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
)

// Promise is a promise with its result, and what else a reader should know about it.
type Promise struct {
	checker.PromiseReport
	Remarks []string `json:"remarks,omitempty"`
}

// Section is a list under a title.
type Section struct {
	Title string   `json:"title"`
	Items []string `json:"items"`
}

// String returns a row of a table, and an indented line for each remark.
func (p Promise) String() string {
	state := string(p.State)
	if p.State == checker.Broken {
		state = strings.ToUpper(state)
	}
	unit := "occasions"
	if p.Occasions == 1 {
		unit = "occasion"
	}
	lines := []string{fmt.Sprintf("%-13s %-12s %7d %-9s  %s", p.Name, state, p.Occasions, unit, p.Says)}
	// With a single kind, the count in the row says it all.
	if len(p.Tallies) > 1 {
		var kinds []string
		for _, t := range p.Tallies {
			kinds = append(kinds, fmt.Sprintf("%s: %d", t.What, t.Count))
		}
		lines = append(lines, wrap(strings.Join(kinds, "; "), columns))
	}
	return strings.Join(append(lines, p.Remarks...), "\n")
}

// Summary returns the promises and the sections of a history's story as text. Each ends with an empty line.
func (s *Story) Summary() string {
	promises := Section{Title: "Promises"}
	for _, p := range s.Promises {
		promises.Items = append(promises.Items, p.String())
	}
	var b strings.Builder
	for _, section := range append([]Section{promises}, s.Sections...) {
		if len(section.Items) == 0 {
			continue
		}
		fmt.Fprintf(&b, "%s:\n", section.Title)
		for _, item := range section.Items {
			fmt.Fprintf(&b, "  %s\n", strings.ReplaceAll(item, "\n", "\n      "))
		}
		b.WriteString("\n")
	}
	return printable(b.String())
}

// summarize fills in Promises and Sections.
func (s *Story) summarize(h *histories.History, r *checker.Report) {
	for _, p := range r.Promises {
		s.Promises = append(s.Promises, Promise{PromiseReport: p})
	}
	s.Waits = longestWaits(h)
	var waits, held, idle []string
	for _, w := range s.Waits {
		waits = append(waits, w.String())
	}
	for _, p := range r.Partitions {
		if p.HeldBack > 0 {
			held = append(held, fmt.Sprintf("%d in %s", p.HeldBack, Place(p.Topic, p.Partition)))
		}
	}
	if c := r.Counts; c.IdleFaults > 0 {
		idle = append(idle, fmt.Sprintf("%d of %d, because no client was at work", c.IdleFaults, c.Faults+c.IdleFaults))
	}
	s.Sections = []Section{
		{"Records that a hanging transaction holds back from read_committed consumers", held},
		{"The longest waits", waits},
		{"Faults that do not count", idle},
	}
}

// headlineWithLosses is for a history that has lost records, although its notes allow that.
func headlineWithLosses(r *checker.Report, losses []Loss) string {
	n := 0
	for _, l := range losses {
		n += len(l.Values)
	}
	const text = "Acknowledged records were lost (%d), which the settings allow. %s"
	return fmt.Sprintf(text, n, passedHeadline(r, r.Reasons))
}
