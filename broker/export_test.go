package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/broker/partition"
)

// Groups lists the raft groups in the node's journal, including those whose replica on this node
// has been destroyed.
func (n *Node) Groups() []api.GroupID { return n.journal.Groups() }

// Readings returns the memory that fetches have reserved for disk reads, and the number of fetches
// that wait for such memory.
func (n *Node) Readings() (bytes, waiting int) { return n.reader.Load() }

var MaxReadingBytes = new(Config).memoryShares().Fetches

// Open returns the number of raft groups with a replica on the node.
func (n *Node) Open() int { return len(n.local.order) }

var MaxCreations, MaxRemovals = limits.DefaultNode().Creations, limits.DefaultNode().Removals

// EntryBytes returns the size of the entries that the journal holds in memory.
func (n *Node) EntryBytes() (bytes int) {
	for _, g := range n.journal.Groups() {
		bytes += n.journal.Image(g).Bytes()
	}
	return bytes
}

// ProposeAborted proposes a batch and its abort marker, without a coordinator.
func (n *Node) ProposeAborted(data []byte, marker *api.WriteMarkerRequest) {
	g := n.local.groups[api.GroupID(marker.GetGroup())]
	g.proposeBatch(&api.ProduceRequest{Batch: data}, batch.Info{}, partition.Write{Number: marker.GetNumber(), Batch: data}, nil)
	g.partition().writeMarker(marker, nil)
}
