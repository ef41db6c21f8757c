package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// standIns spares the event loop raft's copy of each proposal. raft gets standIn instead, and keeps that
// until the entry is durable. The journal gets an entry of our own, with the data. Followers and the state
// machine get their entries from the journal. So nothing that belongs to raft is ever changed.
type standIns struct {
	// proposals has the data of the stand-ins since the last Ready, in their order.
	proposals [][]byte
	// unapplied is the size of the proposals of this term that are not applied yet, which raft cannot count.
	unapplied int
}

// standIn is no command, because there is no format version 0.
const standIn = "\x00stand-in"

func isStandIn(e *raftpb.Entry) bool { return string(e.Data) == standIn }

func (r *Replica) propose(data []byte) error {
	s := &r.standIns
	if s.unapplied > 0 && s.unapplied+len(data) > r.cfg.Limits.UncommittedBytes {
		return raft.ErrProposalDropped
	}
	if err := r.raft.Propose([]byte(standIn)); err != nil {
		return err
	}
	s.proposals = append(s.proposals, data)
	s.unapplied = s.unapplied + len(data)
	return nil
}

// withProposals returns the new entries of a Ready, with the proposals in place of their stand-ins. The last
// proposals have no stand-in if a new leader has replaced them already.
func (r *Replica) withProposals(entries []*raftpb.Entry) []*raftpb.Entry {
	s := &r.standIns
	next := s.proposals
	if len(next) > 0 {
		// The slice belongs to raft, which keeps its stand-ins.
		entries = slices.Clone(entries)
		for i, e := range entries {
			if isStandIn(e) {
				data := next[0]
				next = next[1:]
				entries[i] = raftentry.New(e.GetTerm(), e.GetIndex(), e.GetType(), data).WithSum(r.cfg.sumOf(data))
			}
		}
		s.proposals = nil
	}
	mustBeReal(entries)
	return entries
}

func (c *Config) sumOf(command []byte) uint32 {
	if c.Sum == nil {
		return crc.Sum(command)
	}
	return c.Sum(command)
}

// mustBeReal panics if a stand-in is about to reach a disk, a peer or the state machine.
func mustBeReal(entries []*raftpb.Entry) {
	i := slices.IndexFunc(entries, isStandIn)
	if i >= 0 {
		panic(fmt.Sprintf("replica: entry %d is a stand-in", entries[i].GetIndex()))
	}
}
