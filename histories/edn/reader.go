package edn

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// Limits for the size of a form. Without them, a damaged file could look like one endless form.
const (
	// MaxText is how many bytes the strings, keywords and symbols in a form may have together.
	MaxText = 16 << 20
	// MaxForms is how many forms may be inside one form.
	MaxForms = 4 << 20
	// MaxDepth is how deep forms may be nested.
	MaxDepth = 64
)

// ErrSyntax: the text is not EDN, or it ends in the middle of a form. The error that wraps
// ErrSyntax names the line.
var ErrSyntax = errors.New("invalid EDN")

// Reader reads the forms of a stream one after the other.
type Reader struct {
	from *bufio.Reader
	// line is the number of the current line. begun is the line on which the last form begins.
	line, begun int
	// around is a stack of the brackets that must still come to close the enclosing lists.
	around []byte
	// nodes and text belong to the current form. The next form reuses their memory.
	nodes []node
	text  []byte
}

// NewReader reads from a stream of UTF-8.
func NewReader(from io.Reader) *Reader {
	return &Reader{from: bufio.NewReaderSize(from, 1<<16), line: 1}
}

// Line returns the line on which the form most recently read by Next begins. The first line is 1.
func (r *Reader) Line() int { return r.begun }

// Next reads the next form, or returns io.EOF after the last one. The form is valid until the next
// call. If a file has its forms in a list, Next does not return the whole list, but its elements
// one by one.
func (r *Reader) Next() (Form, error) {
	r.nodes, r.text = r.nodes[:0], r.text[:0]
	c, err := r.findForm()
	r.begun = r.line
	if err == nil {
		err = r.readForm(c, 0)
	}
	switch {
	case err == nil:
		return Form{r.nodes, r.text}, nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		return Form{}, r.syntaxError("the file ends inside a form")
	}
	return Form{}, err
}

// findForm returns the first byte of the next form that is not a list. It consumes any list
// brackets on the way, and tracks the open lists in r.around.
func (r *Reader) findForm() (byte, error) {
	for {
		c, err := r.skip(0)
		last := len(r.around) - 1
		switch {
		case err == io.EOF && last >= 0:
			return 0, io.ErrUnexpectedEOF
		case err != nil:
			return 0, err
		case last >= 0 && c == r.around[last]:
			r.around = r.around[:last]
		case c == '[' || c == '(':
			if err := r.checkLimits(len(r.around)); err != nil {
				return 0, err
			}
			r.around = append(r.around, closingBracket(c))
		default:
			return c, nil
		}
	}
}

// closingBracket returns the bracket that closes a list.
func closingBracket(open byte) byte {
	if open == '(' {
		return ')'
	}
	return ']'
}

func (r *Reader) syntaxError(format string, args ...any) error {
	return fmt.Errorf("%w: line %d: %s", ErrSyntax, r.line, fmt.Sprintf(format, args...))
}

// skip returns the first byte of the next form, or a closing bracket. It skips blanks, comments,
// and forms that EDN's discard marker #_ comments out.
func (r *Reader) skip(depth int) (byte, error) {
	for {
		c, err := r.from.ReadByte()
		switch {
		case err != nil:
			return 0, err
		case c == '\n':
			r.line++
		case c == ' ' || c == ',' || c == '\t' || c == '\r' || c == '\f':
		case c == ';':
			if err := r.skipComment(); err != nil {
				return 0, err
			}
		case c == '#' && r.peek() == '_':
			if err := r.discard(depth); err != nil {
				return 0, err
			}
		default:
			return c, nil
		}
	}
}

// peek returns the next byte without reading it, or 0 at the end.
func (r *Reader) peek() byte {
	if next, err := r.from.Peek(1); err == nil {
		return next[0]
	}
	return 0
}

func (r *Reader) skipComment() error {
	for {
		switch _, err := r.from.ReadSlice('\n'); {
		case err == nil:
			r.line++
			return nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return err
		}
	}
}

// discard skips EDN's discard marker #_ and the form after it.
func (r *Reader) discard(depth int) error {
	if err := r.checkLimits(depth); err != nil {
		return err
	}
	_, _ = r.from.Discard(1)
	nodes, text := len(r.nodes), len(r.text)
	c, err := r.skipInsideForm(depth + 1)
	if err == nil {
		err = r.readForm(c, depth+1)
	}
	r.nodes, r.text = r.nodes[:nodes], r.text[:text]
	return err
}

// skipInsideForm is like skip, but for use inside a form. If the text ends there, skipInsideForm
// returns io.ErrUnexpectedEOF instead of io.EOF.
func (r *Reader) skipInsideForm(depth int) (byte, error) {
	c, err := r.skip(depth)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return c, err
}

// checkLimits returns an error if the current form exceeds a limit.
func (r *Reader) checkLimits(depth int) error {
	switch {
	case depth > MaxDepth:
		return r.syntaxError("more than %d forms inside each other", MaxDepth)
	case len(r.nodes) > MaxForms:
		return r.syntaxError("more than %d forms in one", MaxForms)
	case len(r.text) > MaxText:
		return r.syntaxError("a form of more than %d bytes", MaxText)
	}
	return nil
}

// readForm reads the form that begins with the byte c.
func (r *Reader) readForm(c byte, depth int) error {
	if err := r.checkLimits(depth); err != nil {
		return err
	}
	at := len(r.nodes)
	r.nodes = append(r.nodes, node{from: int32(len(r.text))})
	kind, err := r.readBody(c, depth)
	if err != nil {
		return err
	}
	n := &r.nodes[at]
	n.kind, n.to, n.size = kind, int32(len(r.text)), int32(len(r.nodes)-at)
	return nil
}

// readBody reads a form's text or elements, and returns its kind.
func (r *Reader) readBody(c byte, depth int) (Kind, error) {
	switch c {
	case '[', '(':
		return List, r.readElements(closingBracket(c), depth)
	case '{':
		at := len(r.nodes) - 1
		if err := r.readElements('}', depth); err != nil {
			return None, err
		}
		if hasOddCount(r.nodes[at+1:]) {
			return None, r.syntaxError("a map has a key without a value")
		}
		return Map, nil
	case ']', ')', '}':
		return None, r.syntaxError("%c closes nothing", c)
	case '"':
		return String, r.readString()
	case ':':
		return Keyword, r.readSymbol()
	case '#':
		return r.readTagged(depth)
	case '\\': // a character literal, such as \a or \]
		next, err := r.from.ReadByte()
		if err != nil {
			return None, io.ErrUnexpectedEOF
		}
		r.text = append(r.text, c, next)
		return Symbol, r.readSymbol()
	}
	r.text = append(r.text, c)
	return Symbol, r.readSymbol()
}

// hasOddCount reports whether nodes has an odd number of forms, not counting the forms inside them.
func hasOddCount(nodes []node) bool {
	is := false
	for at := 0; at < len(nodes); at += int(nodes[at].size) {
		is = !is
	}
	return is
}

// readTagged reads what follows the character #. This is a set, a symbol such as ##Inf, or a tag
// with a form. readTagged drops the tag and keeps the form.
func (r *Reader) readTagged(depth int) (Kind, error) {
	switch r.peek() {
	case '{':
		_, _ = r.from.Discard(1)
		return List, r.readElements('}', depth)
	case '#': // ##Inf
		return Symbol, r.readSymbol()
	}
	from := len(r.text)
	if err := r.readSymbol(); err != nil {
		return None, err
	}
	r.text = r.text[:from]
	c, err := r.skipInsideForm(depth)
	if err != nil {
		return None, err
	}
	if err := r.checkLimits(depth + 1); err != nil {
		return None, err
	}
	return r.readBody(c, depth+1)
}

// readElements reads forms up to a closing bracket.
func (r *Reader) readElements(end byte, depth int) error {
	for {
		c, err := r.skipInsideForm(depth)
		if err != nil || c == end {
			return err
		}
		if err := r.readForm(c, depth+1); err != nil {
			return err
		}
	}
}

// readSymbol reads up to the next blank, bracket or quote.
func (r *Reader) readSymbol() error {
	for len(r.text) <= MaxText {
		if _, err := r.from.Peek(1); err != nil {
			return nil // the symbol ends here; the next read meets the EOF or the error again
		}
		ahead, _ := r.from.Peek(r.from.Buffered())
		n := 0
		for n < len(ahead) && !ends[ahead[n]] {
			n++
		}
		r.text = append(r.text, ahead[:n]...)
		_, _ = r.from.Discard(n)
		if n < len(ahead) {
			return nil
		}
	}
	return r.checkLimits(0)
}

// ends[c] says whether the byte c ends a symbol.
var ends = func() (is [256]bool) {
	for _, c := range []byte(" ,\t\r\n\f[](){}\";") {
		is[c] = true
	}
	return is
}()

// readString reads the rest of a string, after the opening quote.
func (r *Reader) readString() error {
	for len(r.text) <= MaxText {
		c, err := r.from.ReadByte()
		if err != nil {
			return io.ErrUnexpectedEOF
		}
		switch c {
		case '"':
			return nil
		case '\\':
			if err := r.readEscape(); err != nil {
				return err
			}
			continue
		case '\n':
			r.line++
		}
		r.text = append(r.text, c)
	}
	return r.checkLimits(0)
}

// escapes is a list of pairs: a character that may follow a backslash, and the character that the
// escape stands for.
const escapes = "n\nt\tr\rb\bf\f\"\"\\\\"

func (r *Reader) readEscape() error {
	c, err := r.from.ReadByte()
	if err != nil {
		return io.ErrUnexpectedEOF
	}
	if c == 'u' {
		return r.readUnicode()
	}
	for i := 0; i < len(escapes); i += 2 {
		if escapes[i] == c {
			r.text = append(r.text, escapes[i+1])
			return nil
		}
	}
	return r.syntaxError(`a string has \%c`, c)
}

// readUnicode reads the four digits after \u. A character that needs more digits is written as two
// such escapes, a surrogate pair.
func (r *Reader) readUnicode() error {
	first, err := r.digits()
	if err != nil {
		return err
	}
	if next, _ := r.from.Peek(2); utf16.IsSurrogate(first) && string(next) == `\u` {
		_, _ = r.from.Discard(2)
		second, err := r.digits()
		if err != nil {
			return err
		}
		first = utf16.DecodeRune(first, second)
	}
	r.text = utf8.AppendRune(r.text, first)
	return nil
}

func (r *Reader) digits() (rune, error) {
	var four [4]byte
	if _, err := io.ReadFull(r.from, four[:]); err != nil {
		return 0, io.ErrUnexpectedEOF
	}
	value, err := strconv.ParseUint(string(four[:]), 16, 16)
	if err != nil {
		return 0, r.syntaxError(`a string has \u%s`, four)
	}
	return rune(value), nil
}
