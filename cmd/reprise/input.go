package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/histories/textfile"
)

const (
	// maxLine limits a line of standard input, in bytes. No topic accepts a larger record, whatever
	// its max.message.bytes.
	maxLine = 10 << 20
	// maxJSONLine limits a line of JSON input. It fits a record of maxLine bytes even if each byte
	// takes six (\u00XX), plus 1 MiB for the other fields.
	maxJSONLine = 6*maxLine + 1<<20
)

// input describes how to read records from lines.
type input struct {
	maxLine int
	// parse converts a line to a record.
	parse func(line []byte) (client.Record, error)
	// isText: the input is text in UTF-8 or UTF-16, and blank lines are skipped. Otherwise the input
	// is read byte for byte, and an empty line is an empty record.
	isText bool
}

// input returns how to read records in the format given by --format. Every record also gets the key
// and the headers from the flags.
func (f *produceFlags) input() (input, error) {
	in, hasKey := input{maxLine: maxJSONLine, parse: parseJSON, isText: true}, true
	if f.format != "json" {
		format, err := parseFormat(f.format).forInput()
		if err != nil {
			return in, err
		}
		in, hasKey = input{maxLine: maxLine, parse: format.scan}, format.has('k')
	}
	if f.key != "" && hasKey {
		return in, cli.Usagef("--key and --format both give records a key; leave one out")
	}
	var headers []client.Header
	for _, pair := range f.headers {
		h, err := parseHeader(pair)
		if err != nil {
			return in, cli.Usagef("--header: %v", err)
		}
		headers = append(headers, h)
	}
	parse := in.parse
	in.parse = func(line []byte) (client.Record, error) {
		r, err := parse(line)
		if f.key != "" {
			r.Key = []byte(f.key)
		}
		if f.tombstone || f.null != "" && string(r.Value) == f.null {
			r.Value = nil
		}
		r.Headers = append(r.Headers, headers...)
		return r, err
	}
	return in, nil
}

// readRecord is a record of standard input, or the error that ended the reading.
type readRecord struct {
	record client.Record
	err    error
}

// read returns records until the input ends, a record is invalid, or ctx ends. A read from a
// terminal cannot be interrupted. So after the end of ctx, the goroutine that reads stays behind.
func (i input) read(ctx context.Context, in io.Reader) iter.Seq[readRecord] {
	records := make(chan readRecord)
	go i.scan(ctx, in, records)
	return func(yield func(readRecord) bool) {
		for {
			select {
			case r, more := <-records:
				if !more || !yield(r) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

func (i input) scan(ctx context.Context, in io.Reader, to chan<- readRecord) {
	defer close(to)
	give := func(r readRecord) {
		select {
		case to <- r:
		case <-ctx.Done():
		}
	}
	if i.isText {
		in = textfile.NewReader(in)
	}
	scanner := bufio.NewScanner(in)
	scanner.Buffer(nil, i.maxLine+2) // 2 more bytes for "\r\n"
	scanner.Split(splitLines)
	number := 1
	for ; ctx.Err() == nil && scanner.Scan(); number++ {
		line := scanner.Bytes()
		if i.isText && len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		record, err := i.parse(bytes.Clone(line))
		if err != nil {
			give(readRecord{err: fmt.Errorf("line %d: %w", number, err)})
			return
		}
		give(readRecord{record: record})
	}
	err := scanner.Err()
	if errors.Is(err, bufio.ErrTooLong) {
		err = fmt.Errorf("it is longer than %d bytes", i.maxLine)
	}
	if err != nil {
		give(readRecord{err: fmt.Errorf("line %d: %w", number, err)})
	}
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
