package batch

import (
	"encoding/binary"

	"github.com/reprise-mq/reprise/broker/api"
)

// cursor reads values from the bytes of records. If a value is missing, bad becomes true and stays
// true. So a caller can read a whole record, and check bad once. The results alias the bytes.
type cursor struct {
	data []byte
	// at is the position of the next value, at most len(data). end is the position at which the
	// current record claims to end.
	at, end int
	// length is what the current record claims to take, without that number itself.
	length int
	bad    bool
	// portable refuses a number that is padded beyond five bytes, where other clients stop reading it.
	portable bool
}

// open reads the start of the next record, which must have the given offset delta, and returns the
// record's timestamp delta. The caller then reads the key, the value and the headers.
func (c *cursor) open(offsetDelta int32) api.Milliseconds {
	length := c.number()
	c.end, c.length = c.at+length, length
	if length == 0 || c.data[c.at] != 0 { // a record begins with an attributes byte, always 0
		c.fail()
		return 0
	}
	c.at++
	delta := c.varint()
	if c.varint() != int64(offsetDelta) {
		c.fail()
	}
	return api.Milliseconds(delta)
}

// close ends a record. It reports whether the record was valid and as long as it claimed.
func (c *cursor) close() bool { return !c.bad && c.at == c.end }

// left is the number of bytes that are not read yet.
func (c *cursor) left() int { return len(c.data) - c.at }

func (c *cursor) header() (key, value []byte) {
	key = c.take(c.number())
	return key, c.field()
}

// field reads a length and that many bytes. It returns nil for null.
func (c *cursor) field() []byte {
	n := c.varint()
	if n == -1 {
		return nil
	}
	return c.take(c.bounded(n))
}

// number reads a length or a count. It refuses a value above the number of bytes left, because each
// counted element takes at least one byte. So a corrupt count cannot make a caller allocate much
// memory.
func (c *cursor) number() int { return c.bounded(c.varint()) }

func (c *cursor) bounded(n int64) int {
	if n < 0 || n > int64(c.left()) {
		c.fail()
		return 0
	}
	return int(n)
}

// varint reads a zigzag varint. It has fast paths for one and two bytes, because nearly all numbers
// are that short.
func (c *cursor) varint() int64 {
	var zigzag int64
	switch data, at := c.data, c.at; {
	case at < len(data) && data[at] < 0x80:
		zigzag, c.at = int64(data[at]), at+1
	case at+1 < len(data) && data[at+1] < 0x80:
		zigzag, c.at = int64(data[at]&0x7f)|int64(data[at+1])<<7, at+2
	default:
		return c.longVarint()
	}
	return zigzag>>1 ^ -(zigzag & 1)
}

func (c *cursor) longVarint() int64 {
	v, n := binary.Varint(c.data[c.at:])
	if n <= 0 || c.portable && n > binary.MaxVarintLen32 && c.data[c.at+n-1] == 0 {
		c.fail()
		return 0
	}
	c.at += n
	return v
}

// take reads n bytes. The caller has checked that so many are left.
func (c *cursor) take(n int) []byte {
	from := c.at
	c.at += n
	return c.data[from:c.at:c.at]
}

func (c *cursor) fail() { c.bad, c.at = true, len(c.data) }
