package appjudge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

func (m *matching) findings() []Finding {
	if !m.matches() && !m.neverBegan() {
		return []Finding{m.mismatch()}
	}
	if m.hasRows() {
		return m.rowFindings()
	}
	var t tally
	if len(m.Inputs) == 0 {
		m.checkProducer(&t)
		return t.findings()
	}
	if m.findRelays(); m.AtLeastOnce && !m.ViaOutbox && len(m.groups) > 0 {
		for _, s := range m.subjects {
			m.checkCommits(&t, s)
		}
	}
	habit := t.usual(EarlyCommit).cause
	for _, s := range m.subjects {
		if m.AtLeastOnce {
			m.checkMissing(&t, s, habit)
		}
		if !m.checkAborted(&t, s) && m.AtMostOnce {
			m.checkSurplus(&t, s)
		}
	}
	if m.InOrder {
		m.checkOrder(&t)
	}
	return t.findings()
}

// neverBegan reports whether there is no output, whatever the rule: the program has had no chance, or it has
// stalled before its first write or commit.
func (m *matching) neverBegan() bool {
	receives := func(e *event) bool { return e.Kind == applog.Delivered && !crashed(e.By) }
	acts := func(e *event) bool { return e.Kind == applog.CommitSent || e.Kind == applog.Sent && !e.By.Harness }
	return m.AtLeastOnce && m.sampleOut == nil && len(m.inputs) > 0 && !(slices.ContainsFunc(m.Events, receives) && slices.ContainsFunc(m.Events, acts))
}

func (m *matching) mismatch() Finding {
	f := Finding{Name: NothingMatches, Message: fmt.Sprintf("the rule '%v' matches no record", m.Rule)}
	empty := m.Outputs
	if len(m.Inputs) > 0 && m.sampleIn == nil {
		empty = m.Inputs
	} else if m.sampleOut != nil {
		var samples []string
		for _, r := range present(m.sampleIn, m.sampleOut) {
			f.Records, samples = append(f.Records, r), append(samples, describe(r)+" has "+m.identify(r))
		}
		f.Cause, f.Fix = strings.Join(samples, "; "), "name the part that identifies a record: by key, by value, by header NAME or by field PATH"
		return f
	}
	var topics []string
	for _, p := range m.partitions {
		if len(m.Stored[p]) > 0 {
			topics = append(topics, p.Topic)
		}
	}
	f.Cause = fmt.Sprintf("nothing was written to %s; topics with records: %s", strings.Join(empty, " or "), list(slices.Compact(topics)))
	f.Fix = "check the names of the topics, and that the program sends and flushes its records"
	return f
}

func (m *matching) identify(r *record) string {
	if id, found := m.By.of(r); found {
		return fmt.Sprintf("%v %s", m.By, quote([]byte(id)))
	}
	return "no " + m.By.String()
}

func (m *matching) unjudged() []Finding {
	if !m.matches() {
		return nil
	}
	var t tally
	m.warnOfSurplus(&t)
	for _, r := range m.anonymous {
		t.add(Unjudged, blame{cause: noIdentity}, func() string { return describe(r) + " has no " + m.By.String() }, r)
	}
	return t.findings()
}

// workers returns the groups that may do the work.
func (m *matching) workers() []*applog.Group {
	if len(m.groups) == 0 {
		return m.Groups
	}
	return m.groups
}

// commitOf returns the Committed event after which no group that may do the work gets an input again, or nil.
func (m *matching) commitOf(input *record) (latest *event) {
	for _, g := range m.workers() {
		if _, reads := g.Committed[input.Partition]; !reads {
			continue
		}
		commit := m.passing(g, input)
		if commit == nil {
			return nil
		}
		if latest == nil || decided(latest).Before(decided(commit)) {
			latest = commit
		}
	}
	return latest
}

// checkCommits demands n secured results by the time that n inputs are committed. It does not depend on
// the pairing, which is a guess if inputs are equal. An input that is safe in another topic needs no result yet.
func (m *matching) checkCommits(t *tally, s *subject) {
	if len(s.missing) > 0 {
		return
	}
	results := sortedBy(s.results, secured)
	inputs := sortedBy(s.inputs, func(r *record) *event {
		if commit := m.commitOf(r); commit != nil && commit.Fate != applog.Exhausted && m.handoff(r, commit) == nil {
			return decided(commit)
		}
		return nil
	})
	for i, input := range inputs {
		if commit := m.commitOf(input); decided(commit).Before(secured(results[i])) {
			why := m.whyEarly(input, results[i], commit)
			if results[i].Batch.Stored.Before(commit) {
				why.culprit = decided(commit) // the result has overtaken the commit, so only the request was early
			}
			t.add(EarlyCommit, why, func() string {
				return describe(input) + " was " + commit.Fate.String() + " before its result was acknowledged"
			}, input, results[i])
		}
	}
}

func (m *matching) checkMissing(t *tally, s *subject, habit cause) {
	for _, input := range s.missing {
		attempt := last(s.attempts)
		if attempt != nil && (!m.available(input).Before(attempt.Batch.Sent) || len(s.inputs) > 1 && m.wasRepeated(attempt)) {
			attempt = nil
		}
		name, why := m.whyMissing(input, attempt, habit)
		t.add(name, why, func() string {
			return fmt.Sprintf("%s has no result in %s%s", describe(input), strings.Join(m.Outputs, " or "), m.balance(s))
		}, input, attempt, m.lastCopy(input))
	}
}

// wasRepeated reports whether the next result after a failed attempt has the same value.
func (m *matching) wasRepeated(attempt *record) bool {
	results := m.subjectOf[attempt].results
	i, _ := slices.BinarySearchFunc(results, attempt.Batch.Sent.Index, func(r *record, index int) int { return r.Batch.Sent.Index - index })
	return i < len(results) && slices.Equal(results[i].Value, attempt.Value)
}

func (m *matching) balance(s *subject) string {
	if len(s.inputs) == 1 {
		return ""
	}
	return fmt.Sprintf(" (with this %v: %d in, %d out)", m.By, len(s.inputs), len(s.results))
}

// checkAborted finds the results that only the delivery of an aborted record explains.
func (m *matching) checkAborted(t *tally, s *subject) (found bool) {
	if len(s.aborted) == 0 || len(s.surplus) == 0 {
		return false
	}
	committed, aborted := inboxesOf(s.inputs), inboxesOf(s.aborted)
	for _, r := range s.results {
		if r.RetryOf != nil && r.RetryOf.Visible() || committed.take(r) != nil {
			continue
		}
		if input := aborted.take(r); input != nil {
			found = true
			t.add(AbortedResult, blame{uncommittedRead, writer(r), last(received(input, r.Batch.Sent))}, func() string {
				return fmt.Sprintf("%s was aborted, but has a result at %s", describe(input), place(r))
			}, input, r)
		}
	}
	return found
}

func (m *matching) checkSurplus(t *tally, s *subject) {
	for _, p := range s.surplus {
		if p.input == nil {
			continue // it is older than any input, so it has another source
		}
		earlier := m.resultOf[p.input]
		why, copied := m.whyDoubled(p.input, earlier, p.result)
		t.add(DoubleResult, why, func() string {
			return fmt.Sprintf("%s has two results, at %s and %s%s", describe(p.input), place(earlier), place(p.result), m.balance(s))
		}, p.input, p.result, earlier, copied)
	}
}

// checkOrder demands that an input partition is a subsequence of each output partition, as far as its
// results go there. So a replay is no reordering.
func (m *matching) checkOrder(t *tally) {
	results := map[*subject][]*record{}
	for _, s := range m.subjects {
		if s.hasOrder() {
			results[s] = slices.SortedFunc(slices.Values(s.results), func(a, b *record) int { return cmp.Compare(a.Offset, b.Offset) })
		}
	}
	for _, p := range m.partitions {
		reached := map[applog.Partition]pair{}
		for _, input := range m.inputs[p] {
			own := results[m.subjectOf[input]]
			if len(own) == 0 {
				continue
			}
			before, from := reached[own[0].Partition], api.Offset(0)
			if before.result != nil {
				from = before.result.Offset + 1
			}
			if next := first(applog.From(own, from)); next != nil {
				reached[next.Partition] = pair{input, next}
				continue
			}
			t.add(ReorderedResult, m.whyReordered(before, last(own)), func() string {
				return fmt.Sprintf("the result of %s comes after that of %s", describe(before.input), describe(input))
			}, before.input, before.result, input, last(own))
		}
	}
}

// hasOrder reports whether each input has a result, and all results are in one partition.
func (s *subject) hasOrder() bool {
	return len(s.missing) == 0 && !slices.ContainsFunc(s.results, func(r *record) bool { return r.Partition != s.results[0].Partition })
}

// checkProducer judges a rule without inputs. What the producer has sent takes their place.
func (m *matching) checkProducer(t *tally) {
	for _, s := range m.subjects {
		if r := abandoned(s); r != nil && m.AtLeastOnce && (writer(r).Stopping == nil || m.wentOn(r)) {
			t.add(LostResult, whyUnstored(r), func() string { return describe(r) + " was sent, but never stored" }, r)
		}
		for i := 1; i < len(s.results) && m.AtMostOnce; i++ {
			earlier, r := s.results[0], s.results[i]
			t.add(DoubleResult, whyRepeated(earlier, r), func() string { return describe(earlier) + " is stored again at " + place(r) }, earlier, r)
		}
	}
	for _, p := range m.partitions {
		if m.InOrder && slices.Contains(m.Outputs, p.Topic) {
			m.checkRetries(t, p)
		}
	}
}

// abandoned returns the last attempt at a record that is not stored, although its writer could retry, or nil.
func abandoned(s *subject) *record {
	if r := last(s.attempts); r != nil && len(s.results) == 0 && r.Batch.Transaction == nil && !crashed(writer(r)) {
		return r
	}
	return nil
}

// wentOn reports whether the writer of a record has stored a later one in its partition.
func (m *matching) wentOn(r *record) bool {
	later := m.lastStored[instancePartition{writer(r), r.Partition}]
	return later != nil && r.Batch.Sent.Before(later)
}

// checkRetries finds the retries that a later record of the same producer has overtaken.
func (m *matching) checkRetries(t *tally, p applog.Partition) {
	newest, stored := map[*applog.Instance]*record{}, map[*record]bool{}
	for _, r := range m.Stored[p] {
		original, ahead := cmp.Or(r.RetryOf, r), newest[writer(r)]
		switch {
		case stored[original]:
		case ahead != nil && r.RetryOf != nil && original.Batch.Sent.Before(cmp.Or(ahead.RetryOf, ahead).Batch.Sent):
			t.add(ReorderedResult, blameWrite(overtakenRetry, r), func() string {
				return fmt.Sprintf("%s was sent before %s", describe(r), describe(ahead))
			}, r, ahead)
		default:
			newest[writer(r)] = r
		}
		stored[original] = true
	}
}
