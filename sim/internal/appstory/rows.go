package appstory

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/story"
)

// Limits of a page's timelines.
const (
	maxRows  = 48
	maxSpans = 2_000 // in a row
)

// rows returns the timelines: first those of the processes and faults, then those of the partitions.
func (t *teller) rows() []story.Row {
	rows := t.processRows()
	rows = append(rows[:min(len(rows), maxRows-maxFollowed)], t.partitionRows()...)
	for i := range rows {
		r := &rows[i]
		r.Name, r.Spans = text(r.Name, fieldColumns), r.Spans[:min(len(r.Spans), maxSpans)]
	}
	return rows[:min(len(rows), maxRows)]
}

func (t *teller) processRows() (rows []story.Row) {
	numbers := map[string]int{}
	for _, s := range t.filter(func(s *step) bool { return s.who != "" }) {
		if _, known := numbers[s.who]; !known {
			numbers[s.who], rows = len(rows), append(rows, story.Row{Name: s.who})
		}
		row := &rows[numbers[s.who]]
		if s.fault != nil {
			row.Spans = append(row.Spans, story.Span{From: t.micros(s.at), To: t.micros(s.fault.until), Text: s.fault.name})
		} else if s.is(applog.Started) {
			row.Spans = append(row.Spans, t.span(s, " runs"))
		}
	}
	return rows
}

// span returns the time from a step until its instance ends.
func (t *teller) span(s *step, what string) story.Span {
	to, who := t.End, text(s.who, fieldColumns)
	if end := s.event.By.End; end != nil {
		to = max(s.at, min(to, end.At))
	}
	return story.Span{From: t.micros(s.at), To: t.micros(to), Text: who + what, Process: who}
}

// partitionRows returns the owners of each partition in each group. Those of followed records come first.
func (t *teller) partitionRows() (rows []story.Row) {
	var claims []claim
	spans, owners := map[claim][]story.Span{}, map[claim]*applog.Instance{}
	for _, s := range t.steps {
		for _, p := range s.partitions {
			c := claim{s.event.Group, p}
			if n := len(spans[c]); n > 0 && (s.is(applog.Assigned) || owners[c] == s.event.By) {
				spans[c][n-1].To = min(spans[c][n-1].To, t.micros(s.at))
			} else if s.is(applog.Assigned) {
				claims = append(claims, c)
			}
			if s.is(applog.Assigned) {
				spans[c], owners[c] = append(spans[c], t.span(s, " owns it")), s.event.By
			}
		}
	}
	followed := func(c claim) int {
		return count(slices.ContainsFunc(t.followed, func(r *applog.Record) bool { return r.Partition == c.partition }))
	}
	slices.SortStableFunc(claims, func(a, b claim) int {
		return cmp.Or(followed(b)-followed(a), cmp.Compare(a.group.Name, b.group.Name), a.partition.Compare(b.partition))
	})
	for _, c := range claims {
		name := c.partition.String()
		if len(t.Log.Groups) > 1 {
			name += " in " + groupName(c.group)
		}
		rows = append(rows, story.Row{Name: name, Spans: spans[c]})
	}
	return rows
}
