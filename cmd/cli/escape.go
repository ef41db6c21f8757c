package cli

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// This file keeps the text of clients, brokers and files from controlling a terminal. Run passes all output of a
// command through Escaping. Only the command knows which line breaks and tabs are its own, so it also passes
// each name through Printable.

// Printable quotes a name that could add a line or a column, or hide a part of itself.
func Printable(name string) string {
	isOdd := func(r rune) bool { return !unicode.IsPrint(r) }
	if strings.ContainsFunc(name, isOdd) || !utf8.ValidString(name) || strings.HasPrefix(name, `"`) {
		return strconv.Quote(name)
	}
	return name
}

// Escaping returns a writer that replaces control characters with escapes such as \u001b, apart from line feeds
// and tabs. It does the same to characters that turn a line around. JSON keeps its meaning.
func Escaping(w io.Writer) io.Writer { return &escaper{out: Raw(w)} }

// Raw returns the writer below Escaping. It is for records, and for a command's own control of the terminal.
func Raw(w io.Writer) io.Writer {
	if e, ok := w.(*escaper); ok {
		return e.out
	}
	return w
}

type escaper struct {
	out io.Writer
	mu  sync.Mutex
	// begun is the beginning of a character that the last write has cut short.
	begun []byte
}

// Write implements io.Writer. After an error it returns 0, although a part of the text may have been written.
func (e *escaper) Write(text []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	escaped := text
	if len(e.begun) > 0 || bytes.ContainsFunc(text, func(r rune) bool { return r == utf8.RuneError || isControl(r) }) {
		escaped, e.begun = escape(slices.Concat(e.begun, text))
	}
	if _, err := e.out.Write(escaped); err != nil {
		return 0, err
	}
	return len(text), nil
}

// escape returns a text with escapes, and the incomplete character at its end.
func escape(text []byte) (escaped, rest []byte) {
	for utf8.FullRune(text) {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == utf8.RuneError && size == 1:
			escaped = fmt.Appendf(escaped, `\x%02x`, text[0]) // some terminals take a bare 0x9b for ESC [
		case isControl(r):
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		default:
			escaped = append(escaped, text[:size]...)
		}
		text = text[size:]
	}
	return escaped, text
}

func isControl(r rune) bool {
	if r <= unicode.MaxLatin1 {
		return unicode.IsControl(r) && r != '\n' && r != '\t'
	}
	return unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}
