package appjudge

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// matching pairs the inputs of one rule with their results.
type matching struct {
	*evidence
	Rule
	// subjects has the values of byID in a fixed order.
	subjects  []*subject
	byID      map[string]*subject
	subjectOf map[*record]*subject
	// inputs has the records that need a result, and resultOf the result of those that have one.
	inputs   map[applog.Partition][]*record
	resultOf map[*record]*record
	// anonymous has the visible records that the rule would judge if they had an identity.
	anonymous []*record
	// sampleIn and sampleOut are a record of each side, or nil.
	sampleIn, sampleOut *record
	// fetched: the application has received some input.
	fetched bool
	// skipsTombstones: some inputs have results, but none with a null value.
	skipsTombstones bool
	// writers has the processes that have sent results, and groups those of their groups that read the input.
	writers map[string]bool
	groups  []*applog.Group
	// ignoredDenials has the results that an instance was not allowed to write, and never sent again. They are in the
	// order of the denials.
	ignoredDenials map[*applog.Instance][]*record
	// relays is empty until findRelays.
	relays
}

// subject has the records with one identity.
type subject struct {
	id string
	// inputs are visible, and aborted are not.
	inputs, aborted []*record
	// results are visible, and attempts are not. Both are in the order in which they were sent.
	results, attempts []*record
	pairing
}

// pairing gives each input of a subject at most one result.
type pairing struct {
	pairs   []pair
	missing []*record
	// surplus has the other results, each with the input that it most likely repeats, or nil.
	surplus []pair
}

type pair struct{ input, result *record }

func (v *evidence) match(rule Rule) *matching {
	rule.By.typed = v.keepsTypes(rule)
	m := &matching{
		evidence: v, Rule: rule, byID: map[string]*subject{}, subjectOf: map[*record]*subject{},
		inputs: map[applog.Partition][]*record{}, resultOf: map[*record]*record{}, writers: map[string]bool{},
	}
	for _, p := range v.partitions {
		if slices.Contains(rule.Inputs, p.Topic) {
			m.addInputs(p)
		}
	}
	for _, e := range v.Events {
		if e.Kind == applog.Sent && e.Records[0].Batch.Sent == e && slices.Contains(rule.Outputs, e.Partition.Topic) {
			m.addResults(e)
		}
	}
	m.findGroups()
	m.findIgnoredDenials()
	if m.hasRows() {
		m.matchRows()
		return m
	}
	for _, s := range m.subjects {
		// The first pairing is as large as any, so it decides. The second is better at telling which of
		// several equal inputs is concerned.
		if s.pairing = m.pairByTime(s); len(s.inputs) > 1 {
			if other := pairByWriter(s); len(other.pairs) == len(s.pairs) {
				s.pairing = other
			}
		}
		for _, p := range s.pairs {
			m.resultOf[p.input] = p.result
		}
	}
	m.skipsTombstones = len(m.resultOf) > 0 && !slices.ContainsFunc(m.subjects, func(s *subject) bool {
		return slices.ContainsFunc(s.pairs, func(p pair) bool { return p.input.Value == nil })
	})
	return m
}

// subject returns nil for a record without an identity.
func (m *matching) subject(r *record) *subject {
	id, found := m.By.of(r)
	if !found {
		return nil
	}
	if m.byID[id] == nil {
		m.byID[id] = &subject{id: id}
		m.subjects = append(m.subjects, m.byID[id])
	}
	m.subjectOf[r] = m.byID[id]
	return m.byID[id]
}

func (m *matching) addInputs(p applog.Partition) {
	for _, r := range m.expected(p) {
		m.sampleIn, m.fetched = cmp.Or(m.sampleIn, r), m.fetched || len(r.Deliveries) > 0
		if s := m.subject(r); s != nil {
			s.inputs, m.inputs[p] = append(s.inputs, r), append(m.inputs[p], r)
		} else {
			m.anonymous = append(m.anonymous, r)
		}
	}
	for _, r := range m.Stored[p] {
		if r.Aborted() && len(r.Deliveries) > 0 && m.subject(r) != nil {
			m.subjectOf[r].aborted = append(m.subjectOf[r].aborted, r)
		}
	}
}

func (m *matching) addResults(sent *event) {
	m.writers[sent.By.Process], m.sampleOut = true, cmp.Or(m.sampleOut, sent.Records[0])
	for _, r := range sent.Records {
		switch s := m.subject(r); {
		case s != nil && r.Visible():
			s.results = append(s.results, r)
		case s != nil:
			s.attempts = append(s.attempts, r)
		case r.Visible() && len(m.Inputs) == 0:
			m.anonymous = append(m.anonymous, r)
		}
	}
}

func (m *matching) findGroups() {
	found := map[*applog.Group]bool{}
	for _, e := range m.Events {
		if e.Group != nil && !found[e.Group] && m.writers[e.By.Process] && len(m.inputs[e.Partition]) > 0 {
			found[e.Group], m.groups = true, append(m.groups, e.Group)
		}
	}
}

// matches reports whether the rule applies to any record that was sent.
func (m *matching) matches() bool {
	return slices.ContainsFunc(m.subjects, func(s *subject) bool {
		return len(s.results)+len(s.attempts) > 0 && (len(m.Inputs) == 0 || len(s.inputs)+len(s.aborted) > 0)
	})
}

// available returns the event after which an input can have a result, or nil.
func (m *matching) available(input *record) *event {
	if !m.fetched {
		return input.Batch.Sent // the test itself does the work
	}
	return first(input.Deliveries)
}

// pairByTime gives each result to the input that has waited longest.
func (m *matching) pairByTime(s *subject) (p pairing) {
	var latest *record
	waiting := sortedBy(s.inputs, m.available)
	for _, r := range s.results {
		if len(waiting) > 0 && m.available(waiting[0]).Before(r.Batch.Sent) {
			latest, waiting = waiting[0], waiting[1:]
			p.pairs = append(p.pairs, pair{latest, r})
		} else {
			p.surplus = append(p.surplus, pair{latest, r})
		}
	}
	p.missing = append(waiting, slices.DeleteFunc(slices.Clone(s.inputs), func(r *record) bool { return m.available(r) != nil })...)
	return p
}

// pairByWriter assumes that each instance answers its deliveries one by one.
func pairByWriter(s *subject) (p pairing) {
	inboxes, done := inboxesOf(s.inputs), map[*record]bool{}
	answered := map[*record]*record{} // the input of each first attempt
	var latest *record
	for _, r := range s.results {
		original := cmp.Or(r.RetryOf, r)
		if answered[original] == nil {
			answered[original] = inboxes.take(r)
		}
		if input := answered[original]; input == nil || done[input] {
			p.surplus = append(p.surplus, pair{cmp.Or(input, latest), r})
		} else {
			p.pairs, done[input], latest = append(p.pairs, pair{input, r}), true, input
		}
	}
	p.missing = slices.DeleteFunc(slices.Clone(s.inputs), func(r *record) bool { return done[r] })
	return p
}

// inboxes has the deliveries that each instance has not answered, oldest first.
type inboxes map[*applog.Instance][]delivery

type delivery struct {
	*event
	input *record
}

func inboxesOf(inputs []*record) inboxes {
	var all []delivery
	for _, r := range inputs {
		for _, e := range r.Deliveries {
			all = append(all, delivery{e, r})
		}
	}
	slices.SortStableFunc(all, func(a, b delivery) int { return cmp.Compare(a.Index, b.Index) })
	boxes := inboxes{}
	for _, d := range all {
		boxes[d.By] = append(boxes[d.By], d)
	}
	return boxes
}

// take removes the oldest input that the writer of a result had received by then. It returns that, or nil.
func (boxes inboxes) take(result *record) *record {
	box := boxes[writer(result)]
	if len(box) == 0 || !box[0].Before(result.Batch.Sent) {
		return nil
	}
	boxes[writer(result)] = box[1:]
	return box[0].input
}
