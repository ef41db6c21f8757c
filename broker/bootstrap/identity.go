package bootstrap

import (
	"hash/crc32"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Identity says which node this is. It is in the file "identity", which only a recovery
// changes. A node that joins a cluster first writes the file "token", which has the same format:
//
//	bytes    magic "reprise identity 1"
//	bytes    cluster id; empty in "token"
//	uvarint  node id
//	uvarint  raft id of its replica of the meta group
//	bytes    token
//	bytes    the address at which it founded the cluster; empty if it joined
//	uvarint  default segment bytes of the cluster it founded or was recovered into, else 0
//	fixed    CRC-32C of the above
type Identity struct {
	Cluster string
	Node    api.NodeID
	// Replica is the id of the node's replica of the meta group.
	Replica api.ReplicaID
	// Token proves that a request comes from this node. The node chooses it at random before it
	// asks to join.
	Token []byte
	// Founded is the address at which this node founded the cluster; empty if it joined. After a
	// crash, the founder rebuilds the meta group's initial state from Founded and SegmentBytes.
	Founded string
	// SegmentBytes is the default segment size of the cluster that this node founded, or was
	// recovered into; 0 if it joined.
	SegmentBytes uint64
}

// Recovered reports whether the node came into its cluster by a recovery: it neither founded nor
// joined it.
func (i Identity) Recovered() bool { return i.Founded == "" && i.SegmentBytes != 0 }

const (
	// IdentityFile holds the Identity.
	IdentityFile = "identity"
	// RecoveryFile exists from the beginning of a recovery until the node starts; see package recovery.
	RecoveryFile = "recovery"

	tokenFile     = "token"
	identityMagic = "reprise identity 1"
	// maxIdentityBytes is larger than any identity file.
	maxIdentityBytes = 4096
	tokenBytes       = 16
)

// Encode returns the contents of IdentityFile.
func (i Identity) Encode() []byte {
	b := codec.AppendBytes(nil, identityMagic)
	b = codec.AppendBytes(b, i.Cluster)
	b = codec.AppendUvarint(b, uint64(i.Node))
	b = codec.AppendUvarint(b, uint64(i.Replica))
	b = codec.AppendBytes(b, i.Token)
	b = codec.AppendBytes(b, i.Founded)
	b = codec.AppendUvarint(b, i.SegmentBytes)
	return codec.AppendFixed(b, Sum(b))
}

// DecodeIdentity reads the contents of IdentityFile. It returns false if they are invalid.
func DecodeIdentity(b []byte) (Identity, bool) {
	r := codec.NewReader(b)
	magic := r.String()
	i := Identity{
		Cluster:      r.String(),
		Node:         api.NodeID(r.Uvarint()),
		Replica:      api.ReplicaID(r.Uvarint()),
		Token:        r.Bytes(),
		Founded:      r.String(),
		SegmentBytes: r.Uvarint(),
	}
	body := len(b) - r.Len()
	sum := r.Fixed()
	ok := r.Close() == nil && magic == identityMagic && sum == Sum(b[:body])
	return i, ok
}

// Sum returns the CRC-32C of b. A node's small files, such as "identity", end with this checksum.
func Sum(b []byte) uint64 {
	return uint64(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)))
}
