package broker

import (
	"math"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
)

// MemoryView is what a node holds in memory for its raft groups and fetches, for checks by other
// packages.
type MemoryView struct {
	// Groups counts the raft groups on the node, including those whose replica is not open.
	Groups int
	// JournalGroups counts the raft groups in the node's journal, including those whose replica on
	// this node has been destroyed.
	JournalGroups int
	// EntryBytes is the size of the entries that the journal holds in memory.
	EntryBytes int
	// FetchBytes is the memory that fetches have reserved for disk reads, and WaitingFetches is the
	// number of fetches that wait for such memory.
	FetchBytes, WaitingFetches int
}

// Memory returns what the node holds in memory. It changes nothing. Its cost grows with the number
// of raft groups.
func (n *Node) Memory() MemoryView {
	v := MemoryView{Groups: len(n.local.order)}
	v.FetchBytes, v.WaitingFetches = n.reader.Load()
	if n.journal == nil {
		return v // the node has not read its disk yet
	}
	for _, id := range n.journal.Groups() {
		v.JournalGroups++
		v.EntryBytes += n.journal.Image(id).Bytes()
	}
	return v
}

// EntriesAfter returns the entries of a group that the node holds in memory and that follow an index. The caller
// must not change them. Call it only while the node serves.
func (n *Node) EntriesAfter(group api.GroupID, index api.Index) []*raftpb.Entry {
	image := n.journal.Image(group)
	if image == nil {
		return nil
	}
	return image.Entries(max(index+1, image.First()), image.Last()+1, math.MaxUint64)
}
