// Package tracehash computes the fingerprint of a run: a 128-bit hash over all its events, in
// order. Two runs with the same digest had the same events. If two digests differ, the text form
// shows the first event that differs.
//
// The hash depends only on the events, not on the process, the machine or the version of Go. It is
// not cryptographic.
//
// This package is not a stable API.
package tracehash

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
)

// Digest is the hash of the events that were added with Note.
type Digest struct {
	high, low uint64
	notes     uint64
	text      *bufio.Writer // if not nil, receives a line for each event
}

// New returns an empty digest. If text is not nil, the digest also writes a line to it for each
// event.
func New(text io.Writer) *Digest {
	d := &Digest{high: 0x6a09e667f3bcc908, low: 0xbb67ae8584caa73b}
	if text != nil {
		d.text = bufio.NewWriterSize(text, 1<<16)
	}
	return d
}

// Note adds an event to the digest. whom is the host or link concerned.
func (d *Digest) Note(at env.Time, what, whom string, number uint64, data []byte) {
	d.notes++
	d.addWord(uint64(at))
	d.addString(what)
	d.addString(whom)
	d.addWord(number)
	d.addBytes(data)
	if d.text != nil {
		d.line(at, what, whom, number, data)
	}
}

// String is the digest as 32 hexadecimal digits.
func (d *Digest) String() string { return fmt.Sprintf("%016x%016x", d.high, d.low) }

// Notes returns the number of events in the digest.
func (d *Digest) Notes() uint64 { return d.notes }

// Close flushes buffered lines to the writer passed to New, if any.
func (d *Digest) Close() error {
	if d.text == nil {
		return nil
	}
	return d.text.Flush()
}

// line writes an event as a line of text. Close returns any write error.
func (d *Digest) line(at env.Time, what, whom string, number uint64, data []byte) {
	sum := New(nil)
	sum.addBytes(data)
	// The clone keeps whom from escaping, so that callers can build it on their stacks.
	fmt.Fprintf(d.text, "%d.%09d %-8s %-24s %d %dB %08x\n",
		at/env.Second, at%env.Second, what, strings.Clone(whom), number, len(data), uint32(sum.low))
}

func (d *Digest) addString(s string) {
	d.addWord(uint64(len(s)))
	for ; len(s) >= 8; s = s[8:] {
		d.addWord(binary.BigEndian.Uint64([]byte(s[:8])))
	}
	var w uint64
	for i := range len(s) {
		w = w<<8 | uint64(s[i])
	}
	d.addWord(w)
}

func (d *Digest) addBytes(b []byte) {
	d.addWord(uint64(len(b)))
	high, low := d.high, d.low // in registers during the loop
	for ; len(b) >= 8; b = b[8:] {
		high, low = mix(high, low, binary.LittleEndian.Uint64(b))
	}
	d.high, d.low = high, low
	var last [8]byte
	copy(last[:], b)
	d.addWord(binary.LittleEndian.Uint64(last[:]))
}

func (d *Digest) addWord(w uint64) { d.high, d.low = mix(d.high, d.low, w) }

// mix adds 64 bits to a state. The two halves of the state are mixed in different ways, so no input
// can erase both.
func mix(high, low, w uint64) (uint64, uint64) {
	upper, lower := bits.Mul64(high^w, 0x9e3779b97f4a7c15)
	return upper ^ lower, bits.RotateLeft64((low^w)*0xd6e8feb86659fd93, 31) + high
}
