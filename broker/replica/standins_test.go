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
func probingLeader(t *testing.T) *Replica {
	log := raft.NewMemoryStorage()
	_ = log.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(1)), ConfState: &raftpb.ConfState{Voters: []uint64{1, 2}}}})
	node, err := raft.NewRawNode(&raft.Config{ID: 1, ElectionTick: 10, HeartbeatTick: 1, Storage: log, MaxInflightMsgs: 8, MaxSizePerMsg: 100, Logger: logger{}})
	if err != nil {
		t.Fatal(err)
	}
	_ = node.Campaign()
	node.Advance(node.Ready())
	answer(node, raftpb.MsgVoteResp)
	return &Replica{state: state{cfg: Config{Limits: &limits.Node{LargeEntryBytes: 100, UncommittedBytes: 500}}, raft: node}}
}

func answer(node *raft.RawNode, kind raftpb.MessageType) {
	_ = node.Step(&raftpb.Message{Type: &kind, From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1))})
}

func TestLargeProposalsAreNotCopiedAndTravelAlone(t *testing.T) {
	r, a, b := probingLeader(t), bytes.Repeat([]byte("a"), 200), bytes.Repeat([]byte("b"), 200)
	if r.proposeLarge(a) != nil || r.proposeLarge(b) != nil || r.proposeLarge(a) == nil {
		t.Fatal("want room for exactly two proposals")
	}
	answer(r.raft, raftpb.MsgHeartbeatResp)
	ready := r.raft.Ready()
	var sent []*byte
	for _, m := range r.replaceStandIns(ready.Messages) {
		if len(m.Entries) != 1 || m.Entries[0].GetIndex() != m.GetIndex()+1 {
			t.Fatalf("a follower gets %v", m)
		} else if data := m.Entries[0].Data; len(data) > 0 {
			sent = append(sent, &data[0])
		}
	}
	if !slices.Equal(sent, []*byte{&a[0], &b[0]}) || !bytes.Equal(ready.Entries[2].Data, b) {
		t.Errorf("%d entries are sent, and the log has %v", len(sent), ready.Entries)
	}
}
