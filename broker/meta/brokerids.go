package meta

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
)

// This file holds the ids by which Kafka clients know the nodes, where nodes have asked for them.
//
// A node's own id cannot be chosen: it is also a raft id, so it must rise and is never reused. The broker id is
// only a name. It stands at the end of the node's token, which every release stores and none interprets.

const (
	// brokerIDMark precedes the four bytes of a broker id in a token.
	brokerIDMark = "broker.id="
	// displacedBy is added to the id of a node that another node has as its broker id.
	displacedBy = 1_000_000
)

// WithBrokerID returns a token that asks for a broker id, which must not be negative.
func WithBrokerID(token []byte, id int32) []byte {
	return binary.BigEndian.AppendUint32(slices.Concat(token, []byte(brokerIDMark)), uint32(id))
}

// askedBrokerID returns the id that WithBrokerID has added to the node's token.
func (n *Node) askedBrokerID() (id int32, ok bool) {
	at := len(n.token) - 4
	if at < 0 || !strings.HasSuffix(n.token[:at], brokerIDMark) {
		return 0, false
	}
	number := binary.BigEndian.Uint32([]byte(n.token[at:]))
	return int32(number), number <= math.MaxInt32
}

// BrokerIDs gives each node a different id for Kafka clients. If several nodes have asked for the same, the latest
// gets it, because it replaces one that has lost its data. Other nodes keep their own ids if those are free.
func (s *State) BrokerIDs() map[api.NodeID]int32 {
	ids := make(map[api.NodeID]int32)
	taken := make(map[int32]bool)
	for _, n := range slices.Backward(s.nodes) {
		if id, ok := n.askedBrokerID(); ok && !taken[id] {
			ids[n.ID], taken[id] = id, true
		}
	}
	for _, n := range s.nodes {
		if _, ok := ids[n.ID]; ok {
			continue
		}
		id := int32(n.ID)
		// A replaced node must not take an id for which a later node may ask.
		_, replaced := n.askedBrokerID()
		if replaced {
			id += displacedBy
		}
		for taken[id] {
			id += displacedBy
		}
		ids[n.ID], taken[id] = id, true
	}
	return ids
}
