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
	return &Replica{state: state{cfg: Config{Limits: &limits.Node{LargeEntryBytes: 100, UncommittedBytes: 500}}, raft: node}}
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

func TestStandInsKeepFlowControl(t *testing.T) {
	log := raft.NewMemoryStorage()
	r, data := probingLeader(t, log), make([]byte, 50)
	r.cfg.Limits = &limits.Node{LendBytes: 50, LargeEntryBytes: 100, MessageBytes: 100, InflightBytes: 200, UncommittedBytes: 5000}
	acknowledge := func(index uint64) {
		_ = r.raft.Step(&raftpb.Message{Type: raftpb.MsgAppResp.Enum(), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1)), Index: &index})
	}
	sent, shared := 0, 0
	propose := func() {
		if err := r.propose(data); err != nil {
			t.Fatal(err)
		}
		ready := r.raft.Ready()
		for _, m := range r.replaceStandIns(ready.Messages) {
			for _, e := range m.Entries {
				if sent += len(e.Data); len(e.Data) > 0 && &e.Data[0] == &data[0] {
					shared++
				}
			}
		}
		_ = log.Append(ready.Entries)
		r.raft.Advance(ready)
	}
	for i := range uint64(10) {
		acknowledge(2 + i)
		propose()
	}
	if shared != 10 {
		t.Errorf("%d of 10 entries reach a quick follower without a copy", shared)
	}
	acknowledge(12)
	sent = 0
	for range 20 {
		propose()
	}
	if sent != 300 {
		t.Errorf("a silent follower is sent %d bytes, want 1.5 times the limit", sent)
	}
}
