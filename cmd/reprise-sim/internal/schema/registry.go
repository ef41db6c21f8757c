package schema

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

// Registry is the schema registry of one run.
type Registry struct {
	// URL is on the loopback interface. Any login is accepted.
	URL     string
	catalog *Catalog
	store   *srfake.Registry
	server  *http.Server
	// codecs has the schemas that Decode has met, by path. It has nil for one that cannot be parsed.
	codecs map[string]codec
}

// Serve starts a registry with the catalog's schemas. Calls may run side by side, but not beside Add.
func (c *Catalog) Serve() (*Registry, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("cannot start the schema registry: %w", err)
	}
	r := &Registry{URL: "http://" + listener.Addr().String(), catalog: c, store: srfake.NewRegistry(), codecs: map[string]codec{}}
	for _, e := range c.entries {
		r.store.SeedSchema(e.Subject, e.Version, e.ID, e.Schema)
	}
	r.server = &http.Server{Handler: r.routes(), ReadHeaderTimeout: time.Hour} // a fault may freeze a client
	go func() { _ = r.server.Serve(listener) }()
	return r, nil
}

// Close frees the port. Decode still works.
func (r *Registry) Close() { _ = r.server.Close() }

// Decode returns a key or value as JSON, or unchanged unless a registered schema reads all of it. A string
// loses its quotes, so that it equals a key without a schema. Only one goroutine may call Decode.
func (r *Registry) Decode(data []byte) []byte {
	path, rest := schemaPath(data)
	if path == "" || r.codec(path) == nil {
		return data
	}
	if text, ok := decode(r.codec(path), rest); ok {
		return text
	}
	return data
}

// schemaPath returns where the registry has the schema that data begins by naming, or "".
func schemaPath(data []byte) (path string, rest []byte) {
	const guidBytes = 16
	if len(data) > guidBytes && data[0] == 1 {
		return "/schemas/guids/" + uuidText([guidBytes]byte(data[1:])), data[1+guidBytes:]
	}
	if id, rest, err := header.DecodeID(data); err == nil && id != 0 {
		return fmt.Sprint("/schemas/ids/", id), rest
	}
	return "", nil
}

func uuidText(b [16]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// codec returns nil if there is no such schema, or it cannot be parsed.
func (r *Registry) codec(path string) codec {
	if parsed, found := r.codecs[path]; found {
		return parsed
	}
	var s sr.Schema
	answer := r.ask(httptest.NewRequest(http.MethodGet, path, nil))
	if answer.Code != http.StatusOK || json.Unmarshal(answer.Body.Bytes(), &s) != nil {
		return nil
	}
	parsed, err := r.parse(s)
	if err != nil {
		parsed = nil
	}
	r.codecs[path] = parsed
	return parsed
}

func (r *Registry) parse(s sr.Schema) (codec, error) {
	switch s.Type {
	case sr.TypeProtobuf:
		return parseProtobuf(s.Schema, r.imports(s))
	case sr.TypeJSON:
		return jsonCodec(s.Schema), nil
	}
	return parseAvro(s.Schema, slices.Sorted(maps.Values(r.imports(s))))
}

// imports returns the texts that a schema refers to, directly or not, by name. A Protobuf schema also gets
// those of the catalog, because clients register no reference to files such as google/type/money.proto.
func (r *Registry) imports(s sr.Schema) map[string]string {
	texts := map[string]string{}
	for queue := slices.Clone(s.References); len(queue) > 0; queue = queue[1:] {
		if other, found := r.store.GetSchema(queue[0].Subject, queue[0].Version); found && texts[queue[0].Name] == "" {
			texts[queue[0].Name] = other.Schema.Schema
			queue = append(queue, other.References...)
		}
	}
	for _, e := range r.catalog.entries {
		if s.Type == sr.TypeProtobuf && texts[e.Subject] == "" {
			texts[e.Subject] = e.Schema.Schema
		}
	}
	return texts
}

// jsonCodec is a JSON Schema, whose data is JSON already.
type jsonCodec string

func (j jsonCodec) layout() string { return "JSON " + string(j) }

func (jsonCodec) decode(data []byte) ([]byte, error) {
	if !json.Valid(data) {
		return nil, errOtherSchema
	}
	return data, nil
}
