package appjudge

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/internal/baseline"
)

// The names of findings that only a comparison has: a broken rule, and two notes.
const (
	WrongResult   = "wrong-result"
	FieldsLeftOut = "fields-left-out"
	ResultsAlike  = "results-alike"
)

// comparison is a rule "as without faults" for one topic. The baseline alone decides the verdict. Inputs only
// serve to find a cause.
type comparison struct {
	*evidence
	Rule
	topic string
	base  *baseline.Baseline
	// results are the records that are compared.
	results []*record
	baseline.Difference
}

// compare returns nothing for a rule that has no baselines.
func (v *evidence) compare(rule Rule) (comparisons []*comparison) {
	for i, b := range rule.baselines {
		c := &comparison{evidence: v, Rule: rule, topic: rule.Outputs[i], base: b, results: rule.resultsIn(v.Log, rule.Outputs[i])}
		if c.Difference = b.Compare(rule.views(c.results)); !rule.AtMostOnce {
			c.Repeated = nil
		}
		comparisons = append(comparisons, c)
	}
	return comparisons
}

// judgeComparisons returns the findings of the rules "as without faults": the broken rules, and warnings and notes.
func (v *evidence) judgeComparisons(rules []Rule) (broken, remarks []Finding) {
	for _, rule := range rules {
		for _, c := range v.compare(rule) {
			for _, f := range c.findings() {
				if f.Warning = rule.Suggested; f.Warning {
					remarks = append(remarks, f)
				} else {
					f.Rule = rule.String()
					broken = append(broken, f)
				}
			}
			remarks = append(remarks, c.notes()...)
		}
	}
	return broken, remarks
}

// lacking returns the number of results for which a rule "as without faults" waits. In a run without faults that
// is unknown, so the rule waits for one more, unless the program has shown that it is done.
func (v *evidence) lacking(rule Rule) (n int) {
	if rule.baselines == nil && !v.hasConcluded(rule) {
		return 1
	}
	for _, c := range v.compare(rule) {
		n += len(c.Missing)
	}
	return n
}

// hasConcluded reports whether the program has received its last input, then written its last result, and then
// committed all input. After any other order a result may still come, as from a buffer or a timer.
func (v *evidence) hasConcluded(rule Rule) bool {
	var delivery, result, commit *event
	latest := map[applog.Partition]*event{}
	for _, e := range v.Events {
		switch {
		case e.By.Harness:
		case e.Kind == applog.Delivered && !v.topics.isChangelog(e.Partition.Topic):
			delivery = e
			latest[e.Partition] = e
		case e.Kind == applog.Sent && slices.Contains(rule.Outputs, e.Partition.Topic):
			result = e
		case e.Kind == applog.Committed && last(v.advances[groupPartition{e.Group, e.Partition}]) == e:
			commit = e
		}
	}
	for _, p := range v.partitions {
		if d := latest[p]; d != nil && v.commitAfter(last(d.Records)) == nil {
			return false
		}
	}
	isOnTheWire := !rule.ViaOutbox && len(v.tables(rule.Outputs)) == 0
	return isOnTheWire && commit != nil && delivery.Before(result) && result.Before(commit)
}

// findings returns the gravest difference, if there is one.
func (c *comparison) findings() []Finding {
	if len(c.Missing)+len(c.Repeated)+len(c.Foreign) == 0 {
		return nil
	}
	f := c.difference()
	if r := c.firstUnread(); r != nil && len(c.Missing) > 0 && f.Cause == "" {
		message := f.Message
		f = suspicion{c.whyStalled(c.Groups, r), []*record{r}}.finding(NotProcessed)
		f.Message = message
	}
	f.Message += fmt.Sprintf(" (of %d: %d missing, %d extra)", len(c.base.Results), len(c.Missing), len(c.Repeated)+len(c.Foreign))
	c.blameOffsets(&f)
	if f.Cause == "" {
		f.Cause, f.Fix = "unknown: the requests do not show one", "look at the faults on the page, and at the program's output"
		if len(c.Foreign) > 0 {
			f.Fix = "if a field may differ under faults, end the rule with ', ignoring FIELD'"
		}
	}
	return []Finding{f}
}

// firstUnread returns the first unread input of a partition whose end nobody has fetched, or nil.
func (c *comparison) firstUnread() *record {
	sources := c.sources()
	for _, p := range c.partitions {
		if !slices.Contains(sources, p.Topic) {
			continue
		}
		records, isUnread := c.expected(p), func(r *record) bool { return len(r.Deliveries) == 0 && !r.IsRow() && c.jumpOver(r) == nil }
		if r := last(records); r != nil && isUnread(r) {
			return records[slices.IndexFunc(records, isUnread)]
		}
	}
	return nil
}

func (c *comparison) difference() Finding {
	origins := c.findOrigins()
	if want, got := c.counterparts(origins); got != nil {
		f := c.whyWrong(got).finding(WrongResult)
		f.Message = fmt.Sprintf("%s has %s", c.locate(got), c.contrast(want, c.view(got)))
		return f
	}
	switch {
	case len(c.Missing) > 0:
		want := c.base.Results[c.Missing[0]]
		f := c.explain(origins, want, LostResult)
		f.Message = fmt.Sprintf("%s lacks %s, which it has without faults", c.topic, c.show(want))
		return f
	case len(c.Foreign) > 0:
		got := c.results[c.Foreign[0]]
		f := c.whyWrong(got).finding(WrongResult)
		f.Message = fmt.Sprintf("%s at %s is not written without faults", c.show(c.view(got)), place(got))
		return f
	}
	got := c.results[c.Repeated[0]]
	f := c.explain(origins, c.view(got), DoubleResult)
	if f.Records == nil {
		f = c.whyAgain(got).finding(DoubleResult)
	}
	f.Message = fmt.Sprintf("%s is in %s more often than without faults", c.show(c.view(got)), c.topic)
	return f
}

// counterparts returns a missing result, and an extra one that stands in its place. got is nil if there is none.
func (c *comparison) counterparts(origins []*origin) (want baseline.Result, got *record) {
	id, extra := func(r baseline.Result) string { return string(r.Key) }, c.Foreign
	if len(origins) > 0 {
		id = origins[0].idOf
	} else {
		extra = slices.Concat(c.Foreign, c.Repeated) // a count that begins again repeats itself
	}
	missing := map[string]baseline.Result{}
	for _, i := range slices.Backward(c.Missing) {
		missing[id(c.base.Results[i])] = c.base.Results[i]
	}
	for _, i := range extra {
		own := id(c.view(c.results[i]))
		want, found := missing[own]
		if !found || own == "" && len(c.Missing) > 1 {
			continue
		}
		// A running total is best compared with the one that had its place.
		isOther := func(r baseline.Result) bool { return id(r) != own }
		place, usual := len(slices.DeleteFunc(c.views(c.results[:i]), isOther)), slices.DeleteFunc(slices.Clone(c.base.Results), isOther)
		if own != "" && place < len(usual) && c.base.Content(usual[place]) != c.base.Content(c.view(c.results[i])) {
			want = usual[place]
		}
		return want, c.results[i]
	}
	return want, nil
}

func (c *comparison) locate(r *record) string {
	switch key := c.view(r).Key; {
	case key == nil:
		return place(r)
	case c.LastValue:
		return fmt.Sprintf("the last result for %s (%s)", quote(baseline.Readable(key)), place(r))
	default:
		return fmt.Sprintf("%s (%s)", quote(baseline.Readable(key)), place(r))
	}
}

// contrast names the first field in which two results differ.
func (c *comparison) contrast(want, got baseline.Result) string {
	a, b := c.firstDifference(want, got)
	if a.Name == "" {
		return fmt.Sprintf("%s, and %s without faults", quote(got.Value), quote(want.Value))
	}
	return fmt.Sprintf("%s = %s, and %s without faults", quote([]byte(a.Name)), quote([]byte(b.Text)), quote([]byte(a.Text)))
}

// firstDifference returns two fields with one name and different texts, or zero values.
func (c *comparison) firstDifference(one, other baseline.Result) (_, _ baseline.Field) {
	a, b := c.base.Kept(one), c.base.Kept(other)
	for i := range min(len(a), len(b)) {
		if a[i].Name == b[i].Name && a[i].Text != b[i].Text {
			return a[i], b[i]
		}
	}
	return baseline.Field{}, baseline.Field{}
}

// show quotes a result, without the fields that are left out.
func (c *comparison) show(r baseline.Result) string {
	if kept := c.base.Kept(r); len(kept) < len(r.Fields()) {
		var texts []string
		for _, f := range kept {
			texts = append(texts, quote([]byte(f.Text)))
		}
		return "the result with " + list(texts)
	}
	key, value := baseline.Readable(r.Key), baseline.Readable(r.Value)
	switch {
	case key == nil:
		return quote(value)
	case value == nil:
		return quote(key)
	}
	return quote(key) + " = " + quote(value)
}

// whyAgain explains a repeated result whose input is unknown.
func (c *comparison) whyAgain(later *record) suspicion {
	content := c.base.Content(c.view(later))
	earlier := c.results[slices.IndexFunc(c.results, func(r *record) bool { return c.base.Content(c.view(r)) == content })]
	s := suspicion{records: []*record{later, cmp.Or(later.RetryOf, earlier)}}
	if later.RetryOf != nil && later.RetryOf.Visible() {
		s.blame = blameWrite(retry, later)
	}
	return s
}

// sharesKey returns those records that have the key of a result.
func sharesKey(records []*record, result *record) []*record {
	return slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return !bytes.Equal(r.Key, result.Key) })
}

// notes says what the comparison cannot show.
func (c *comparison) notes() (notes []Finding) {
	if len(c.base.LeftOut) > 0 {
		notes = append(notes, Finding{Name: FieldsLeftOut, Note: true,
			Message: fmt.Sprintf("these fields of %s vary even without faults, and are not compared: %s", c.topic, fieldList(c.base.LeftOut))})
	}
	if c.base.Alike() > 0 {
		notes = append(notes, Finding{Name: ResultsAlike, Note: true, Fix: "give each input a value of its own that shows in its result",
			Message: fmt.Sprintf("%d of %d results in %s equal another, so a duplicate can hide a loss", c.base.Alike(), len(c.base.Results), c.topic)})
	}
	return append(notes, c.noteDifferingDuplicates()...)
}
