package client

import (
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
)

// memberHistory records what a member of a consumer group receives. A nil memberHistory records
// nothing.
type memberHistory struct {
	history *History
	group   string
	record  *histories.Member
}

func (h *History) member(group string) *memberHistory {
	if h == nil {
		return nil
	}
	return &memberHistory{history: h, group: group, record: histories.NewMember(h.recorder, group)}
}

// recordAs runs the callback under the history's lock. Any events that the callback adds are
// attributed to the given member id.
func (m *memberHistory) recordAs(member uint64, note func(*histories.Member, histories.Time)) {
	if m == nil {
		return
	}
	m.history.mu.Lock()
	defer m.history.mu.Unlock()
	m.record.ID = member
	note(m.record, m.history.now())
}

func (m *memberHistory) assigned(member uint64, list []core.AssignedPartition) {
	m.recordAs(member, func(r *histories.Member, now histories.Time) {
		for _, p := range list {
			r.Assigned(now, p.Topic, p.Partition, p.Offset, p.Committed)
		}
	})
}

// prepareEnd returns a function that records that a member's partitions were revoked or lost. It
// looks up their periods of ownership (spells) now, because the member may get the same partitions
// again before the function is called.
func (m *memberHistory) prepareEnd(op histories.Op, list []core.TopicPartition) func() {
	var spells []*histories.Spell
	m.recordAs(0, func(r *histories.Member, _ histories.Time) {
		for _, p := range list {
			spells = append(spells, r.Reads(p.Topic, p.Partition))
		}
	})
	return func() {
		m.recordAs(0, func(r *histories.Member, now histories.Time) {
			for _, s := range spells {
				r.Ended(now, op, s)
			}
		})
	}
}

func (m *memberHistory) handed(member uint64, records []core.ConsumedRecord) {
	m.recordAs(member, func(r *histories.Member, now histories.Time) {
		for _, p := range core.ByPartition(records) {
			r.Handed(now, p.Topic, p.Partition, parseRecords(p.Records))
		}
	})
}

// processed records that the member has processed all records that it received.
func (m *memberHistory) processed(member uint64) {
	m.recordAs(member, func(r *histories.Member, now histories.Time) { r.Processed(now) })
}

// recordCommit records the start of a commit, and returns the function that records its result.
func (m *memberHistory) recordCommit(member uint64, txn histories.Txn, list []core.CommitPosition) func(core.Result) {
	if m == nil {
		return func(core.Result) {}
	}
	e := m.history.invoke(func() histories.Call {
		call := histories.Call{Op: histories.Commit, Group: m.group, Member: member, Txn: txn}
		for _, p := range list {
			call.Offsets = append(call.Offsets, histories.GroupOffset{Topic: p.Topic, Partition: p.Partition, Offset: p.Offset})
		}
		return call
	}, nil)
	return e.end
}
