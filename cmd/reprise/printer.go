package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
)

// printer prints records, byte for byte: they are data, and not text for a terminal. After --max records it calls stop.
type printer struct {
	out          *bufio.Writer
	asJSON       bool
	format       recordtext.Format
	null         []byte // what a text format prints for a null value
	decoding     decoding
	max, printed int64 // max is 0 if there is no limit
	stop         func()
}

func (f *consumeFlags) newPrinter(out io.Writer, stop func()) *printer {
	return &printer{
		out: bufio.NewWriter(cli.Raw(out)), asJSON: f.format == "json", format: recordtext.ParseFormat(f.format), null: []byte(f.null),
		decoding: f.decoding, max: f.max, stop: stop,
	}
}

// print returns nil only if the whole record was written, or if the user has asked to skip it.
func (p *printer) print(r client.GroupRecord) error {
	schemas, err := p.decoding.decode(&r)
	if errors.Is(err, errSkipped) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := p.write(r, schemas); err != nil {
		return err
	}
	if err := p.out.Flush(); err != nil {
		return err
	}
	if p.printed++; p.printed == p.max {
		p.stop()
	}
	return nil
}

func (p *printer) write(r client.GroupRecord, schemas recordtext.Schemas) error {
	if !p.asJSON {
		if r.Value == nil {
			r.Value = p.null
		}
		p.format.Print(p.out, r)
		return nil
	}
	encoder := json.NewEncoder(p.out)
	if schemas == (recordtext.Schemas{}) {
		return encoder.Encode(recordtext.ViewOf(r))
	}
	encoder.SetEscapeHTML(false) // the data of a JSON Schema keeps its spelling
	return encoder.Encode(recordtext.DecodedViewOf(r, schemas))
}

// printingResult returns the result of a command whose printing has ended with err.
func printingResult(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, cli.ErrBlocked):
		return nil // a signal is the usual way to end the command
	case err == nil && errors.Is(context.Cause(ctx), cli.ErrUnread):
		return cli.ErrUnread
	}
	return err
}
