package replica

import (
	"bytes"
	"testing"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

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
	return &Replica{cfg: Config{Limits: &limits.Node{LargeEntryBytes: 100, MessageBytes: 100, UncommittedBytes: 500}}, raft: node}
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
	original := proto.CloneOf(&raftpb.Message{Entries: ready.Entries})
	entries := r.withProposals(ready.Entries)
	for i, data := range [][]byte{a, b} {
		if e := entries[1+i]; &e.Data[0] != &data[0] || e.GetIndex() != ready.Entries[1+i].GetIndex() || r.fitMessage(entries[1+i:]) != 1 {
			t.Errorf("proposal %d has become %v", i, e)
		}
	}
	if !proto.Equal(original, &raftpb.Message{Entries: ready.Entries}) {
		t.Errorf("raft's entries have changed to %v", ready.Entries)
	}
}
