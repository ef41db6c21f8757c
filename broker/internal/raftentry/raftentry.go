// Package raftentry makes raft entries that carry the CRC of their data.
//
// The CRC is a protobuf field that raft does not know. So it stays with its entry in raft's log and on
// the wire, and older nodes ignore it.
package raftentry

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/internal/crc"
)

// SumField is the protobuf field number under which an entry stores its CRC, as a fixed32. The number is high,
// so that no later version of raftpb.Entry uses it.
const SumField = 1000

// sumTag is the encoded tag of that field.
const sumTag = "\xc5\x3e"

// Cell is an entry with the memory for its pointer fields, which makes one allocation of five.
type Cell struct {
	entry       raftpb.Entry
	term, index uint64
	kind        raftpb.EntryType
	sum         [len(sumTag) + 4]byte
}

// New returns the cell of an entry. The data must never change.
func New(term, index uint64, kind raftpb.EntryType, data []byte) *Cell {
	c := &Cell{term: term, index: index, kind: kind}
	c.entry.Term, c.entry.Index, c.entry.Type = &c.term, &c.index, &c.kind
	if len(data) > 0 {
		c.entry.Data = data
	}
	return c
}

// WithoutSum returns the entry.
func (c *Cell) WithoutSum() *raftpb.Entry { return &c.entry }

// WithSum returns the entry, with the CRC of its data.
func (c *Cell) WithSum(sum uint32) *raftpb.Entry {
	c.entry.ProtoReflect().SetUnknown(AppendSum(c.sum[:0], sum))
	return &c.entry
}

// AppendSum appends the CRC's field to an encoded entry.
func AppendSum(b []byte, sum uint32) []byte {
	return binary.LittleEndian.AppendUint32(append(b, sumTag...), sum)
}

// Sum returns the CRC of an entry's data. It reads the data only if the entry carries none, like those of
// raft itself, of an older leader, and of a journal that was just opened.
func Sum(e *raftpb.Entry) uint32 {
	if b := e.ProtoReflect().GetUnknown(); len(b) == len(sumTag)+4 && string(b[:len(sumTag)]) == sumTag {
		return binary.LittleEndian.Uint32(b[len(sumTag):])
	}
	return crc.Sum(e.Data)
}

// IsDamaged reads the data of an entry, and reports whether it differs from its CRC.
func IsDamaged(e *raftpb.Entry) bool { return crc.Sum(e.Data) != Sum(e) }
