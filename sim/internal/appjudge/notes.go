package appjudge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

const uniqueIdentity = "match by a part that is unique to each record, or add a rule 'as without faults'"

// Notes returns what the rules could not see in a run that has passed.
func Notes(log *applog.Log, rules []Rule) (notes []Finding) {
	if log.Truncated {
		return nil
	}
	v, checked := gather(log), []string{}
	for _, rule := range rules {
		if rule.Compares {
			continue
		}
		m := v.match(rule)
		notes = slices.Concat(notes, m.noteIdentities(), m.noteLosses(), m.noteOrder(), m.noteDifferingDuplicates())
		if m.AtLeastOnce {
			notes, checked = append(notes, m.noteCommits()...), append(checked, m.Inputs...)
		}
	}
	notes = append(notes, v.noteUnchanged()...)
	var unchecked []string
	for _, p := range v.partitions {
		commits := func(g *applog.Group) bool { return len(v.advances[groupPartition{g, p}]) > 0 }
		if slices.ContainsFunc(v.Groups, commits) && !slices.Contains(checked, p.Topic) && !v.topics.isChangelog(p.Topic) {
			unchecked = append(unchecked, p.Topic)
		}
	}
	if unchecked == nil {
		return notes
	}
	return append(notes, note(UncheckedCommits, "", "no rule pairs the records of %s with results%s", list(slices.Compact(unchecked)), onlyByKills)...)
}

const onlyByKills = ", so an early commit shows only if a fault follows it"

func note(name, fix, format string, args ...any) []Finding {
	return []Finding{{Name: name, Note: true, Message: fmt.Sprintf(format, args...), Fix: fix}}
}

// Alone returns the note on a group that has had only one process.
func Alone(process, group string) []Finding {
	return note(NoSuccessor, "run a second instance (--instances 2)",
		"%s was alone in group %s, so no fault could show a zombie writer or state kept across a rebalance", process, quote([]byte(group)))
}

func (m *matching) noteIdentities() []Finding {
	for _, s := range m.subjects {
		n := len(s.inputs)
		if len(m.Inputs) == 0 && slices.ContainsFunc(s.results, func(r *record) bool { return !slices.Equal(r.Value, s.results[0].Value) }) {
			n = len(s.results)
		}
		if n > 1 {
			return note(RepeatedIdentity, uniqueIdentity,
				"%d records have the %v %s, so for the rule '%v' a duplicate and a loss cancel out", n, m.By, quote([]byte(s.id)), m.Rule)
		}
	}
	return nil
}

// warnOfSurplus finds equal inputs with more results than deliveries. No fault explains those results, and each
// of them can stand in for a lost one.
func (m *matching) warnOfSurplus(t *tally) {
	if m.AtMostOnce || m.ViaOutbox || !m.fetched {
		return
	}
	relayed := slices.ContainsFunc(m.partitions, func(p applog.Partition) bool { return m.carriers[p.Topic] })
	for _, s := range m.subjects {
		explained := 0
		for _, r := range slices.Concat(s.inputs, s.aborted, m.copies[s]) {
			explained += len(r.Deliveries)
		}
		for _, r := range s.results {
			if r.RetryOf != nil || r.Batch.Refused != nil {
				explained++
			}
		}
		if len(s.inputs) > 1 && len(s.results) > explained && (!relayed || len(m.unnamed) == 0) {
			t.add(SurplusResults, blame{cause: fanOut}, func() string {
				return fmt.Sprintf("the rule cannot see a loss: the %v %s has %d results for %d inputs", m.By, quote([]byte(s.id)), len(s.results), len(s.inputs))
			}, s.inputs[0])
		}
	}
}

// countInputs returns how many inputs pass a test, and a text such as "3 of 200 records of orders".
func (m *matching) countInputs(test func(*record) bool) (n int, text string) {
	all := 0
	for _, s := range m.subjects {
		for _, r := range s.inputs {
			if all++; test(r) {
				n++
			}
		}
	}
	return n, fmt.Sprintf("%d of %d records of %s", n, all, strings.Join(m.Inputs, ", "))
}

func (m *matching) noteLosses() []Finding {
	if n, text := m.countInputs(func(r *record) bool { return m.resultOf[r] == nil }); n > 0 && !m.AtLeastOnce {
		return note(UncheckedLoss, "for a filter, expect 'as without faults'", "%s have no result, and 'at most once' accepts any loss", text)
	}
	return nil
}

func (m *matching) noteOrder() []Finding {
	scattered := map[*subject]bool{}
	for _, s := range m.subjects {
		scattered[s] = m.InOrder && len(s.results) > 0 && !s.hasOrder()
	}
	if n, text := m.countInputs(func(r *record) bool { return scattered[m.subjectOf[r]] }); n > 0 {
		return note(UncheckedOrder, "", "%s have a %v whose results are incomplete or in several partitions", text, m.By)
	}
	return nil
}

func (m *matching) noteCommits() []Finding {
	m.findRelays()
	var reasons []string
	n, text := m.countInputs(func(r *record) bool {
		why := m.whyUnchecked(r)
		if why != "" && !slices.Contains(reasons, why) {
			reasons = append(reasons, why)
		}
		return why != ""
	})
	if n == 0 || !m.fetched {
		return nil
	}
	return note(UncheckedCommits, "", "%s %s%s", text, strings.Join(reasons, " or "), onlyByKills)
}

// whyUnchecked says why the commit of an input is not compared with its result. It returns "" if it is.
func (m *matching) whyUnchecked(input *record) string {
	commit := m.commitOf(input)
	switch {
	case m.ViaOutbox:
		return "pass through an outbox"
	case commit == nil:
		return "were never committed to a group"
	case len(m.groups) == 0 || m.hasRows():
		return "have results that their consumer does not produce itself"
	}
	if via, r := m.handoff(input, commit), m.resultOf[input]; via != nil && (r == nil || decided(commit).Before(secured(r))) {
		return "counted as safe in " + via.Partition.Topic
	}
	return ""
}
