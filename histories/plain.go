package histories

import (
	"bytes"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
)

// plainFields are the fields of a plain line, as text. A plain line is one JSON object in ASCII
// without escapes, as a Writer and most other programs write it. Splitting such a line here takes a
// tenth of the time that encoding/json needs. All other lines are left to encoding/json.
type plainFields struct {
	list [mostFields]plainField
	// count is the number of fields in list. left is how many of them were not taken yet.
	count, left int
}

type plainField struct{ name, value []byte }

// mostFields is the most fields that parsePlain accepts in a line. Every event has fewer.
const mostFields = 20

// parsePlain is the fast parser for a plain line (ASCII JSON without escapes) that has only known
// fields. For any other line, valid or not, it returns false, and the caller falls back on
// parseLine.
func (p *plainFields) parsePlain(line []byte, e *Event) bool {
	return p.cut(line) && parseEvent(p, e) == nil && p.left == 0
}

// cut splits a line into its fields, which replace those of the previous line. It returns false if
// the line is not a plain JSON object (see plainFields).
func (p *plainFields) cut(line []byte) bool {
	p.count, p.left = 0, 0
	c := cursor{text: line}
	if !c.take('{') {
		return false
	}
	for p.count < mostFields {
		name := c.value()
		if len(name) < 2 || name[0] != '"' || !c.take(':') {
			return false
		}
		value := c.value()
		if value == nil {
			return false
		}
		p.list[p.count] = plainField{name[1 : len(name)-1], value}
		p.count++
		if !c.take(',') {
			p.left = p.count
			return c.take('}') && c.isAtEnd()
		}
	}
	return false
}

// take removes a field, and returns its value. Of two fields with one name it takes only the first.
func (p *plainFields) take(name string) (value []byte, ok bool) {
	for i := range p.list[:p.count] {
		if here := &p.list[i]; string(here.name) == name {
			value, here.name = here.value, nil
			p.left--
			return value, true
		}
	}
	return nil, false
}

func (p *plainFields) has(name string) bool {
	for i := range p.list[:p.count] {
		if string(p.list[i].name) == name {
			return true
		}
	}
	return false
}

// cursor reads a plain subset of JSON: ASCII strings without escapes, integers, true and lists. It
// refuses everything else, even if it is valid JSON.
type cursor struct {
	text []byte
	at   int
}

// peek skips white space, and returns the byte after it, or 0 at the end.
func (c *cursor) peek() byte {
	for ; c.at < len(c.text); c.at++ {
		if b := c.text[c.at]; b != ' ' && b != '\t' && b != '\r' && b != '\n' {
			return b
		}
	}
	return 0
}

func (c *cursor) isAtEnd() bool { return c.peek() == 0 && c.at == len(c.text) }

// take skips white space and then the byte b. It returns false if another byte comes there.
func (c *cursor) take(b byte) bool {
	if c.peek() != b {
		return false
	}
	c.at++
	return true
}

// value consumes the next JSON value and returns its text. It accepts only an ASCII string without
// escapes, an integer, true or a list, and returns nil for anything else. It does not check the
// syntax inside a list.
func (c *cursor) value() []byte {
	first := c.peek()
	start := c.at
	switch {
	case first == '"':
		if !c.skipString() {
			return nil
		}
	case first == '[':
		if !c.skipList() {
			return nil
		}
	case first == 't' && len(c.text) >= start+4 && string(c.text[start:start+4]) == "true":
		c.at += 4
	default:
		if _, ok := c.integer(); !ok {
			return nil
		}
	}
	return c.text[start:c.at]
}

// skipString skips a string. It returns false if the string is unterminated, or has an escape or a
// byte that is not printable ASCII.
func (c *cursor) skipString() bool {
	for c.at++; c.at < len(c.text); c.at++ {
		switch b := c.text[c.at]; {
		case b == '"':
			c.at++
			return true
		case b < ' ' || b == '\\' || b > '~':
			return false
		}
	}
	return false
}

// skipList skips a whole list, with the lists in it. It returns false if the list is unterminated,
// or has an escape in a string, a zero byte or a byte above '~'.
func (c *cursor) skipList() bool {
	depth := 0
	for c.at < len(c.text) {
		switch b := c.text[c.at]; {
		case b == '"':
			if !c.skipString() {
				return false
			}
			continue
		case b == '[':
			depth++
		case b == ']':
			depth--
		case b == 0 || b > '~':
			return false
		}
		c.at++
		if depth == 0 {
			return true
		}
	}
	return false
}

// integer reads an integer. It leaves the rare cases -0 and math.MinInt64 to the slow parser by
// returning false. It stops before a point or an exponent, so the caller has to check what follows.
func (c *cursor) integer() (int64, bool) {
	negative := c.take('-')
	start, n := c.at, uint64(0)
	for ; c.at < len(c.text) && '0' <= c.text[c.at] && c.text[c.at] <= '9'; c.at++ {
		if n > math.MaxInt64/10 {
			return 0, false
		}
		n = 10*n + uint64(c.text[c.at]-'0')
	}
	digits := c.at - start
	if digits == 0 || n > math.MaxInt64 || c.text[start] == '0' && (digits > 1 || negative) {
		return 0, false
	}
	if negative {
		return -int64(n), true
	}
	return int64(n), true
}

// plainIntegers reads a list of at least one integer.
func plainIntegers[T ~int64](raw []byte) ([]T, bool) {
	c := cursor{text: raw}
	list := make([]T, 0, 1+bytes.Count(raw, []byte(",")))
	for next := byte('['); c.take(next); next = ',' {
		v, ok := c.integer()
		if !ok {
			return nil, false
		}
		list = append(list, T(v))
	}
	return list, len(list) > 0 && c.take(']') && c.isAtEnd()
}

// plainRecords reads a list of at least one pair [offset,value].
func plainRecords(raw []byte) ([]Record, bool) {
	c := cursor{text: raw}
	list := make([]Record, 0, max(bytes.Count(raw, []byte("["))-1, 0))
	for next := byte('['); c.take(next); next = ',' {
		if !c.take('[') {
			return nil, false
		}
		offset, ok := c.integer()
		if !ok || !c.take(',') {
			return nil, false
		}
		value, ok := c.integer()
		if !ok || !c.take(']') {
			return nil, false
		}
		list = append(list, Record{Offset: api.Offset(offset), Value: Value(value)})
	}
	return list, len(list) > 0 && c.take(']') && c.isAtEnd()
}
