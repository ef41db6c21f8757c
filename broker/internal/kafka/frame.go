package kafka

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/internal/listing"
)

const (
	// PrefixBytes is how much of a frame FrameSize needs at most: size, key and version.
	PrefixBytes = 8
	sizeBytes   = 4
	// minRequestBytes is a header without a client id.
	minRequestBytes = 10
	// MaxProduceBytes limits a produce. It is Kafka's limit, to which clients fill their requests.
	MaxProduceBytes = 100 << 20
	// maxRequestBytes limits every other request, and maxLoginBytes one that comes before a login.
	maxRequestBytes = 16 << 20
	maxLoginBytes   = 32 << 10
)

var order = binary.BigEndian

// FrameSize returns the length of the frame that begins with prefix, its size field included. It
// returns 0 if the prefix is too short to tell. After an error, the caller closes the connection.
func (c *Conn) FrameSize(prefix []byte) (int, error) {
	if len(prefix) < sizeBytes {
		return 0, nil
	}
	size, least, limit := int(int32(order.Uint32(prefix))), minRequestBytes, MaxProduceBytes
	if c.cfg.LoginRequired {
		limit = maxLoginBytes
	}
	if c.login.raw {
		least = PrefixBytes - sizeBytes // no mechanism has a shorter message
	}
	if size < least || size > limit {
		return 0, fmt.Errorf("a request claims %d bytes, and may have %d to %d", size, least, limit)
	}
	if len(prefix) < PrefixBytes {
		return 0, nil
	}
	key, version := kmsg.Key(order.Uint16(prefix[4:])), int16(order.Uint16(prefix[6:]))
	switch s, ok := served[key]; {
	case c.login.raw: // it has neither key nor version
	case !ok:
		return 0, fmt.Errorf("request %d (%s) is not served", key, key.Name())
	case !s.has(version) && key != kmsg.ApiVersions:
		return 0, fmt.Errorf("%s is served in versions %d to %d, not in %d", key.Name(), s.lowest, s.highest, version)
	case size > maxRequestBytes && key != kmsg.Produce:
		return 0, fmt.Errorf("%s claims %d bytes, and may have %d", key.Name(), size, maxRequestBytes)
	}
	return sizeBytes + size, nil
}

// IsProduce reports whether a prefix for which FrameSize gave a length begins a produce.
func IsProduce(prefix []byte) bool { return kmsg.Key(order.Uint16(prefix[sizeBytes:])) == kmsg.Produce }

// decode reads a request. Bytes after its body are ignored, as in Kafka.
func (x *exchange) decode(frame []byte) error {
	if _, err := x.conn.FrameSize(frame); err != nil {
		return err
	}
	if x.conn.login.raw && len(frame) >= sizeBytes {
		x.decodeRaw(frame)
		return nil
	}
	s := scanner{rest: frame}
	s.take(sizeBytes)
	x.key, s.version, x.correlation = kmsg.Key(s.number(2)), int16(s.number(2)), int32(s.number(4))
	x.clientID = strings.ToValidUTF8(string(s.take(s.length(2))), "?")
	if s.err != nil {
		return fmt.Errorf("the header of a request is malformed: %w", s.err)
	}
	x.request = x.key.Request()
	x.request.SetVersion(s.version)
	if !served[x.key].has(s.version) {
		return nil // ApiVersions answers in any version, without a look at the body
	}
	s.flexible = x.request.IsFlexible()
	s.tags()
	body := s.rest
	if s.fields(layouts[x.key]); s.err == nil {
		s.err = x.request.ReadFrom(body)
	}
	if s.err != nil {
		return fmt.Errorf("%s v%d of client %+.64q is malformed: %w", x.key.Name(), s.version, x.clientID, s.err)
	}
	x.bill.cost = x.firstCost(&s, len(frame))
	return nil
}

// encode returns the frame of the response, in pieces.
func (x *exchange) encode() (pieces [][]byte) {
	if x.raw {
		return [][]byte{x.encodeRaw()}
	}
	const usualBytes = 128
	head := order.AppendUint32(make([]byte, sizeBytes, usualBytes), uint32(x.correlation))
	// The header of ApiVersions never has tags, because the client reads it before it knows the version.
	if x.response.IsFlexible() && x.key != kmsg.ApiVersions {
		head = append(head, 0)
	}
	if x.body != nil {
		pieces = x.body(head)
	} else {
		pieces = [][]byte{x.appendResponse(head)}
	}
	order.PutUint32(pieces[0], uint32(totalLength(pieces)-sizeBytes))
	return pieces
}

// appendResponse begins with room for what the request has gathered, because a buffer that grows to many megabytes
// leaves five times as much garbage.
func (x *exchange) appendResponse(head []byte) []byte {
	if x.bill.gathered <= freeCost {
		return x.response.AppendTo(head)
	}
	whole := x.response.AppendTo(slices.Grow(head, x.bill.gathered/listing.Copies))
	if len(whole) < cap(whole)*3/4 {
		return bytes.Clone(whole) // only the length is charged from now on
	}
	return whole
}

func totalLength(pieces [][]byte) (n int) {
	for _, piece := range pieces {
		n += len(piece)
	}
	return n
}
