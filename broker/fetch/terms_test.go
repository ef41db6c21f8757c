package fetch

import "github.com/reprise-mq/reprise/broker/api"

// endOfTerm expects that no reader of a term is sent back, and that none skips a later term's record.
func (m *modelLog) endOfTerm() {
	term, end := api.Term(m.draw(int(m.term)+1)), m.state.End()
	m.reads++
	m.readers.ListOffsets(&api.ListOffsetsRequest{Spec: api.OffsetSpec_END_OF_TERM, Term: uint64(term)}, func(r *api.Response) {
		m.reads--
		got := api.Offset(r.GetListOffsets().GetOffset())
		for at := range end {
			record := m.records[at]
			readable := !record.cleaned && at >= m.state.LogStart()
			if r.GetError() != nil || at >= got && record.term <= term || at < got && record.term > term && readable {
				m.t.Fatalf("term %d ends with %v, but offset %d is %+v", term, r, at, record)
			}
		}
	})
}

// termOfOffset expects a term between that of the offset and that of the next readable record.
func (m *modelLog) termOfOffset() {
	q := &api.ListOffsetsRequest{Spec: api.OffsetSpec(m.draw(3)), Time: int64(timeAt(m.between(0, m.state.End()))), Isolation: api.Isolation(m.draw(3)), WithTerm: true}
	m.reads++
	m.readers.ListOffsets(q, func(r *api.Response) {
		m.reads--
		at, term := api.Offset(r.GetListOffsets().GetOffset()), api.Term(r.GetListOffsets().GetOffsetTerm())
		next := at
		for next < m.state.End() && m.records[next].cleaned {
			next++
		}
		if r.GetError() != nil || at >= m.state.LogStart() && next < m.state.End() && (term < m.records[at].term || term > m.records[next].term) {
			m.t.Fatalf("%v gets %v, where the log has %+v", q, r, m.records[at:])
		}
	})
}
