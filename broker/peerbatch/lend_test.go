package peerbatch_test

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/inplace"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

func TestLoanHasTheBytesOfACopy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var packer peerbatch.Packer
		var loan peerbatch.Loan
		var shared []*raftpb.Entry
		copied, lent := &api.PeerBatch{From: 1, Level: 9}, &api.PeerBatch{From: 1, Level: 9}
		for _, s := range rapid.SliceOfN(rapid.Custom(draw), 0, 12).Draw(t, "messages") {
			m := s.message
			for i, size := range rapid.SliceOfN(rapid.IntRange(0, 300), 0, 3).Draw(t, "entries") {
				m.Entries = append(m.Entries, &raftpb.Entry{Type: raftpb.EntryNormal.Enum(), Term: m.Term, Index: new(uint64(i)), Data: make([]byte, size)})
			}
			if peerbatch.IsWorthLending(m, 10) {
				loan.Add(lent, s.group, m)
				shared = append(shared, m.Entries...)
			} else {
				packer.Add(lent, s.group, m)
			}
			packer.Add(copied, s.group, m)
		}
		got, want := loan.End(lent), inplace.Encode(&api.Message{Body: &api.Message_Peer{Peer: copied}})
		packer.Reset()
		packer.Pack(1, &raftpb.Message{Context: []byte("overwrites the buffer")})
		if !bytes.Equal(got.Join(), want.Join()) {
			t.Fatalf("got %x, want %x", got, want)
		}
		for _, e := range shared {
			if len(e.Data) > 0 && !slices.ContainsFunc(got, func(b []byte) bool { return &b[0] == &e.Data[0] }) {
				t.Fatalf("%d bytes are copied", len(e.Data))
			}
		}
	})
}
