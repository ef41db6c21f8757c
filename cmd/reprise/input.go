package main

import (
	"context"
	"io"
	"iter"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
)

// input reads the records of standard input.
type input struct{ recordtext.Input }

// input returns how to read records in the format given by --format. Every record also gets the key
// and the headers from the flags, and is then encoded with its schemas.
func (f *produceFlags) input() (input, error) {
	lines, err := recordtext.NewInput(f.format)
	if err != nil {
		return input{}, cli.Usagef("--format: %v", err)
	}
	in := input{lines}
	if f.key != "" && in.HasKey {
		return in, cli.Usagef("--key and --format both give records a key; leave one out")
	}
	var headers []client.Header
	for _, pair := range f.headers {
		h, err := recordtext.ParseHeader(pair)
		if err != nil {
			return in, cli.Usagef("--header: %v", err)
		}
		headers = append(headers, h)
	}
	in.IsText = in.IsText || f.encoding.value.find != nil || in.HasKey && f.encoding.key.find != nil
	parse := f.encoding.parser(lines)
	in.Parse = func(line []byte) (client.Record, error) {
		r, schemas, err := parse(line)
		if err != nil {
			return r, err
		}
		if f.key != "" {
			r.Key = []byte(f.key)
		}
		if f.tombstone || f.null != "" && string(r.Value) == f.null {
			r.Value = nil
		}
		r.Headers = append(r.Headers, headers...)
		err = f.encoding.encode(&r, schemas)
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
	for record, err := range i.Records(in) {
		if ctx.Err() != nil {
			return
		}
		select {
		case to <- readRecord{record, err}:
		case <-ctx.Done():
			return
		}
	}
}

// checkNull checks that --null, the text of a tombstone's value, fits --format.
func checkNull(null, format string) error {
	if null != "" && format == "json" {
		return cli.Usagef(`--null is for text formats; in JSON a tombstone has "value": null`)
	}
	return nil
}
