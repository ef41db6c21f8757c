package peerbatch

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/internal/raftentry"
)

// This file encodes and decodes appends by hand. The protobuf library would copy the data of their entries,
// and allocate each number.

// Numbers of the fields of raftpb.Message.
const (
	fieldType = iota + 1
	fieldTo
	fieldFrom
	fieldTerm
	fieldLogTerm
	fieldIndex
	fieldEntries
	fieldCommit
)

// Numbers of the fields of raftpb.Entry.
const (
	fieldEntryType = iota + 1
	fieldEntryTerm
	fieldEntryIndex
	fieldData
)

// numbersOf returns the integer fields of an append, by their numbers.
func numbersOf(m *raftpb.Message) [fieldCommit + 1]**uint64 {
	return [...]**uint64{fieldTo: &m.To, fieldFrom: &m.From, fieldTerm: &m.Term, fieldLogTerm: &m.LogTerm, fieldIndex: &m.Index, fieldCommit: &m.Commit}
}

// appendNumbers encodes an append without its entries.
func appendNumbers(b []byte, m *raftpb.Message) []byte {
	b = appendNumber(b, fieldType, uint64(m.GetType()))
	for field, value := range numbersOf(m) {
		if value != nil && *value != nil {
			b = appendNumber(b, protowire.Number(field), **value)
		}
	}
	return b
}

// appendEntryHead encodes an entry of an append, up to where its data begins.
func appendEntryHead(b []byte, e *raftpb.Entry, sum uint32) []byte {
	head := appendNumber(make([]byte, 0, 64), fieldEntryType, uint64(e.GetType()))
	head = appendNumber(appendNumber(head, fieldEntryTerm, e.GetTerm()), fieldEntryIndex, e.GetIndex())
	if head = raftentry.AppendSum(head, sum); len(e.Data) > 0 {
		head = appendLength(head, fieldData, len(e.Data))
	}
	return append(appendLength(b, fieldEntries, len(head)+len(e.Data)), head...)
}

func appendNumber(b []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), value)
}

func appendLength(b []byte, field protowire.Number, bytes int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.BytesType), uint64(bytes))
}

func mustAppend(b []byte, m proto.Message) []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(b, m)
	if err != nil {
		panic("peerbatch: message cannot be encoded")
	}
	return b
}

// decode returns a raft message, or nil if it is malformed. The data of its entries may point into b.
//
// Entries keep their CRCs only if a Loan has encoded them, because only then the CRC of the frame proves them.
func decode(b []byte) *raftpb.Message {
	if m := decodeUsual(b); m != nil {
		return m
	}
	if m := new(raftpb.Message); (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, m) == nil {
		return m
	}
	return nil
}

// An entry keeps at most maxPinned times its size in memory, because budgets count only the entry.
const maxPinned = 32

// decodeUsual returns nil unless a message has only the fields of an append.
func decodeUsual(b []byte) *raftpb.Message {
	var cell struct {
		message raftpb.Message
		kind    raftpb.MessageType
		numbers [fieldCommit + 1]uint64
	}
	m, size := &cell.message, len(b)
	for numbers := numbersOf(m); len(b) > 0; {
		switch f := cutField(&b); {
		case f.number == fieldEntries && f.kind == protowire.BytesType:
			e := decodeEntry(f.bytes)
			if e == nil {
				return nil
			}
			if len(e.Data) < size/maxPinned {
				e.Data = slices.Clone(e.Data)
			}
			m.Entries = append(m.Entries, e)
		case f.kind != protowire.VarintType || f.number > fieldCommit:
			return nil
		case f.number == fieldType:
			cell.kind, m.Type = raftpb.MessageType(f.value), &cell.kind
		case numbers[f.number] != nil:
			cell.numbers[f.number], *numbers[f.number] = f.value, &cell.numbers[f.number]
		default:
			return nil
		}
	}
	return m
}

// decodeEntry returns nil unless an entry is like those of appendEntryHead.
func decodeEntry(b []byte) *raftpb.Entry {
	var numbers [fieldData]uint64
	var data, sum field
	for len(b) > 0 {
		switch f := cutField(&b); {
		case f.kind == protowire.VarintType && 0 < f.number && f.number < fieldData:
			numbers[f.number] = f.value
		case f.kind == protowire.BytesType && f.number == fieldData:
			data = f
		case f.kind == protowire.Fixed32Type && f.number == raftentry.SumField && data.number == 0: // the library puts it last
			sum = f
		default:
			return nil
		}
	}
	if sum.number == 0 {
		return nil
	}
	cell := raftentry.New(numbers[fieldEntryTerm], numbers[fieldEntryIndex], raftpb.EntryType(numbers[fieldEntryType]), data.bytes)
	return cell.WithSum(uint32(sum.value))
}

// field is a decoded field, which has either a value or bytes.
type field struct {
	number protowire.Number
	kind   protowire.Type
	value  uint64
	bytes  []byte
}

// cutField decodes the first protobuf field of b, and advances b past it. It returns the zero field if the
// encoding is malformed, or if the wire type is not varint, bytes or fixed32.
func cutField(b *[]byte) (f field) {
	tag, size := 0, -1
	switch f.number, f.kind, tag = protowire.ConsumeTag(*b); {
	case tag < 0:
	case f.kind == protowire.VarintType:
		f.value, size = protowire.ConsumeVarint((*b)[tag:])
	case f.kind == protowire.BytesType:
		f.bytes, size = protowire.ConsumeBytes((*b)[tag:])
	case f.kind == protowire.Fixed32Type:
		value, n := protowire.ConsumeFixed32((*b)[tag:])
		f.value, size = uint64(value), n
	}
	if size < 0 {
		return field{}
	}
	*b, f.bytes = (*b)[tag+size:], f.bytes[:len(f.bytes):len(f.bytes)]
	return f
}
