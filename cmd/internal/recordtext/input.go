package recordtext

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/histories/textfile"
)

const (
	// MaxLine limits a line of input, in bytes. No topic accepts a larger record, whatever
	// its max.message.bytes.
	MaxLine = batch.LargestBytes
	// maxJSONLine limits a line of JSON input. It fits a record of MaxLine bytes even if each byte
	// takes six (\u00XX), plus 1 MiB for the other fields.
	maxJSONLine = 6*MaxLine + 1<<20
)

// Input describes how to read records from lines.
type Input struct {
	// Parse converts a line to a record.
	Parse func(line []byte) (client.Record, error)
	// HasKey: a line can give its record a key.
	HasKey bool
	// IsText: the input is text in UTF-8 or UTF-16, and blank lines are skipped. Otherwise the input
	// is read byte for byte, and an empty line is an empty record.
	IsText  bool
	maxLine int
}

// NewInput returns how to read a format: "json", or a text with placeholders.
func NewInput(format string) (Input, error) {
	if format == "json" {
		return Input{Parse: ParseJSON, HasKey: true, IsText: true, maxLine: maxJSONLine}, nil
	}
	f, err := ParseFormat(format).forInput()
	return Input{Parse: f.scan, HasKey: f.has('k'), maxLine: MaxLine}, err
}

// Records returns the records of the lines. An error names its line, and ends the sequence.
func (i Input) Records(in io.Reader) iter.Seq2[client.Record, error] {
	return func(yield func(client.Record, error) bool) {
		if line, err := i.scan(in, yield); err != nil {
			yield(client.Record{}, fmt.Errorf("line %d: %w", line, err))
		}
	}
}

// scan yields records until the first error, which it returns with the number of its line.
func (i Input) scan(in io.Reader, yield func(client.Record, error) bool) (number int, err error) {
	if i.IsText {
		in = textfile.NewReader(in)
	}
	scanner := bufio.NewScanner(in)
	scanner.Buffer(nil, i.maxLine+2) // 2 more bytes for "\r\n"
	scanner.Split(splitLines)
	for number = 1; scanner.Scan(); number++ {
		line := scanner.Bytes()
		if i.IsText && len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		if record, err := i.Parse(bytes.Clone(line)); err != nil || !yield(record, nil) {
			return number, err
		}
	}
	if errors.Is(scanner.Err(), bufio.ErrTooLong) {
		return number, fmt.Errorf("it is longer than %d bytes", i.maxLine)
	}
	return number, scanner.Err()
}

// splitLines splits like bufio.ScanLines, but keeps a carriage return at the end of a line, because
// it belongs to the record.
func splitLines(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if end := bytes.IndexByte(data, '\n'); end >= 0 {
		return end + 1, data[:end], nil
	}
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}
