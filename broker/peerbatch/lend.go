package peerbatch

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/inplace"
)

// Numbers of the fields on the way from an api.Message to an entry's data.
const (
	fieldPeer    = 3 // of api.Message
	fieldRaft    = 4 // of api.PeerBatch
	fieldMessage = 2 // of api.RaftMessage
	fieldEntries = 7 // of raftpb.Message
	fieldData    = 4 // of raftpb.Entry
)

// Loan has the first raft messages of a batch, encoded for an env.Lender. It points to the data of
// their entries.
type Loan []inplace.Pieces

// IsWorthLending reports whether m is an append whose entries have an average size of at least lendBytes.
func IsWorthLending(m *raftpb.Message, lendBytes int) bool {
	bytes := 0
	for _, e := range m.Entries {
		bytes += len(e.Data)
	}
	return m.GetType() == raftpb.MsgApp && bytes > 0 && bytes/len(m.Entries) >= lendBytes
}

// Add is Packer.Add without a copy of the entries' data. The batch's earlier raft messages move into the
// loan, which keeps the order.
func (l *Loan) Add(batch *api.PeerBatch, group api.GroupID, m *raftpb.Message) (bytes int) {
	l.take(batch)
	entries, encoded := m.Entries, make([]inplace.Pieces, len(m.Entries))
	for i, e := range entries {
		if len(e.Data) == 0 {
			encoded[i] = inplace.Encode(e)
		} else {
			encoded[i] = inplace.Insert(&raftpb.Entry{Type: e.Type, Term: e.Term, Index: e.Index}, fieldData, inplace.Pieces{e.Data})
		}
	}
	m.Entries = nil
	message := inplace.Insert(m, fieldEntries, encoded...)
	m.Entries = entries
	*l = append(*l, inplace.Insert(&api.RaftMessage{Group: uint64(group)}, fieldMessage, message))
	return message.Len()
}

// End returns the encoded api.Message of a batch and its loan. Neither has raft messages afterwards.
func (l *Loan) End(batch *api.PeerBatch) inplace.Pieces {
	l.take(batch)
	peer := inplace.Insert(batch, fieldRaft, *l...)
	*l = nil
	return inplace.Insert(&api.Message{}, fieldPeer, peer)
}

func (l *Loan) take(batch *api.PeerBatch) {
	for _, m := range batch.Raft {
		*l = append(*l, inplace.Encode(m))
	}
	batch.Raft = slices.Delete(batch.Raft, 0, len(batch.Raft))
}
