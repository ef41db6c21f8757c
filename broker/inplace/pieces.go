package inplace

import (
	"encoding/binary"
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// Pieces are bytes that lie in several places, such as the buffers in which a message has arrived.
type Pieces [][]byte

// Len returns the number of bytes.
func (p Pieces) Len() (n int) {
	for _, b := range p {
		n += len(b)
	}
	return n
}

// Join copies the bytes into memory of their own.
func (p Pieces) Join() []byte { return pages.Join(p...) }

// Cut returns the first n bytes and the others. There must be that many.
func (p Pieces) Cut(n int) (before, after Pieces) {
	r := reader{rest: p, left: p.Len()}
	before = r.take(n)
	return before, r.take(r.left)
}

// Gather is proto.Unmarshal for a message in pieces. It copies each byte string once, into memory of
// its own. m must be as for Unmarshal.
func Gather(p Pieces, m proto.Message) error { return gather(p, m.ProtoReflect(), 0) }

func gather(p Pieces, m protoreflect.Message, depth int) (err error) {
	for run := range p.Runs() {
		switch f := m.Descriptor().Fields().ByNumber(run.Number); {
		case !canShare(f) || depth == maxDepth:
			err = library.Unmarshal(run.Bytes(), m.Interface())
		case f.Kind() == protoreflect.MessageKind:
			err = gather(run.Content(), nested(m, f), depth+1)
		default:
			setBytes(m, f, run.Content().Join())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Run is a sequence of whole fields of an encoded message.
type Run struct {
	// Number is 0, unless the run is a single length-delimited field that lies in several pieces.
	Number protowire.Number
	// header is the size of that field's tag and length.
	header int
	pieces Pieces
}

// Bytes returns the run in one piece. It copies only if it must.
func (r Run) Bytes() []byte {
	if len(r.pieces) == 1 {
		return r.pieces[0]
	}
	return r.pieces.Join()
}

// Content returns the field of a run with a Number, without its tag and length.
func (r Run) Content() Pieces {
	_, content := r.pieces.Cut(r.header)
	return content
}

// Runs divides an encoded message into the fields within each piece, and those across pieces. From
// malformed data on, all is one run, so that the library judges it.
func (p Pieces) Runs() iter.Seq[Run] {
	return func(yield func(Run) bool) {
		for r := (reader{rest: p, left: p.Len()}); r.left > 0; {
			if !yield(r.nextRun()) {
				return
			}
		}
	}
}

// reader has left bytes to read: those of head, and then those of rest.
type reader struct {
	head []byte
	rest Pieces
	left int
}

// maxHeaderBytes is the size of a tag with a length or a number.
const maxHeaderBytes = 2 * binary.MaxVarintLen64

func (r *reader) nextRun() Run {
	if n := wholeFields(r.piece()); n > 0 {
		return Run{pieces: r.take(n)}
	}
	ahead := *r
	start := ahead.take(min(maxHeaderBytes, r.left)).Join()
	if number, kind, tag := protowire.ConsumeTag(start); tag > 0 && kind == protowire.BytesType {
		if length, n := protowire.ConsumeVarint(start[tag:]); n > 0 && length <= uint64(r.left-tag-n) {
			return Run{number, tag + n, r.take(tag + n + int(length))}
		}
	} else if n := wholeFields(start); n > 0 {
		return Run{pieces: r.take(n)}
	}
	return Run{pieces: r.take(r.left)}
}

// piece returns the next bytes that lie together. Some must be left.
func (r *reader) piece() []byte {
	for len(r.head) == 0 {
		r.head, r.rest = r.rest[0], r.rest[1:]
	}
	return r.head
}

func (r *reader) take(n int) (taken Pieces) {
	for r.left -= n; n > 0; {
		size := min(n, len(r.piece()))
		taken, r.head, n = append(taken, r.head[:size]), r.head[size:], n-size
	}
	return taken
}

// wholeFields returns the size of the complete fields with which b begins.
func wholeFields(b []byte) (n int) {
	for {
		_, _, size := protowire.ConsumeField(b[n:])
		if size < 0 {
			return n
		}
		n += size
	}
}

// Encode encodes m in one piece. Its strings must be UTF-8.
func Encode(m proto.Message) Pieces {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err != nil {
		panic("inplace: message cannot be encoded")
	}
	return Pieces{b}
}

// Insert encodes m with further values of a length-delimited field, which it does not copy. Fields
// stay in the order of their numbers.
func Insert(m proto.Message, number protowire.Number, values ...Pieces) Pieces {
	b, at := Encode(m)[0], 0
	for at < len(b) {
		next, _, size := protowire.ConsumeField(b[at:])
		if next > number {
			break
		}
		at += size
	}
	var p Pieces
	head := b[:at:at]
	for _, v := range values {
		head = protowire.AppendVarint(protowire.AppendTag(head, number, protowire.BytesType), uint64(v.Len()))
		p, head = append(append(p, head), v...), nil
	}
	if tail := append(head, b[at:]...); len(tail) > 0 {
		p = append(p, tail)
	}
	return p
}
