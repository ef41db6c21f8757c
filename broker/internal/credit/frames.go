package credit

import (
	"bytes"
	"encoding/binary"
)

// Sizes, frame types, flags and settings of HTTP/2; see RFC 9113, sections 3.4, 4.1 and 6.
const (
	prefaceBytes = 24
	headerBytes  = 9
	settingBytes = 6
	// initialWindow is what a client may send on a new stream before it hears from the server.
	initialWindow = 1<<16 - 1

	frameData         = 0
	frameHeaders      = 1
	frameReset        = 3
	frameSettings     = 4
	frameWindowUpdate = 8
	frameContinuation = 9

	flagEndStream  = 1
	flagEndHeaders = 4
	flagPadded     = 8

	settingInitialWindow = 4
)

var order = binary.BigEndian

type header struct {
	length      int
	kind, flags byte
	stream      uint32
}

func parseHeader(b []byte) header {
	return header{length: int(order.Uint32(b) >> 8), kind: b[3], flags: b[4], stream: order.Uint32(b[5:]) &^ (1 << 31)}
}

func (h header) appendTo(b []byte) []byte {
	return order.AppendUint32(append(order.AppendUint32(b, uint32(h.length)<<8|uint32(h.kind)), h.flags), h.stream)
}

func (h header) endsStream() bool {
	return (h.kind == frameData || h.kind == frameHeaders) && h.flags&flagEndStream != 0
}

// isContinued reports whether the next frame must be a CONTINUATION.
func (h header) isContinued() bool {
	return (h.kind == frameHeaders || h.kind == frameContinuation) && h.flags&flagEndHeaders == 0
}

// setsWindow reports whether the frame may change the window of a stream.
func (h header) setsWindow() bool {
	return h.kind == frameSettings || h.kind == frameWindowUpdate && h.stream != 0
}

func appendWindowUpdate(b []byte, stream, increment uint32) []byte {
	return order.AppendUint32(header{length: 4, kind: frameWindowUpdate, stream: stream}.appendTo(b), increment)
}

// narrowSettings returns a copy of a SETTINGS frame that leaves streams at initialWindow, and the window that
// the frame had named, or 0.
func narrowSettings(frame []byte) (narrowed []byte, window int64) {
	narrowed = bytes.Clone(frame)
	for s := narrowed[headerBytes:]; len(s) >= settingBytes; s = s[settingBytes:] {
		if order.Uint16(s) == settingInitialWindow {
			window = int64(order.Uint32(s[2:]))
			order.PutUint32(s[2:], initialWindow)
		}
	}
	return narrowed, window
}

// gather moves bytes from b to a buffer, until that is full.
func gather(buffer *[]byte, b []byte) (rest []byte, full bool) {
	n := min(len(b), cap(*buffer)-len(*buffer))
	*buffer = append(*buffer, b[:n]...)
	return b[n:], len(*buffer) == cap(*buffer)
}
