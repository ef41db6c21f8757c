package testbed

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"reflect"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/limits"
	"github.com/reprise-mq/reprise/sim/plan"
)

// Tune sets each integer field of settings that the thresholds name. owner is the first part of the
// names, such as "node".
func Tune[Settings any](t plan.Thresholds, owner string, settings *Settings) {
	for field, value := range reflect.ValueOf(settings).Elem().Fields() {
		switch n, named := t[owner+"."+field.Name]; {
		case named && value.CanInt():
			value.SetInt(n)
		case named && value.CanUint():
			value.SetUint(uint64(n))
		}
	}
}

// NodeLimits returns the limits of all nodes of the run.
func (r *Run) NodeLimits() *limits.Node {
	l := limits.DefaultNode()
	Tune(r.Plan.Thresholds, "node", l)
	return l
}

// NewCodecs returns the compression codecs of a simulated node or client. A codec has state, so each
// process needs its own.
func NewCodecs() batch.Codecs { return batch.NewCodecs(Gzip()) }

// Codecs is one shared result of NewCodecs.
//
// Deprecated: Use NewCodecs. A codec has state, so parallel simulations must not share this variable.
var Codecs = NewCodecs()

// Gzip returns the codec of clients that compress.
func Gzip() batch.Codec { return storedGzip{batch.NewGzip()} }

// storedGzip writes gzip with stored blocks only. The output of the standard library's compressor may
// change with the release of Go, and a seed's trace must not.
type storedGzip struct{ batch.Codec }

// Compress appends one gzip member; see RFC 1952 and section 3.2.4 of RFC 1951.
func (storedGzip) Compress(dst, src []byte) []byte {
	const header = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
	dst = append(dst, header...)
	for rest, final := src, byte(0); final == 0; {
		n := min(len(rest), math.MaxUint16)
		if n == len(rest) {
			final = 1
		}
		dst = binary.LittleEndian.AppendUint16(append(dst, final), uint16(n))
		dst = binary.LittleEndian.AppendUint16(dst, ^uint16(n))
		dst, rest = append(dst, rest[:n]...), rest[n:]
	}
	dst = binary.LittleEndian.AppendUint32(dst, crc32.ChecksumIEEE(src))
	return binary.LittleEndian.AppendUint32(dst, uint32(len(src)))
}
