package shares

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/plan"
)

// model is a share with one element for each record. It uses none of the broker's logic.
type model struct {
	group   string
	configs plan.ShareConfigs
	log     log

	exists bool
	// records are those from the first unsettled offset up to the next new one. leapt counts the offsets
	// in between that belong to a leap, and so have no element.
	first   api.Offset
	records []record
	leapt   api.Offset
	// epoch is that of the last reset or deletion.
	epoch uint64
	// opened is where the log ended when its leader began to serve shares.
	opened api.Offset

	tallies map[deed]*tally
	// ordered counts the resets to each start that operators have sent, and that may still take effect.
	ordered map[api.Offset]int
	// views has each state that the share has been in. It is never empty.
	views []view
	outbox
}

// log is the partition as of the last entry.
type log struct {
	start, end               api.Offset
	deliverable, beginsBatch func(api.Offset) bool
	leaps                    partition.Gaps
}

type record struct {
	settled    bool
	deliveries int32
	holder     string
}

// delivery returns the record's last delivery.
func (r *record) delivery(at api.Offset) deed { return deed{r.holder, at, deliver, r.deliveries} }

// deed is a step on one record. Only a delivery has a count.
type deed struct {
	member string
	offset api.Offset
	action action
	count  int32
}

// tally counts a deed, because a member may do the same with a record many times.
type tally struct {
	// A member sends an acknowledgement, and a leader a delivery.
	sent, logged int
	// untold counts logged steps until the member is told, or the leader undoes them.
	untold int
}

// tell uses up an untold deed, if there is one.
func (t *tally) tell() bool {
	if t.untold == 0 {
		return false
	}
	t.untold--
	return true
}

// action has the numbers of the log's format.
type action byte

const (
	gap action = iota
	accept
	release
	reject
	renew
	undo
	expire
	deliver
	skip
)

// view has the bounds of model.records, and what an operator is to be told.
type view struct {
	first, next, start api.Offset
	lag                int64
}

var noShare = view{None, None, None, None}

func newModel(group string, c plan.ShareConfigs) *model {
	return &model{group: group, configs: c, tallies: map[deed]*tally{}, ordered: map[api.Offset]int{}, views: []view{noShare}, outbox: newOutbox()}
}

func (m *model) tally(d deed) *tally {
	if m.tallies[d] == nil {
		m.tallies[d] = &tally{}
	}
	return m.tallies[d]
}

// follow takes the changes of an entry, and compares the result with the partition's state. That must list only
// the records in flight, in as few ranges as possible.
func (m *model) follow(changes []partition.ShareChange, state []*api.ShareInfo, letters []letter) error {
	for i := range changes {
		if err := m.change(&changes[i]); err != nil {
			return err
		}
	}
	if err := m.compareLetters(letters); err != nil {
		return err
	}
	var got *api.ShareInfo
	if len(state) > 0 {
		got = state[0]
	}
	if want := m.look(); !equal(got, want) {
		return fmt.Errorf("the state has %s, but the changes so far give %s", text(got), text(want))
	}
	return nil
}

func (m *model) change(c *partition.ShareChange) error {
	switch {
	case c.Kind == partition.ShareRevoke:
		m.revoke()
	case c.Group != m.group:
	case c.Kind == partition.ShareWritten:
		return m.markWritten(c)
	case c.Kind == partition.ShareUpdate:
		m.noteTopic(c)
		return m.update(c)
	case c.Epoch == 0:
		m.noteTopic(c)
		return m.begin(c.Position.Next)
	case c.Epoch > m.epoch:
		added := m.look() == nil // the coordinator begins further partitions of a used topic at 0
		m.epoch, m.exists, m.first, m.records = c.Epoch, true, c.Position.Next, nil
		m.leapt = 0
		m.noteTopic(c)
		if c.Kind == partition.ShareDelete {
			m.exists, m.first, m.keeps = false, None, false
		}
		if m.look(); added && m.first == 0 {
			return nil
		}
		if m.ordered[m.first]--; m.ordered[m.first] < 0 {
			return fmt.Errorf("the start is reset to %d, which no operator has asked for", m.first)
		}
	}
	return nil
}

// revoke ends all locks. A change of leaders never uses up the last delivery.
func (m *model) revoke() {
	m.opened = m.log.end
	for i := range m.records {
		r := &m.records[i]
		r.holder, r.deliveries = "", min(r.deliveries, int32(m.configs.Deliveries)-1)
	}
}

func (m *model) begin(at api.Offset) error {
	switch start := m.configs.Start; {
	case m.exists:
		return fmt.Errorf("the share begins a second time, at offset %d", at)
	case at > m.log.end, start == plan.FromEarliest && at > m.log.start, start == plan.FromLatest && at < m.opened:
		return fmt.Errorf("the share begins at offset %d of a log from %d to %d, and should begin at %s", at, m.log.start, m.log.end, start)
	}
	m.exists, m.first = true, at
	return nil
}

func (m *model) update(c *partition.ShareChange) error {
	if err := m.checkWindow(c); err != nil {
		return err
	}
	for _, s := range c.Steps {
		if !m.exists || s.To > m.log.end || s.From < m.first && action(s.Action) != skip {
			return fmt.Errorf("%v of the offsets %d to %d, which are settled or do not exist", s.Action, s.From, s.To-1)
		}
		if action(s.Action) != skip && m.log.leaps.Within(s.From, s.To) > 0 {
			return fmt.Errorf("%v of the offsets %d to %d, which the log has leapt over", s.Action, s.From, s.To-1)
		}
		m.extendTo(s.To)
		for i := m.indexOf(max(s.From, m.first)); i < m.indexOf(max(s.To, m.first)); i++ {
			at := m.offsetOf(i)
			d, r := deed{c.Member, at, action(s.Action), 0}, &m.records[i]
			if why := m.objection(d, r); why != "" {
				return fmt.Errorf("%v of offset %d for member %q, although %s", s.Action, at, c.Member, why)
			}
			m.act(d, r)
		}
	}
	m.dropSettled()
	return nil
}

func (m *model) extendTo(end api.Offset) {
	if next := m.next(); end > next {
		leapt := m.log.leaps.Within(next, end)
		m.records = append(m.records, make([]record, end-next-leapt)...)
		m.leapt += leapt
	}
}

func (m *model) dropSettled() {
	first, next := m.next(), m.next()
	settled := slices.IndexFunc(m.records, func(r record) bool { return !r.settled })
	if settled < 0 {
		settled = len(m.records)
	} else {
		first = m.offsetOf(settled)
	}
	m.first, m.records = first, m.records[settled:]
	m.leapt = next - first - api.Offset(len(m.records))
}

// indexOf returns the place of an offset in m.records. For an offset in a leap, it is that of the next record.
func (m *model) indexOf(at api.Offset) int {
	return int(at - m.first - m.log.leaps.Within(m.first, at))
}

// offsetOf is the inverse of indexOf.
func (m *model) offsetOf(i int) api.Offset {
	at := m.first + api.Offset(i)
	for _, leap := range m.log.leaps {
		if from := max(leap.From, m.first); from <= at && from < leap.To {
			at += leap.To - from
		}
	}
	return at
}

// checkWindow lets new records exceed the limit of those in flight only to complete a batch.
func (m *model) checkWindow(c *partition.ShareChange) error {
	before := m.describe().GetInFlight()
	inFlight := before
	for _, s := range c.Steps {
		for at := max(s.From, m.next()); at < min(s.To, m.log.end) && action(s.Action) == deliver; at++ {
			if inFlight >= m.configs.InFlight && (inFlight == before || m.log.beginsBatch(at)) {
				return fmt.Errorf("the new offset %d is delivered with %d records in flight, and the limit is %d", at, inFlight, m.configs.InFlight)
			}
			inFlight++
		}
	}
	return nil
}

// objection says why a step is wrong, or returns "". The leader's own steps name no member.
func (m *model) objection(d deed, r *record) string {
	switch {
	case (d.action == skip || d.action == gap) && !r.settled && m.log.deliverable(d.offset):
		return "the log has a record there for the group"
	case d.action == skip:
	case r.settled:
		return "it is settled"
	case d.action == deliver && r.holder == "":
	case r.holder == "":
		return "nobody holds it"
	case d.action == deliver, d.member != "" && d.member != r.holder:
		return r.holder + " holds it"
	case d.action == undo:
		if m.tally(r.delivery(d.offset)).untold == 0 {
			return r.holder + " has got it, so the delivery counts"
		}
	case d.action == expire, d.action == release && d.member == "":
		if m.tally(r.delivery(d.offset)).sent == 0 && m.tally(deed{r.holder, d.offset, renew, 0}).logged == 0 {
			return "it was never sent, so the delivery does not count"
		}
	case m.tally(d).logged >= m.tally(d).sent:
		return "no member has sent that"
	}
	return ""
}

func (m *model) act(d deed, r *record) {
	switch d.action {
	case deliver:
		r.deliveries++
		r.holder, d.count = d.member, r.deliveries
	case undo:
		m.tally(r.delivery(d.offset)).untold--
		r.holder, r.deliveries = "", r.deliveries-1
	case release, expire:
		r.holder, r.settled = "", int64(r.deliveries) >= m.configs.Deliveries
	case gap, accept, reject, skip:
		r.settled = true
	case renew:
	}
	if r.settled && (d.action == reject || d.action == release || d.action == expire) {
		m.giveUp(letter{d.offset, r.deliveries, d.action == reject})
	}
	t := m.tally(d)
	t.logged, t.untold = t.logged+1, t.untold+1
}

func (m *model) next() api.Offset { return m.first + api.Offset(len(m.records)) + m.leapt }
func (m *model) latest() view     { return m.views[len(m.views)-1] }

// look is describe, and also adds the present state to the views.
func (m *model) look() *api.ShareInfo {
	info, v := m.describe(), noShare
	if info != nil {
		v = view{m.first, m.next(), api.Offset(info.Start), info.Lag}
	}
	if v != m.latest() {
		m.views = append(m.views, v)
	}
	return info
}

// describe returns nil if the share does not exist. Deleted records count as settled.
func (m *model) describe() *api.ShareInfo {
	if !m.exists {
		return nil
	}
	next := int64(max(m.next(), m.log.start))
	info := &api.ShareInfo{Start: next, Next: next}
	for i, r := range m.records {
		at := int64(m.offsetOf(i))
		if r.settled || at < int64(m.log.start) {
			continue
		}
		if len(info.Ranges) == 0 || m.records[i-1] != r || info.Ranges[len(info.Ranges)-1].Last < at-1 {
			info.Ranges = append(info.Ranges, &api.ShareRange{First: at, Deliveries: r.deliveries, Member: r.holder})
		}
		info.Ranges[len(info.Ranges)-1].Last, info.Start, info.InFlight = at, min(info.Start, at), info.InFlight+1
	}
	m.describeLetters(info)
	info.Lag = info.InFlight + max(int64(m.log.end)-next, 0) - int64(m.log.leaps.Within(api.Offset(next), m.log.end))
	return info
}

func equal(a, b *api.ShareInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Start == b.Start && a.Next == b.Next && a.Lag == b.Lag && a.InFlight == b.InFlight &&
		slices.EqualFunc(a.Ranges, b.Ranges, func(a, b *api.ShareRange) bool {
			return a.First == b.First && a.Last == b.Last && a.Deliveries == b.Deliveries && a.Member == b.Member
		})
}

func text(s *api.ShareInfo) string {
	if s == nil {
		return "no share"
	}
	const shown = 8
	t := fmt.Sprintf("start %d, next %d, lag %d, %d in flight", s.Start, s.Next, s.Lag, s.InFlight)
	for _, r := range s.Ranges[:min(len(s.Ranges), shown)] {
		t += fmt.Sprintf(" [%d..%d, delivery %d, holder %q]", r.First, r.Last, r.Deliveries, r.Member)
	}
	return t
}
