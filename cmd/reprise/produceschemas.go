package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
	"github.com/reprise-mq/reprise/cmd/internal/schema"
)

// encoding gives the records of produce the wire format of Confluent's serializers.
type encoding struct {
	flags      registryFlags
	key, value partEncoding
	// linesAreJSON: a string has its quotes, so 17 is never meant as one.
	linesAreJSON bool
	// byID gets the schema that a line of JSON names. It is set by start.
	byID func(schema.ID) (*schema.Encoder, error)
}

// partEncoding is for the keys or for the values.
type partEncoding struct {
	name, header string
	// prefix begins the names of its flags.
	prefix          string
	choice, subject string
	// find gets the schema that the flags choose. It is nil if they choose none.
	find    func(context.Context, *schema.Registry) (*schema.Encoder, error)
	encoder *schema.Encoder
}

func (e *encoding) register(cmd *cobra.Command) {
	e.key = partEncoding{name: "key", header: schema.KeyHeader, prefix: "key-"}
	e.value = partEncoding{name: "value", header: schema.ValueHeader}
	flags := pflag.NewFlagSet("schemas", pflag.ContinueOnError)
	flags.StringVar(&e.value.choice, "schema", "", "encode the values from JSON with this `SCHEMA`: latest, version:N, id:N, "+
		"or an .avsc, .proto or .json file to register; add #NAME to choose a Protobuf message")
	flags.StringVar(&e.key.choice, "key-schema", "", "like --schema, but the `SCHEMA` of the keys")
	flags.StringVar(&e.value.subject, "subject", "", "`name` of the subject of --schema; by default TOPIC-value; implies --schema latest")
	flags.StringVar(&e.key.subject, "key-subject", "", "`name` of the subject of --key-schema; by default TOPIC-key; implies --key-schema latest")
	e.flags.register(cmd, flags)
}

// check reads the flags and their files, without the registry.
func (e *encoding) check(topic, format string) error {
	e.linesAreJSON = format == "json"
	return cmp.Or(e.key.check(topic), e.value.check(topic))
}

// numbered matches the choices with a number. As in rpk, a number alone is an id.
var numbered = regexp.MustCompile(`^(id:|version:|)(\d+)$`)

func (p *partEncoding) check(topic string) error {
	flag := p.prefix + "schema"
	if p.choice == "" && p.subject == "" {
		return nil
	}
	subject := cmp.Or(p.subject, topic+"-"+p.name)
	choice, message := schema.CutMessage(p.choice)
	kind, number := "version:", int64(schema.Latest)
	if match := numbered.FindStringSubmatch(choice); match != nil {
		var err error
		kind = match[1]
		if number, err = strconv.ParseInt(match[2], 10, 32); err != nil {
			return cli.Usagef("--%s %s: the number is too large", flag, choice)
		}
	} else if choice != "" && choice != "latest" {
		return p.readFile(subject)
	}
	if kind != "version:" && p.subject != "" {
		return cli.Usagef("--%s %s is an id, which needs no subject; for a version of the subject, write version:%d", flag, choice, number)
	}
	p.find = func(ctx context.Context, r *schema.Registry) (*schema.Encoder, error) {
		if kind == "version:" {
			return r.ByVersion(ctx, subject, int32(number), message)
		}
		return r.ByID(ctx, schema.NumberID(int32(number)), message)
	}
	return nil
}

func (p *partEncoding) readFile(subject string) error {
	path, err := cli.Path(p.choice)
	var file *schema.File
	if err == nil {
		file, err = schema.ReadFile(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return cli.Usagef("--%sschema %q is neither a file nor one of latest, version:N and id:N", p.prefix, p.choice)
	}
	if err != nil {
		return cli.Usagef("--%sschema %s: %v", p.prefix, p.choice, err)
	}
	p.find = func(ctx context.Context, r *schema.Registry) (*schema.Encoder, error) {
		return r.Register(ctx, subject, file)
	}
	return nil
}

// start gets or registers the schemas that the flags choose.
func (e *encoding) start(ctx context.Context, c *connection, cluster *client.Client, topic string) error {
	// A command that needs no schema must not fail over a variable for the registry.
	open := sync.OnceValues(func() (*schema.Registry, error) { return e.flags.open(c, cluster) })
	e.byID = func(id schema.ID) (*schema.Encoder, error) {
		registry, err := open()
		if err != nil {
			return nil, err
		}
		return registry.ByID(ctx, id, "")
	}
	for _, p := range []*partEncoding{&e.key, &e.value} {
		if p.find == nil {
			continue
		}
		// A mistyped topic must not leave a subject behind.
		if _, err := cluster.Metadata(ctx, topic); err != nil {
			return err
		}
		registry, err := open()
		if err != nil {
			return err
		}
		if p.encoder, err = p.find(ctx, registry); err != nil {
			return fmt.Errorf("the schema of the %ss: %w", p.name, err)
		}
	}
	return nil
}

// encode replaces the parts of a record that have a schema, from a flag or else from the record's line.
func (e *encoding) encode(r *client.Record, own recordtext.Schemas) error {
	if err := e.encodePart(&e.key, &r.Key, &r.Headers, own.Key); err != nil {
		return err
	}
	return e.encodePart(&e.value, &r.Value, &r.Headers, own.Value)
}

func (e *encoding) encodePart(p *partEncoding, text *[]byte, headers *[]client.Header, ownID string) error {
	if *text == nil || p.encoder == nil && ownID == "" {
		return nil
	}
	if len(*text) == 0 {
		return fmt.Errorf(`the %s is empty; write an empty string as "", and a tombstone with --null`, p.name)
	}
	encoder, inHeader := p.encoder, false
	if encoder == nil {
		id, err := schema.ParseID(ownID)
		if err == nil {
			encoder, err = e.byID(id)
		}
		if err != nil {
			return fmt.Errorf("%s_schema_id: %w", p.name, err)
		}
		inHeader = id.IsGUID()
	}
	encode := encoder.EncodeText
	if e.linesAreJSON {
		encode = encoder.EncodeJSON
	}
	prefix, data, err := encode(*text)
	if err != nil {
		return fmt.Errorf("the %s does not fit its schema: %w", p.name, err)
	}
	// A deserializer would prefer an old header to the new prefix.
	*headers = slices.DeleteFunc(*headers, func(h client.Header) bool { return h.Key == p.header })
	if inHeader {
		*headers = append(*headers, client.Header{Key: p.header, Value: prefix})
		prefix = []byte{} // data without bytes is no tombstone
	}
	*text = append(prefix, data...)
	return nil
}

// parser returns how to read a line, before its parts are encoded.
func (e *encoding) parser(lines recordtext.Input) func([]byte) (client.Record, recordtext.Schemas, error) {
	return func(line []byte) (client.Record, recordtext.Schemas, error) {
		if e.linesAreJSON {
			return recordtext.ParseDecoded(line, e.key.find != nil, e.value.find != nil)
		}
		if e.value.find != nil {
			line = bytes.TrimSuffix(line, []byte("\r")) // JSON is text, which Windows ends like this
		}
		r, err := lines.Parse(line)
		return r, recordtext.Schemas{}, err
	}
}
