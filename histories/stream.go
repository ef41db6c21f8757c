package histories

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/reprise-mq/reprise/histories/textfile"
)

// MaxLine is the maximum length of a line in bytes, with its newline.
const MaxLine = 16 << 20

// ErrMalformed: the text is no valid history, for example because the file was cut short. The
// wrapping error names the line and the cause.
var ErrMalformed = errors.New("malformed history")

// Reader reads a history event by event. It checks each line, and the order of indexes, times,
// invocations and completions.
type Reader struct {
	scanner *bufio.Scanner
	line    int
	rules   rules
	// plain is scratch space for the fast-path line parser, reused to avoid allocations.
	plain plainFields
	// unknown collects the names of fields that the format does not define, up to
	// textfile.MaxUnknown of them.
	unknown map[string]bool
}

// NewReader reads from a stream of lines, which gzip or zstd may have compressed.
func NewReader(from io.Reader) *Reader {
	return newReader(textfile.NewReader(textfile.Unpack(from)))
}

// newReader reads lines that are already decompressed and in UTF-8.
func newReader(text io.Reader) *Reader {
	s := bufio.NewScanner(text)
	s.Buffer(nil, MaxLine)
	return &Reader{scanner: s, unknown: make(map[string]bool)}
}

// Next returns the next event, or io.EOF after the last one. The error for an invalid line wraps
// ErrMalformed.
func (r *Reader) Next() (Event, error) {
	line, err := r.nextLine()
	if err != nil {
		return Event{}, err
	}
	var e Event
	parsed := r.plain.parsePlain(line, &e)
	if err := r.accept(&e, parsed, line, r.line); err != nil {
		return Event{}, err
	}
	return e, nil
}

// nextLine returns the next line that is not blank. It is valid until the next call.
func (r *Reader) nextLine() ([]byte, error) {
	// If reading fails, the scanner still returns the text before the failure. Ignore this text,
	// because it may be half a line.
	for r.line++; r.scanner.Scan() && r.scanner.Err() == nil; r.line++ {
		if line := r.scanner.Bytes(); len(bytes.TrimSpace(line)) > 0 {
			return line, nil
		}
	}
	switch err := r.scanner.Err(); {
	case err == nil:
		return nil, io.EOF
	case errors.Is(err, bufio.ErrTooLong):
		return nil, fmt.Errorf("%w: line %d: longer than %d bytes", ErrMalformed, r.line, MaxLine)
	default:
		return nil, fmt.Errorf("line %d: %w", r.line, err)
	}
}

// accept checks that the event e may follow the events read so far. If parsed is false, the fast
// path could not parse the line, and accept first parses it into e with the general parser.
func (r *Reader) accept(e *Event, parsed bool, line []byte, number int) (err error) {
	if !parsed {
		*e, err = parseLine(line, r.unknown)
	}
	if err != nil {
		// Few files have numbers such as 1000.0. To save time, rewrite them as integers only after
		// parsing has failed.
		*e, err = parseLine(textfile.WholeNumbers(line), r.unknown)
	}
	if err == nil {
		err = r.rules.step(e)
	}
	if err != nil {
		return fmt.Errorf("%w: line %d: %w", ErrMalformed, number, err)
	}
	return nil
}

// Writer writes events, one per line.
type Writer struct {
	to    *bufio.Writer
	bytes []byte
}

// NewWriter writes to a stream.
func NewWriter(to io.Writer) *Writer { return &Writer{to: bufio.NewWriter(to)} }

// Write writes an event. Call Flush after the last one. An invalid event is an error, and so is a
// line longer than MaxLine.
func (w *Writer) Write(e Event) error {
	b, err := appendLine(w.bytes[:0], &e)
	if err != nil {
		return fmt.Errorf("writing event %d: %w", e.Index, err)
	}
	w.bytes = append(b, '\n')
	if len(w.bytes) > MaxLine {
		return fmt.Errorf("writing event %d: longer than %d bytes", e.Index, MaxLine)
	}
	_, err = w.to.Write(w.bytes)
	return err
}

// Flush hands everything written so far to the stream.
func (w *Writer) Flush() error { return w.to.Flush() }
