package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
)

// decoding turns the keys and values of Confluent's serializers into JSON, for consume.
type decoding struct {
	flags              registryFlags
	keys, values, skip bool
	registry           *schema.Registry
	ctx                context.Context
	says               io.Writer
}

func (d *decoding) register(cmd *cobra.Command) {
	flags := pflag.NewFlagSet("schemas", pflag.ContinueOnError)
	flags.BoolVar(&d.values, "decode", false, "print values in Avro, Protobuf or JSON Schema as JSON, with their schemas from the registry")
	flags.BoolVar(&d.keys, "decode-key", false, "like --decode, but for the keys")
	flags.BoolVar(&d.skip, "skip-undecodable", false, "report a record that cannot be decoded and go on, instead of failing")
	d.flags.register(cmd, flags)
}

func (d *decoding) check() error {
	for _, flag := range []string{"registry", "skip-undecodable"} {
		if d.flags.flags.Changed(flag) && !d.keys && !d.values {
			return cli.Usagef("--%s needs --decode or --decode-key", flag)
		}
	}
	return nil
}

// withDecoding is withClient that also opens the registry, if the flags need it.
func (f *consumeFlags) withDecoding(cmd *cobra.Command, consume func(*client.Client) error) error {
	return f.withClient(cmd.Context(), batch.None, func(cl *client.Client) (err error) {
		if d := &f.decoding; d.keys || d.values {
			d.ctx = cmd.Context()
			d.says = cmd.ErrOrStderr()
			if d.registry, err = d.flags.open(&f.connection, cl); err != nil {
				return err
			}
		}
		return consume(cl)
	})
}

// errSkipped: the record has been reported, and is not to be printed.
var errSkipped = errors.New("skipped")

// decode replaces the parts of a record with their JSON.
func (d *decoding) decode(r *client.GroupRecord) (s recordtext.Schemas, err error) {
	name := "key"
	if d.keys {
		s.Key, err = d.decodePart(&r.Key, &r.Headers, schema.KeyHeader)
	}
	if d.values && err == nil {
		name = "value"
		s.Value, err = d.decodePart(&r.Value, &r.Headers, schema.ValueHeader)
	}
	if err == nil {
		return s, nil
	}
	err = fmt.Errorf("partition %d, offset %d: cannot decode the %s: %w", r.Partition, r.Offset, name, err)
	switch {
	case d.ctx.Err() != nil:
		return s, cli.ErrBlocked // a signal ends the command quietly, and the record is not committed
	case errors.Is(err, schema.ErrUnavailable):
		return s, err
	case !d.skip:
		return s, fmt.Errorf("%w; --skip-undecodable goes on after such records", err)
	}
	fmt.Fprintln(d.says, err)
	return s, errSkipped
}

// decodePart returns the id of the part's schema, or "" if the part is null. A header with the id counts as a
// piece of the part, and so is removed.
func (d *decoding) decodePart(data *[]byte, headers *[]client.Header, header string) (string, error) {
	if *data == nil {
		return "", nil
	}
	var prefix []byte
	var others []client.Header
	for _, h := range *headers {
		if h.Key == header {
			prefix = h.Value // of several, deserializers take the last
		} else {
			others = append(others, h)
		}
	}
	text, id, err := d.registry.Decode(d.ctx, slices.Concat(prefix, *data))
	if err != nil {
		return "", err
	}
	*data = text
	*headers = others
	return id.String(), nil
}
