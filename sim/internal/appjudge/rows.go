package appjudge

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// Leftover returns an error if a table had a result of one of the run's inputs before the program started.
// Such a row would hide a loss, or look like a duplicate.
func Leftover(log *applog.Log, rules []Rule) error {
	v := gather(log)
	for _, rule := range rules {
		if rule.Compares {
			if table := v.finishedBefore(rule); table != "" && !rule.Suggested {
				return fmt.Errorf("%s had all its results before the program started", table)
			}
			continue
		}
		m := v.match(rule)
		for _, table := range m.tables(rule.Outputs) {
			for _, row := range table.Initial {
				if id, found := rule.By.of(&record{Record: row}); found && m.byID[id] != nil && len(m.byID[id].inputs) > 0 {
					return fmt.Errorf("%s had a row for %s before the program started", table.Last.Partition.Topic, quote([]byte(id)))
				}
			}
		}
	}
	return nil
}

// finishedBefore returns a table whose initial rows keep a rule "as without faults", or "". Such rows may still
// change in fields that are left out. A single row may be a total that has to stay the same.
func (v *evidence) finishedBefore(rule Rule) string {
	for i, b := range rule.baselines {
		if table := v.Tables[rule.Outputs[i]]; table != nil && len(b.Results) > 1 && len(table.Initial) == len(b.Results) {
			var rows []*record
			for _, row := range table.Initial {
				rows = append(rows, &record{Record: row})
			}
			if len(b.Compare(rule.views(rows)).Missing) == 0 {
				return rule.Outputs[i]
			}
		}
	}
	return ""
}

// noteUnchanged names the tables that the program has left as it found them, such as the count of an earlier run.
func (v *evidence) noteUnchanged() (notes []Finding) {
	same := func(a batch.Record, b *record) bool {
		return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
	}
	for _, name := range slices.Sorted(maps.Keys(v.Tables)) {
		if t := v.Tables[name]; len(t.Initial) > 0 && slices.EqualFunc(t.Initial, t.Last.Records, same) {
			notes = append(notes, note(UncheckedLoss, "empty the database before each run",
				"%s was the same before the program started, so it may show the work of an earlier run", name)...)
		}
	}
	return notes
}

func (v *evidence) tables(names []string) (tables []*applog.Table) {
	for _, name := range names {
		if t := v.Tables[name]; t != nil {
			tables = append(tables, t)
		}
	}
	return tables
}

// hasRows reports whether a side of the rule is a table.
func (m *matching) hasRows() bool { return len(m.tables(m.Inputs))+len(m.tables(m.Outputs)) > 0 }

// matchRows completes the matching of a rule with a table. It only counts, because rows have no time.
func (m *matching) matchRows() {
	for _, table := range m.tables(m.Outputs) {
		if len(table.Last.Records) > 0 {
			m.addResults(table.Last)
		}
	}
	for _, s := range m.subjects {
		n := min(len(s.inputs), len(s.results))
		for i, input := range s.inputs[:n] {
			s.pairs, m.resultOf[input] = append(s.pairs, pair{input, s.results[i]}), s.results[i]
		}
		s.missing = s.inputs[n:]
	}
}

// rowFindings is findings for a rule with a table. It finds no early commits.
func (m *matching) rowFindings() []Finding {
	var t tally
	d := m.newSink()
	if m.AtLeastOnce {
		d.checkMissing(&t)
	}
	for _, s := range m.subjects {
		d.checkSurplus(&t, s)
	}
	if m.InOrder {
		m.checkOrder(&t)
	}
	return t.findings()
}

func (d *sink) checkMissing(t *tally) {
	// A loss that no upset explains shows a program that drops records anyway. Its other losses may then
	// be next to an upset by chance.
	drops := slices.ContainsFunc(d.subjects, func(s *subject) bool {
		return slices.ContainsFunc(s.missing, func(input *record) bool {
			_, why := d.whyMissing(input)
			return why.cause == commitWithoutRow
		})
	})
	for _, s := range d.subjects {
		for _, input := range s.missing {
			name, why := d.whyMissing(input)
			if drops && name == LostResult && why.culprit != nil && why.culprit.Kind == applog.Committed {
				why.cause = commitWithoutRow
			}
			t.add(name, why, func() string {
				return fmt.Sprintf("%s has no result in %s%s", describe(input), strings.Join(d.Outputs, " or "), d.balance(s))
			}, input, last(s.attempts))
		}
	}
}

func (d *sink) checkSurplus(t *tally, s *subject) {
	input, earlier, later := first(s.inputs), first(s.results), last(s.results)
	switch surplus := len(s.results) - len(s.inputs); {
	case surplus <= 0:
	case len(s.aborted) > 0 && (input == nil || d.AtMostOnce && d.whyDouble(s).cause == repeatedRow):
		delivery := last(s.aborted[0].Deliveries)
		t.add(AbortedResult, blame{cause: uncommittedRead, instance: delivery.By, culprit: delivery}, func() string {
			return fmt.Sprintf("%s was aborted, but has a result at %s", describe(s.aborted[0]), place(later))
		}, s.aborted[0], later)
	case !d.AtMostOnce:
	case input != nil, len(d.Inputs) == 0 && surplus > 1:
		t.add(DoubleResult, d.whyDouble(s), func() string {
			if input == nil {
				return describe(earlier) + " is stored again at " + place(later)
			}
			return fmt.Sprintf("%s has two results, at %s and %s%s", describe(input), place(earlier), place(later), d.balance(s))
		}, cmp.Or(input, earlier), later, earlier)
	}
}
