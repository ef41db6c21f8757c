package appjudge

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/baseline"
)

const deriveFromInput = "if a reader needs that part to recognize a duplicate, derive it from the input; " +
	"a time or the like may differ"

// noteDifferingDuplicates finds the duplicates that 'at least once' has accepted although they are no copies, as with
// a new idempotency key at each attempt. It is a note, because only the user knows whether the part matters.
func (m *matching) noteDifferingDuplicates() []Finding {
	if m.AtMostOnce || len(m.Inputs) == 0 {
		return nil
	}
	several := 0
	for _, s := range m.subjects {
		if len(s.results) > len(s.inputs) {
			several++
		}
	}
	// If many inputs have several results, then the program may mean to write them.
	const rare = 10
	mayFanOut := several*rare > len(m.subjects)
	var d differences
	for _, s := range m.subjects {
		if len(s.inputs) != 1 || len(s.results) < 2 {
			continue
		}
		earlier := s.results[0]
		// The first results of two attempts are alike even if each attempt has several.
		next := slices.IndexFunc(s.results, func(r *record) bool { return isOtherAttempt(s.inputs[0], earlier, r) })
		if next < 0 && mayFanOut {
			continue
		}
		d.compare(earlier, s.results[max(next, 1)])
	}
	return d.note(m.Rule)
}

// isOtherAttempt reports whether the program had begun again with an input between two of its results.
func isOtherAttempt(input, earlier, later *record) bool {
	if later == earlier {
		return false
	}
	if later.IsRow() {
		return len(input.Deliveries) > 1
	}
	return writer(earlier) != writer(later) ||
		len(until(input.Deliveries, later.Batch.Sent)) > len(until(input.Deliveries, earlier.Batch.Sent))
}

// noteDifferingDuplicates is the same for a comparison, which may leave out the part that differs.
func (c *comparison) noteDifferingDuplicates() []Finding {
	if c.AtMostOnce || c.LastValue || c.base.Alike() > 0 {
		return nil
	}
	var d differences
	firsts := map[baseline.Content]*record{}
	for _, r := range c.results {
		content := c.base.Content(c.view(r))
		if earlier := firsts[content]; earlier != nil {
			d.compare(earlier, r)
		} else {
			firsts[content] = r
		}
	}
	return d.note(c.Rule)
}

// differences counts the duplicates that differ, and describes the first.
type differences struct {
	count int
	first string
}

func (d *differences) compare(earlier, later *record) {
	part, a, b := differingPart(earlier, later)
	if part == "" {
		return
	}
	d.count++
	if d.count == 1 {
		d.first = fmt.Sprintf("%s is %s at %s, and %s at %s", part, quote(a), place(earlier), quote(b), place(later))
	}
}

func (d *differences) note(rule Rule) []Finding {
	if d.count == 0 {
		return nil
	}
	more := ""
	if d.count > 1 {
		more = fmt.Sprintf(" (and %d more)", d.count-1)
	}
	return note(DifferingDuplicates, deriveFromInput,
		"'%v' has accepted duplicates that differ: %s%s", rule, d.first, more)
}

// tracingHeader matches the headers of tracing libraries, which are new at each attempt by design.
var tracingHeader = regexp.MustCompile(`(?i)trace|span|baggage|^b3$|^x-b3-|^(x-datadog|dd-pathway)|^sw8|^newrelic$`)

// differingPart returns the first part in which two records differ, or "".
func differingPart(one, other *record) (part string, a, b []byte) {
	fields, others := baseline.Fields(one.Key, one.Value), baseline.Fields(other.Key, other.Value)
	for i := range min(len(fields), len(others)) {
		if fields[i].Name == others[i].Name && fields[i].Text != others[i].Text {
			return "the field " + quote([]byte(fields[i].Name)), []byte(fields[i].Text), []byte(others[i].Text)
		}
	}
	if !slices.Equal(fields, others) {
		return "the value", one.Value, other.Value
	}
	for _, h := range one.Headers {
		name := h.Key
		if !tracingHeader.MatchString(name) && !bytes.Equal(one.Header(name), other.Header(name)) {
			return "the header " + quote([]byte(name)), one.Header(name), other.Header(name)
		}
	}
	return "", nil, nil
}
