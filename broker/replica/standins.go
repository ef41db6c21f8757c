package replica

import (
	"bytes"
	"encoding/binary"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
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
	// uncounted has the entries that raft's flow control takes for a few bytes, and that a follower may
	// not have acknowledged yet. uncountedBytes is their size. Lanes limit the entries that travel in parts.
	uncounted      []uncountedEntry
	uncountedBytes int
}

type uncountedEntry struct {
	// index is that of the entry or of a later one. It is 0 until the next Ready.
	index uint64
	bytes int
}

// No command begins with standInMark, because there is no format version 0.
const standInMark = "\x00stand-in"

func (r *Replica) isLarge(data []byte) bool { return len(data) > r.cfg.Limits.LargeEntryBytes }

// propose gives raft the data or a stand-in.
func (r *Replica) propose(data []byte) error {
	s := &r.standIns
	if s.unapplied > 0 && s.unapplied+len(data) > r.cfg.Limits.UncommittedBytes {
		return raft.ErrProposalDropped
	}
	proposal, replaced := data, r.isLarge(data) || len(data) >= r.cfg.Limits.LendBytes && r.mayGoUncounted(len(data))
	if replaced {
		proposal = binary.BigEndian.AppendUint32([]byte(standInMark), uint32(len(s.data)))
	}
	if err := r.raft.Propose(proposal); err != nil {
		return err
	}
	if s.unapplied += len(data); replaced {
		s.data = append(s.data, data)
	}
	if replaced && !r.isLarge(data) {
		s.uncounted, s.uncountedBytes = append(s.uncounted, uncountedEntry{bytes: len(data)}), s.uncountedBytes+len(data)
	}
	return nil
}

// mayGoUncounted keeps the bytes in flight that raft does not count within half of its own limit. So
// while a follower is slow, raft copies and counts the entries.
func (r *Replica) mayGoUncounted(bytes int) bool {
	s, acknowledged := &r.standIns, uint64(math.MaxUint64)
	r.raft.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) {
		if p.State == tracker.StateReplicate { // the others get one append at a time
			acknowledged = min(acknowledged, p.Match)
		}
	})
	for len(s.uncounted) > 0 && s.uncounted[0].index != 0 && s.uncounted[0].index <= acknowledged {
		s.uncountedBytes, s.uncounted = s.uncountedBytes-s.uncounted[0].bytes, s.uncounted[1:]
	}
	return s.uncountedBytes+bytes <= r.cfg.Limits.InflightBytes/2
}

// replaceStandIns completes the messages of a Ready.
func (r *Replica) replaceStandIns(messages []*raftpb.Message) (complete []*raftpb.Message) {
	s, last := &r.standIns, uint64(0)
	if len(s.data) == 0 {
		return messages
	}
	for _, m := range messages {
		size, hasLarge := 0, false
		for _, e := range m.GetEntries() {
			if position, ok := bytes.CutPrefix(e.GetData(), []byte(standInMark)); ok {
				e.Data, last = s.data[binary.BigEndian.Uint32(position)], max(last, e.GetIndex())
			}
			size, hasLarge = size+len(e.Data), hasLarge || r.isLarge(e.Data)
		}
		if m.GetType() == raftpb.MsgApp && (hasLarge || size > r.cfg.Limits.MessageBytes) {
			complete = appendSingly(complete, m)
		} else {
			complete = append(complete, m)
		}
	}
	for i := len(s.uncounted) - 1; i >= 0 && s.uncounted[i].index == 0; i-- {
		s.uncounted[i].index = last
	}
	s.data = nil
	return complete
}

// resetCounts is for a change of the role or the term.
func (s *standIns) resetCounts() { *s = standIns{data: s.data} }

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
