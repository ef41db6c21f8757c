package peerbatch

import "go.etcd.io/raft/v3/raftpb"

// entryOverheadBytes estimates what an entry adds to a batch besides its data.
const entryOverheadBytes = 24

// AppendBytes returns the size of entries, as flow control counts it.
func AppendBytes(entries []*raftpb.Entry) (bytes int) {
	for _, e := range entries {
		bytes += entryOverheadBytes + len(e.Data)
	}
	return bytes
}

// WithEntries returns a copy of an append, with other entries.
func WithEntries(m *raftpb.Message, entries []*raftpb.Entry) *raftpb.Message {
	return &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: new(m.GetFrom()), To: new(m.GetTo()), Term: new(m.GetTerm()),
		LogTerm: new(m.GetLogTerm()), Index: new(m.GetIndex()), Commit: new(m.GetCommit()), Entries: entries,
	}
}
