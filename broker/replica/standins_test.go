package replica

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/limits"
)

// probingLeader returns a leader of two whose follower has not answered yet.
func probingLeader(t *testing.T, log *raft.MemoryStorage) *Replica {
	_ = log.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2}}}})
	node, err := raft.NewRawNode(&raft.Config{ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: log, MaxInflightMsgs: 64, MaxInflightBytes: 200, MaxSizePerMsg: 100, Logger: logger{}})
	if err != nil {
		t.Fatal(err)
	}
	_ = node.Campaign()
	node.Advance(node.Ready())
	answer(node, raftpb.MsgVoteResp)
	return &Replica{state: state{cfg: Config{Limits: &limits.Node{LendBytes: 100, LargeEntryBytes: 100, MessageBytes: 100, UncommittedBytes: 500}}, raft: node}}
}

func answer(node *raft.RawNode, kind raftpb.MessageType) {
	_ = node.Step(&raftpb.Message{Type: &kind, From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1))})
}

func TestLargeProposalsAreNotCopiedAndTravelAlone(t *testing.T) {
	r, a, b := probingLeader(t, raft.NewMemoryStorage()), bytes.Repeat([]byte("a"), 200), bytes.Repeat([]byte("b"), 200)
	if r.propose(a) != nil || r.propose(b) != nil || r.propose(a) == nil {
		t.Fatal("want room for exactly two proposals")
	}
	answer(r.raft, raftpb.MsgHeartbeatResp)
	ready := r.raft.Ready()
	var sent []*byte
	r.replaceStandIns(ready.Messages)
	for _, m := range ready.Messages {
		for i, e := range m.Entries {
			if r.fitMessage(m.Entries[i:]) != 1 {
				t.Fatalf("a follower gets %v", m.Entries[i:])
			} else if len(e.Data) > 0 {
				sent = append(sent, &e.Data[0])
			}
		}
	}
	if !slices.Equal(sent, []*byte{&a[0], &b[0]}) || !bytes.Equal(ready.Entries[2].Data, b) {
		t.Errorf("%d entries are sent, and the log has %v", len(sent), ready.Entries)
	}
}
