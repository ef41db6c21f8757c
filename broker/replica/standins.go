package replica

import (
	"bytes"
	"encoding/binary"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// standIns spares the event loop raft's copy of a large proposal. Where fresh pages are slow, as in many
// virtual machines, a copy of 50 MiB takes longer than an election timeout.
//
// raft gets a few bytes instead, and the next Ready exchanges them for the data before anybody else sees
// the entry. raft's log and its messages share their entries, so the log has the data from then on.
type standIns struct {
	// data has the replaced proposals since the last Ready. A stand-in is standInMark and a position in it.
	data [][]byte
	// unapplied is the size of the proposals of this term that are not applied yet. raft's count is too low.
	unapplied int
}

// No command begins with standInMark, because there is no format version 0.
const standInMark = "\x00stand-in"

// propose gives raft the data or a stand-in.
func (r *Replica) propose(data []byte) error {
	s := &r.standIns
	if s.unapplied > 0 && s.unapplied+len(data) > r.cfg.Limits.UncommittedBytes {
		return raft.ErrProposalDropped
	}
	proposal, replaced := data, len(data) >= r.cfg.Limits.LendBytes
	if replaced {
		proposal = binary.BigEndian.AppendUint32([]byte(standInMark), uint32(len(s.data)))
	}
	if err := r.raft.Propose(proposal); err != nil {
		return err
	}
	if s.unapplied += len(data); replaced {
		s.data = append(s.data, data)
	}
	return nil
}

// replaceStandIns completes the messages of a Ready.
func (r *Replica) replaceStandIns(messages []*raftpb.Message) {
	s := &r.standIns
	if len(s.data) == 0 {
		return
	}
	for _, m := range messages {
		for _, e := range m.GetEntries() {
			if position, ok := bytes.CutPrefix(e.GetData(), []byte(standInMark)); ok {
				e.Data = s.data[binary.BigEndian.Uint32(position)]
			}
		}
	}
	s.data = nil
}
