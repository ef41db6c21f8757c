package schema

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/reprise-mq/reprise/broker/registry/format"
)

// A Registry forgets its parsed schemas when it has more than these.
const (
	maxCachedSchemas = 10_000
	maxCachedBytes   = format.MaxTotalBytes
)

// Latest is the version of a subject's newest schema.
const Latest = -1

// Registry encodes and decodes with the schemas of a registry. Only one goroutine may use it.
type Registry struct {
	client client
	cache  map[ID]cached
	// cachedBytes is the size of the texts behind the cache.
	cachedBytes int
}

// cached is a parsed schema, or the reason why it cannot be parsed.
type cached struct {
	codec codec
	err   error
}

// NewRegistry connects to nothing yet. The timeout is for one request, with its retries.
func NewRegistry(timeout time.Duration, endpoints ...Endpoint) *Registry {
	return &Registry{client: client{endpoints: endpoints, timeout: timeout}, cache: map[ID]cached{}}
}

// stored is a schema in the registry's API.
type stored struct {
	ID         int32       `json:"id,omitempty"`
	Version    int32       `json:"version,omitempty"`
	Type       format.Type `json:"schemaType,omitempty"`
	Text       string      `json:"schema"`
	References []reference `json:"references,omitempty"`
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

// Decode returns a key or value as JSON that encodes to the same value, and that is safe to print.
func (r *Registry) Decode(ctx context.Context, data []byte) (text []byte, _ ID, _ error) {
	text, id, err := r.decode(ctx, data, forPeople)
	return []byte(printable(string(text))), id, err
}

// Comparable returns the same JSON for equal keys or values, however they were encoded. A string loses its quotes,
// so that it equals a key without a schema. Data stays unchanged unless a schema reads all of it.
func (r *Registry) Comparable(ctx context.Context, data []byte) []byte {
	if len(data) == 0 || data[0] > guidMagic {
		return data // this is the usual case, and needs no error's text
	}
	text, _, err := r.decode(ctx, data, forRules)
	if err != nil {
		return data
	}
	return unquoted(text)
}

func (r *Registry) decode(ctx context.Context, data []byte, s style) (text []byte, _ ID, _ error) {
	id, data, err := cutID(data)
	if err != nil {
		return nil, id, err
	}
	c, err := r.codec(ctx, id)
	if err != nil {
		return nil, id, err
	}
	text, err = c.decode(data, s)
	if err != nil {
		return nil, id, fmt.Errorf("it does not fit schema %s: %s", id, printable(err.Error()))
	}
	return text, id, nil
}

// ByID returns an encoder. message chooses one of Protobuf, and "" is the first.
func (r *Registry) ByID(ctx context.Context, id ID, message string) (*Encoder, error) {
	c, err := r.codec(ctx, id)
	if err != nil {
		return nil, err
	}
	return newEncoder(id, c, message)
}

// ByVersion is ByID for a version of a subject, or for Latest.
func (r *Registry) ByVersion(ctx context.Context, subject string, version int32, message string) (*Encoder, error) {
	var s stored
	if err := r.client.call(ctx, versionPath(subject, version), nil, &s); err != nil {
		return nil, fmt.Errorf("subject %q: %w", subject, err)
	}
	c, err := r.load(ctx, NumberID(s.ID), s)
	if err != nil {
		return nil, err
	}
	return newEncoder(NumberID(s.ID), c, message)
}

// Register registers a file under a subject, and its imports under their names, as serializers do.
func (r *Registry) Register(ctx context.Context, subject string, f *File) (*Encoder, error) {
	s, err := r.register(ctx, subject, f.source, map[*source]int32{})
	if err != nil {
		return nil, err
	}
	return newEncoder(NumberID(s.ID), f.codec, f.message)
}

// register returns the schema with its id. versions has the imports that are registered already.
func (r *Registry) register(ctx context.Context, subject string, f *source, versions map[*source]int32) (stored, error) {
	s := stored{Text: f.schema.Text()}
	if f.schema.Type() != format.Avro {
		s.Type = f.schema.Type() // old registries know only Avro, and refuse this field
	}
	for _, imported := range f.imports {
		if _, done := versions[imported]; !done {
			added, err := r.register(ctx, imported.name, imported, versions)
			if err != nil {
				return s, err
			}
			// The answer to a registration need not have the version.
			var found stored
			added.ID = 0
			if err := r.client.call(ctx, subjectPath(imported.name), added, &found); err != nil {
				return s, fmt.Errorf("subject %q: %w", imported.name, err)
			}
			versions[imported] = found.Version
		}
		s.References = append(s.References, reference{imported.name, imported.name, versions[imported]})
	}
	var answer stored
	if err := r.client.call(ctx, subjectPath(subject)+"/versions", s, &answer); err != nil {
		return s, fmt.Errorf("subject %q: %w", subject, err)
	}
	s.ID = answer.ID
	return s, nil
}

func subjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }

func versionPath(subject string, version int32) string {
	if version == Latest {
		return subjectPath(subject) + "/versions/latest"
	}
	return subjectPath(subject) + "/versions/" + strconv.Itoa(int(version))
}

func (r *Registry) codec(ctx context.Context, id ID) (codec, error) {
	if c, found := r.cache[id]; found {
		return c.codec, c.err
	}
	var s stored
	if err := r.client.call(ctx, id.path(), nil, &s); err != nil {
		return nil, fmt.Errorf("schema %s: %w", id, err) // it may be registered later
	}
	return r.load(ctx, id, s)
}

// load parses a schema with its references, and caches the result.
func (r *Registry) load(ctx context.Context, id ID, s stored) (codec, error) {
	l := loader{client: &r.client, parsed: map[string]*format.Schema{}}
	var c codec
	parsed, err := l.parse(ctx, s)
	if err == nil {
		c, err = newCodec(parsed)
	}
	if errors.Is(err, ErrUnavailable) {
		return nil, fmt.Errorf("schema %s: %w", id, err)
	}
	if err != nil {
		err = fmt.Errorf("schema %s: %s", id, shortened(err.Error()))
	}
	if len(r.cache) >= maxCachedSchemas || r.cachedBytes > maxCachedBytes {
		clear(r.cache)
		r.cachedBytes = 0
	}
	r.cache[id] = cached{c, err}
	r.cachedBytes += l.bytes
	return c, err
}

// loader gets the references of one schema.
type loader struct {
	client *client
	// parsed holds the referenced schemas, each under the URL path from which it was fetched. An entry is nil while
	// that schema is still being loaded, so finding nil means that the references form a cycle.
	parsed map[string]*format.Schema
	bytes  int
}

func (l *loader) parse(ctx context.Context, s stored) (*format.Schema, error) {
	l.bytes += len(s.Text)
	if l.bytes > format.MaxTotalBytes || len(l.parsed) > format.MaxReferences {
		return nil, fmt.Errorf("it has more than %d references, or more than %d MiB with them", format.MaxReferences, format.MaxTotalBytes>>20)
	}
	var references []format.Reference
	for _, r := range s.References {
		parsed, err := l.reference(ctx, r)
		if err != nil {
			return nil, err
		}
		references = append(references, format.Reference{Name: r.Name, Schema: parsed})
	}
	return format.Parse(s.Type, s.Text, references)
}

func (l *loader) reference(ctx context.Context, r reference) (_ *format.Schema, err error) {
	// Old records still need a schema whose references have been deleted.
	path := versionPath(r.Subject, r.Version) + "?deleted=true"
	if parsed, found := l.parsed[path]; found {
		if parsed == nil {
			return nil, fmt.Errorf("its reference %.100q refers to itself", r.Name)
		}
		return parsed, nil
	}
	l.parsed[path] = nil
	var s stored
	if err := l.client.call(ctx, path, nil, &s); err != nil {
		return nil, fmt.Errorf("its reference %.100q: %w", r.Name, err)
	}
	l.parsed[path], err = l.parse(ctx, s)
	return l.parsed[path], err
}
