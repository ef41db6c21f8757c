// Package command encodes the head with which every command in a raft log begins. The fields after
// the head depend on the state machine.
//
//	byte     format version, 1
//	byte     kind, numbered by the state machine
//	uvarint  origin   } the tag
//	uvarint  number   }
//	uvarint  wall clock of the leader that proposed it, in milliseconds
//	         (two's complement, should a clock stand before 1970)
//
// The encodings are those of broker/codec.
//
// One command is the same in all logs except the meta group's: KindLevel, which raises a raft group
// to the level of its cluster (api.Level). Its head is followed by
//
//	uvarint  level
//
// This package is not a stable API.
package command

import (
	"errors"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/codec"
)

// Tag identifies a proposal. When the command is applied, the node that proposed it finds the
// waiting request by the tag. State machines ignore the tag.
type Tag struct {
	// Origin identifies one run of the node. Each start of a node gets a new Origin.
	Origin uint64
	// Number counts the proposals of that run.
	Number uint64
}

// Head is the beginning of every command.
type Head struct {
	Kind byte
	Tag  Tag
	// Now is the time of the leader's wall clock. When a command is applied, no other clock is read.
	Now api.Milliseconds
}

const version = 1

// KindLevel is the Head.Kind of the command that raises a raft group's cluster level.
const KindLevel byte = 200

// EncodeLevel makes the command that raises a raft group to a cluster level. Later commands and
// saved states of the group may use the formats of this level.
func EncodeLevel(tag Tag, now api.Milliseconds, level api.Level) []byte {
	b := Append(nil, Head{Kind: KindLevel, Tag: tag, Now: now})
	return codec.AppendUvarint(b, uint64(level))
}

// ErrNewer: a log has commands or states of a cluster level that this release does not know. Start
// the release that wrote them, or a newer one.
var ErrNewer = errors.New("written by a newer release of reprise; start that one, or one that came after it")

// Append appends the encoded command header h to b. The caller appends the command's fields next.
func Append(b []byte, h Head) []byte {
	b = append(b, version, h.Kind)
	b = codec.AppendUvarint(b, h.Tag.Origin)
	b = codec.AppendUvarint(b, h.Tag.Number)
	return codec.AppendUvarint(b, uint64(h.Now))
}

// Read decodes a command's header. It returns false if the header is incomplete or has an unknown
// format version.
func Read(r *codec.Reader) (Head, bool) {
	v := r.Byte()
	h := Head{
		Kind: r.Byte(),
		Tag:  Tag{Origin: r.Uvarint(), Number: r.Uvarint()},
		Now:  api.Milliseconds(r.Uvarint()),
	}
	if r.Err() != nil || v != version {
		return Head{}, false
	}
	return h, true
}
