// Package counters has what a node remembers in order to notice a disk that has gone back to an earlier state: how
// far its own journal has come, and how far those of its peers have. It does no I/O, and sends nothing.
//
// A counter is a run and the number of a journal's last synced batch. The number alone would not do, because an old
// copy counts on from where it was taken, and soon passes what its peers remember. So a node keeps the counters of
// its own starts, and compares as raft compares logs: the run is the term, and the number is the index.
//
// The file has two slots of SlotBytes. A save overwrites the older one, and the intact slot with the higher
// sequence counts:
//
//	bytes    magic "reprise counters 1"
//	uvarint  sequence
//	bytes    cluster id
//	uvarint  last synced batch of the node's own journal
//	uvarint  the node that has found this folder out of date, or 0
//	uvarint  count, and for each start, oldest first: run, last synced batch before it
//	uvarint  count, and for each peer, ascending: node id, run, last synced batch
//	fixed    CRC-32C of the above
//
// This package is not a stable API.
package counters

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
	"github.com/reprise-mq/reprise/broker/internal/crc"
)

const (
	// File is the name of the file in the data folder.
	File = "counters"
	// SlotBytes has room for maxStarts and MaxPeers with the largest numbers.
	SlotBytes = 12 << 10
	// FileBytes is the size of the file.
	FileBytes = 2 * SlotBytes
	// MaxPeers is above the most nodes that a cluster can have, because a node hears of removals late.
	MaxPeers = 400

	maxStarts = 100
	magic     = "reprise counters 1"
)

// Run stands for one start of a node. It is random, and never 0.
type Run uint32

// Counter says how far a node's journal had come in one run. The zero value stands for none.
type Counter struct {
	Run    Run
	Synced uint64
}

// Memory is the contents of the file. The zero value remembers nothing.
type Memory struct {
	// Sequence counts the saves.
	Sequence uint64
	// Cluster is the id of the cluster to which all else belongs. A recovery gives a folder another one.
	Cluster string
	// Synced is the last batch that the node's own journal is known to have synced.
	Synced uint64
	// OutdatedBy is the node that has known a counter which this folder lacks, or 0.
	OutdatedBy api.NodeID
	// Starts has the node's counter at each of its latest starts, oldest first.
	Starts []Counter
	// Peers has the latest known counter of other nodes. It has at most MaxPeers elements.
	Peers map[api.NodeID]Counter
}

// Start notes that a run begins on a journal.
func (m *Memory) Start(at Counter) {
	m.Starts = append(m.Starts, at)
	m.Starts = m.Starts[max(len(m.Starts)-maxStarts, 0):]
	m.Synced = at.Synced
}

// Includes reports whether the node's disk has all that the node had at a counter. synced is the last batch that
// the journal has synced by now. Start must have been called.
func (m *Memory) Includes(c Counter, synced uint64) bool {
	end := synced
	for _, start := range slices.Backward(m.Starts) {
		if start.Run == c.Run {
			return c.Synced <= end
		}
		end = start.Synced
	}
	// The run may precede all that are remembered. It cannot if it has come further than the first of them began.
	return c.Synced <= end
}

// Note takes the counter that a peer has told, and reports whether that is news.
func (m *Memory) Note(peer api.NodeID, c Counter) bool {
	known, there := m.Peers[peer]
	if c.Run == 0 || c.Synced <= known.Synced || !there && len(m.Peers) >= MaxPeers {
		return false
	}
	if m.Peers == nil {
		m.Peers = make(map[api.NodeID]Counter)
	}
	m.Peers[peer] = c
	return true
}

// Encode returns the slot of the present sequence, and its position in the file.
func (m *Memory) Encode() (position int64, slot []byte) {
	appendCounter := func(b []byte, c Counter) []byte {
		return codec.AppendUvarint(codec.AppendUvarint(b, uint64(c.Run)), c.Synced)
	}
	b := codec.AppendBytes(nil, magic)
	b = codec.AppendUvarint(b, m.Sequence)
	b = codec.AppendBytes(b, m.Cluster)
	b = codec.AppendUvarint(b, m.Synced)
	b = codec.AppendUvarint(b, uint64(m.OutdatedBy))

	b = codec.AppendUvarint(b, uint64(len(m.Starts)))
	for _, c := range m.Starts {
		b = appendCounter(b, c)
	}
	b = codec.AppendUvarint(b, uint64(len(m.Peers)))
	for _, id := range slices.Sorted(maps.Keys(m.Peers)) {
		b = appendCounter(codec.AppendUvarint(b, uint64(id)), m.Peers[id])
	}
	return int64(m.Sequence%2) * SlotBytes, codec.AppendFixed(b, uint64(crc.Sum(b)))
}

// Decode returns the latest memory in the contents of the file. A slot that a crash has torn counts as empty.
func Decode(file []byte) (latest Memory) {
	for slot := range slices.Chunk(file, SlotBytes) {
		if m, intact := decodeSlot(slot); intact && m.Sequence >= latest.Sequence {
			latest = m
		}
	}
	return latest
}

func decodeSlot(slot []byte) (m Memory, intact bool) {
	r := codec.NewReader(slot)
	if r.String() != magic {
		return m, false
	}
	readCounter := func() Counter { return Counter{Run: Run(r.Uvarint()), Synced: r.Uvarint()} }
	m.Sequence = r.Uvarint()
	m.Cluster = r.String()
	m.Synced = r.Uvarint()
	m.OutdatedBy = api.NodeID(r.Uvarint())

	const counterBytes = 2
	for range r.Count(counterBytes) {
		m.Starts = append(m.Starts, readCounter())
	}
	for range r.Count(1 + counterBytes) {
		m.Note(api.NodeID(r.Uvarint()), readCounter())
	}
	body := len(slot) - r.Len()
	sum := r.Fixed()
	return m, r.Err() == nil && sum == uint64(crc.Sum(slot[:body]))
}
