package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// ErrDiverged: a leader has another entry in the place of one that this replica has applied. So the leader was elected
// by replicas that have lost committed entries, and this replica may have the only copy of them.
var ErrDiverged = errors.New("this node has acknowledged records or changes that the rest of the cluster has lost, " +
	"as after another node was restored from a snapshot. It stops, so that they are not overwritten")

// checkLeadersLog returns ErrDiverged if a message shows that. raft itself assumes that it cannot happen: it would
// answer that it has the entries, and let the leader count on them.
func (r *Replica) checkLeadersLog(m *raftpb.Message) error {
	// The leader of an earlier term may rightly have other entries.
	if r.store == nil || api.Term(m.GetTerm()) < r.image.Hard.Term {
		return nil
	}
	check := func(index, term uint64) error {
		own, known := r.store.Term(api.Index(index))
		if !known || api.Index(index) > r.Applied() || own == api.Term(term) {
			return nil
		}
		return fmt.Errorf("group %d: %w: entry %d is of term %d here, and of term %d at the leader", r.cfg.Group, ErrDiverged, index, own, term)
	}

	switch m.GetType() {
	case raftpb.MsgSnap:
		last := m.GetSnapshot().GetMetadata()
		return check(last.GetIndex(), last.GetTerm())
	case raftpb.MsgApp:
		// By raft's log matching, the last entry that both have stands for all before it.
		if api.Index(m.GetIndex()) >= r.Applied() || len(m.GetEntries()) == 0 {
			return check(m.GetIndex(), m.GetLogTerm())
		}
		e := m.GetEntries()[min(len(m.GetEntries()), int(uint64(r.Applied())-m.GetIndex()))-1]
		return check(e.GetIndex(), e.GetTerm())
	}
	return nil
}
