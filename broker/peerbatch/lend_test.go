package peerbatch_test

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/crc"
	"github.com/reprise-mq/reprise/broker/internal/raftentry"
	"github.com/reprise-mq/reprise/broker/peerbatch"
)

// The protobuf library, and so an older node, reads a loan as it reads a copy.
func TestLoanHasTheMessagesOfACopy(t *testing.T) {
	var loan peerbatch.Loan
	rapid.Check(t, func(t *rapid.T) {
		var packer peerbatch.Packer
		var shared []*raftpb.Entry
		copied, lent := &api.PeerBatch{From: 1, Level: 9}, &api.PeerBatch{From: 1, Level: 9}
		for _, s := range rapid.SliceOfN(rapid.Custom(drawWithEntries), 0, 12).Draw(t, "messages") {
			if loan.Takes(s.message) {
				loan.Add(s.group, s.message)
			} else {
				packer.Add(lent, s.group, s.message)
			}
			if packer.Add(copied, s.group, s.message); s.message.GetType() == raftpb.MsgApp {
				shared = append(shared, s.message.Entries...)
			}
		}
		pieces, sum := loan.End(lent)
		got, want := &api.Message{}, proto.CloneOf(copied)
		packer.Reset()
		packer.Pack(1, &raftpb.Message{Context: []byte("overwrites the buffer")})
		if err := proto.Unmarshal(slices.Concat(pieces...), got); err != nil || sum != crc.Sum(pieces...) {
			t.Fatalf("%x has the CRC %x: %v", pieces, sum, err)
		}
		for _, packed := range got.GetPeer().Raft {
			packed.Message = packer.Pack(0, decodeBothWays(t, packed.Message)).Message // in the library's order
		}
		if !proto.Equal(got.GetPeer(), want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		for _, e := range shared {
			if len(e.Data) > 0 && !slices.ContainsFunc(pieces, func(b []byte) bool { return &b[0] == &e.Data[0] }) {
				t.Fatalf("%d bytes are copied", len(e.Data))
			}
		}
	})
}

func drawWithEntries(t *rapid.T) sent {
	s := draw(t)
	var entries []*raftpb.Entry
	for _, data := range rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 300), 0, 3).Draw(t, "entries") {
		cell := raftentry.New(s.message.GetTerm(), rapid.Uint64().Draw(t, "index"), raftpb.EntryNormal, data)
		entries = append(entries, cell.WithSum(crc.Sum(data)))
	}
	if s.message.GetType() == raftpb.MsgApp || len(entries) > 1 {
		s.message = peerbatch.WithEntries(s.message, entries)
	}
	return s
}

// decodeBothWays returns what the library decodes, or nil. Messages must yield the same values.
func decodeBothWays(t rapid.TB, b []byte) *raftpb.Message {
	var got *raftpb.Message
	for _, m := range peerbatch.Messages(&api.PeerBatch{Raft: []*api.RaftMessage{{Message: b}}}) {
		got = m
	}
	want := &raftpb.Message{}
	if proto.Unmarshal(b, want) != nil {
		want = nil
	}
	values := func(m *raftpb.Message) *raftpb.Message {
		if m == nil {
			return nil
		}
		b, _ := proto.Marshal(m)
		m = &raftpb.Message{}
		_ = proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, m)
		for i, e := range m.GetEntries() {
			m.Entries[i] = raftentry.New(e.GetTerm(), e.GetIndex(), e.GetType(), e.Data).WithoutSum()
		}
		return m
	}
	if !proto.Equal(values(got), values(want)) {
		t.Fatalf("got %v, want %v", got, want)
	}
	return want
}

func lent(t testing.TB, entries ...*raftpb.Entry) *api.PeerBatch {
	var loan peerbatch.Loan
	loan.Add(1, peerbatch.WithEntries(&raftpb.Message{}, entries))
	pieces, _ := loan.End(&api.PeerBatch{})
	m := &api.Message{}
	if err := proto.Unmarshal(slices.Concat(pieces...), m); err != nil {
		t.Fatal(err)
	}
	return m.GetPeer()
}

func TestUnprovenCRCsAreNotBelieved(t *testing.T) {
	damaged, copied := raftentry.New(1, 2, raftpb.EntryNormal, []byte("data")).WithSum(7), &api.PeerBatch{}
	if peerbatch.IsIntact(lent(t, damaged)) || !peerbatch.IsIntact(lent(t, &raftpb.Entry{Data: damaged.Data})) {
		t.Error("a damaged entry counts as intact, or the reverse")
	}
	new(peerbatch.Packer).Add(copied, 1, peerbatch.WithEntries(&raftpb.Message{}, []*raftpb.Entry{damaged}))
	if e := maps.Collect(peerbatch.Messages(copied))[1].Entries[0]; raftentry.Sum(e) != crc.Sum(e.Data) {
		t.Error("an entry keeps the CRC that an older node has passed on")
	}
}

func TestSmallEntryKeepsNoLargeMessageInMemory(t *testing.T) {
	b := lent(t, &raftpb.Entry{Data: bytes.Repeat([]byte("x"), 10_000)}, &raftpb.Entry{Data: []byte("small")})
	entries := maps.Collect(peerbatch.Messages(b))[1].Entries
	if clear(b.Raft[0].Message); entries[0].Data[0] != 0 || string(entries[1].Data) != "small" {
		t.Error("the large entry is copied, or the small one is not")
	}
}

func FuzzDecode(f *testing.F) {
	e := raftentry.New(1, 2, raftpb.EntryNormal, []byte("data")).WithSum(7)
	b := lent(f, e, &raftpb.Entry{}).Raft[0].Message
	for i := range b {
		f.Add(b[:i])
		f.Add(b[i:])
	}
	f.Fuzz(func(t *testing.T, b []byte) { decodeBothWays(t, b) })
}
