package kafka

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"
)

const (
	// maxElements limits the elements of all arrays of a request together. It is enough to name each
	// partition of the largest cluster, and a topic for each.
	maxElements = 200_000
	// maxTags limits the tagged fields of a request. kmsg makes a map wherever it finds one.
	maxTags = 10_000
)

var (
	errShort    = errors.New("a length does not fit the frame")
	errText     = errors.New("a string is not UTF-8, or has more than 32,767 bytes")
	errElements = fmt.Errorf("it has more than %d elements or %d tagged fields", maxElements, maxTags)
)

// scanner walks a request before kmsg decodes it, and allocates nothing. kmsg alone would turn two
// bytes of a frame into a struct of a hundred, as often as the frame says.
type scanner struct {
	rest     []byte
	version  int16
	flexible bool
	// elements and tagged count what the scanner has passed.
	elements, tagged int
	// outer is the length of the first array that is not empty.
	outer int
	// err is the first error. After it, all numbers read as 0.
	err error
}

// field walks one field of a request.
type field func(*scanner)

// The types of fields. A boolean is an i8.
var (
	i8   field = func(s *scanner) { s.take(1) }
	i16  field = func(s *scanner) { s.take(2) }
	i32  field = func(s *scanner) { s.take(4) }
	i64  field = func(s *scanner) { s.take(8) }
	uuid field = func(s *scanner) { s.take(16) }
	blob field = func(s *scanner) { s.take(s.length(4)) }
	text field = func(s *scanner) {
		if b := s.take(s.length(2)); len(b) > math.MaxInt16 || !utf8.Valid(b) {
			s.fail(errText)
		}
	}
)

func array(element field) field {
	return func(s *scanner) {
		count := s.length(4)
		s.count(&s.elements, count, maxElements)
		s.outer = cmp.Or(s.outer, count)
		for ; count > 0 && s.err == nil; count-- {
			element(s)
		}
	}
}

func structs(fields ...field) field { return array(func(s *scanner) { s.fields(fields) }) }

// nullable is a struct that may be null.
func nullable(fields ...field) field {
	return func(s *scanner) {
		if mark := s.take(1); len(mark) == 1 && int8(mark[0]) != -1 {
			s.fields(fields)
		}
	}
}

func (f field) from(version int16) field { return f.within(version, math.MaxInt16) }

func (f field) until(version int16) field { return f.within(0, version) }

func (f field) within(first, last int16) field {
	return func(s *scanner) {
		if first <= s.version && s.version <= last {
			f(s)
		}
	}
}

func (s *scanner) fields(fields []field) {
	for _, f := range fields {
		f(s)
	}
	s.tags()
}

func (s *scanner) tags() {
	if !s.flexible {
		return
	}
	count := s.uvarint()
	s.count(&s.tagged, count, maxTags)
	for ; count > 0 && s.err == nil; count-- {
		s.uvarint()
		// kmsg decodes the tagged fields that it knows, and these may have tags of their own. So each
		// byte counts.
		s.count(&s.elements, len(s.take(s.uvarint())), maxElements)
	}
}

func (s *scanner) count(sum *int, more, limit int) {
	if more > limit-*sum {
		s.fail(errElements)
	}
	*sum += more
}

// length reads the length of a string, blob or array, which has the given width unless the version
// is flexible. Null has the length 0.
func (s *scanner) length(width int) int {
	if s.flexible {
		return max(s.uvarint()-1, 0)
	}
	return max(s.number(width), 0)
}

// number reads a signed number of 2 or 4 bytes.
func (s *scanner) number(width int) int {
	switch b := s.take(width); len(b) {
	case 2:
		return int(int16(order.Uint16(b)))
	case 4:
		return int(int32(order.Uint32(b)))
	}
	return 0
}

func (s *scanner) uvarint() int {
	value, n := binary.Uvarint(s.rest)
	if n <= 0 || n > binary.MaxVarintLen32 || value > math.MaxInt32 {
		s.fail(errShort)
		return 0
	}
	s.rest = s.rest[n:]
	return int(value)
}

func (s *scanner) take(n int) (taken []byte) {
	if n > len(s.rest) {
		s.fail(errShort)
		return nil
	}
	taken, s.rest = s.rest[:n], s.rest[n:]
	return taken
}

func (s *scanner) fail(err error) {
	if s.err == nil {
		s.rest, s.err = nil, err
	}
}
