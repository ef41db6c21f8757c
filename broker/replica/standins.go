package replica

import (
	"bytes"
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// standIns spares the event loop raft's copy of a large proposal. Where fresh pages are slow, as in many
// virtual machines, a copy of 50 MiB takes longer than an election timeout.
//
// raft gets a few bytes instead, and the next Ready exchanges them for the data before anybody else sees
// the entry. raft's log and its messages share their entries, so the log has the data from then on.
type standIns struct {
	// data has the large proposals since the last Ready. A stand-in is standInMark and a position in it.
	data [][]byte
	// unapplied is the size of the large proposals of this term that are not applied yet. raft cannot count it.
	unapplied int
}

// No command begins with standInMark, because there is no format version 0.
const standInMark = "\x00stand-in"

func (r *Replica) isLarge(data []byte) bool { return len(data) > r.cfg.Limits.LargeEntryBytes }

func (r *Replica) proposeLarge(data []byte) error {
	s := &r.standIns
	if s.unapplied > 0 && s.unapplied+len(data) > r.cfg.Limits.UncommittedBytes {
		return raft.ErrProposalDropped
	}
	err := r.raft.Propose(binary.BigEndian.AppendUint32([]byte(standInMark), uint32(len(s.data))))
	if err == nil {
		s.data, s.unapplied = append(s.data, data), s.unapplied+len(data)
	}
	return err
}

// replaceStandIns completes the messages of a Ready.
func (r *Replica) replaceStandIns(messages []*raftpb.Message) (complete []*raftpb.Message) {
	if len(r.standIns.data) == 0 {
		return messages
	}
	for _, m := range messages {
		for _, e := range m.GetEntries() {
			if position, ok := bytes.CutPrefix(e.GetData(), []byte(standInMark)); ok {
				e.Data = r.standIns.data[binary.BigEndian.Uint32(position)]
			}
		}
		if m.GetType() == raftpb.MsgApp && slices.ContainsFunc(m.Entries, func(e *raftpb.Entry) bool { return r.isLarge(e.Data) }) {
			complete = appendSingly(complete, m)
		} else {
			complete = append(complete, m)
		}
	}
	r.standIns.data = nil
	return complete
}

// appendSingly splits an append that raft took for a small one, because a large entry must travel alone.
func appendSingly(messages []*raftpb.Message, m *raftpb.Message) []*raftpb.Message {
	index, term := m.Index, m.LogTerm
	for _, e := range m.Entries {
		messages = append(messages, &raftpb.Message{
			Type: m.Type, From: m.From, To: m.To, Term: m.Term, Commit: m.Commit, Index: index, LogTerm: term, Entries: []*raftpb.Entry{e},
		})
		index, term = e.Index, e.Term
	}
	return messages
}
