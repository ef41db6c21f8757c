package appjudge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// The limits of what a finding shows.
const (
	maxQuotedRunes   = 40
	maxRunesAfterKey = 20
	maxListed        = 8
)

// tally counts cases by name and cause, and keeps the first of each.
type tally []sample

type sample struct {
	Finding
	cause cause
	count int
}

// add counts a case. It calls message only for the first of its kind. Records may be nil.
func (t *tally) add(name string, why blame, message func() string, records ...*record) {
	if i := slices.IndexFunc(*t, func(s sample) bool { return s.Name == name && s.cause == why.cause }); i >= 0 {
		(*t)[i].count++
		return
	}
	told := why.cause
	if isShared(why.culprit) {
		told = cmp.Or(inShareGroup[told], told)
	}
	f := Finding{Name: name, Message: message(), Cause: told.text, Fix: told.fix, Records: present(records...), Culprit: why.culprit}
	if name == EarlyCommit {
		f.Fix += unlessOutbox
	}
	if name == NotProcessed || name == StalledGroup || why.cause == stuckInTransaction {
		f.Stalled = why.instance
	}
	if why.instance != nil {
		f.Cause = strings.Replace(told.text, "{}", why.instance.Process, 1)
	}
	*t = append(*t, sample{f, why.cause, 1})
}

// usual returns the sample of a name's main cause, with the count of all its causes.
func (t tally) usual(name string) (best sample) {
	total := 0
	for _, s := range t {
		if s.Name != name {
			continue
		}
		if total += s.count; s.outweighs(best) {
			best = s
		}
	}
	best.count = total
	return best
}

// outweighs prefers the more frequent cause. But a redelivery yields to any other, because one late commit
// of a zombie can bring many records back.
func (s sample) outweighs(other sample) bool {
	follows := func(c cause) bool { return c == rewound || c == redelivery || c == refetched }
	if other.count > 0 && follows(s.cause) != follows(other.cause) {
		return follows(other.cause)
	}
	return s.count > other.count
}

// findings returns one finding for each name.
func (t tally) findings() (findings []Finding) {
	for _, s := range t {
		if slices.ContainsFunc(findings, func(f Finding) bool { return f.Name == s.Name }) {
			continue
		}
		if s = t.usual(s.Name); s.count > 1 {
			s.Message += fmt.Sprintf(" (and %d more)", s.count-1)
		}
		findings = append(findings, s.Finding)
	}
	return findings
}

func present(records ...*record) []*record {
	return slices.DeleteFunc(records, func(r *record) bool { return r == nil })
}

func describe(r *record) string {
	if r.Key == nil {
		return fmt.Sprintf("%s (value %s)", place(r), quote(r.Value))
	}
	return fmt.Sprintf("%s (%s, value %s)", quote(r.Key), place(r), excerpt(r.Value, maxRunesAfterKey))
}

func place(r *record) string {
	if r.IsRow() {
		return fmt.Sprintf("row %d of %s", r.Offset+1, r.Partition.Topic)
	}
	if r.Offset < 0 {
		return "a record for " + r.Partition.String()
	}
	return fmt.Sprintf("%v offset %d", r.Partition, r.Offset)
}

func quote(data []byte) string { return excerpt(data, maxQuotedRunes) }

// excerpt returns the beginning of a user's bytes as printable text. JSON stays readable in single quotes.
func excerpt(data []byte, runes int) string {
	if data == nil {
		return "null"
	}
	text := fmt.Sprintf("%.*q", runes, data)
	if inner := text[1 : len(text)-1]; strings.Contains(inner, `"`) && !strings.Contains(inner, "'") {
		text = "'" + strings.ReplaceAll(inner, `\"`, `"`) + "'"
	}
	if utf8.RuneCount(data) > runes {
		text += "..."
	}
	return text
}

func list(names []string) string {
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", list(names[:maxListed]), len(names)-maxListed)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}
