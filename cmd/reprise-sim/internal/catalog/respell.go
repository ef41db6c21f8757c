package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/format"
	"github.com/reprise-mq/reprise/broker/registry/rest"
)

// respeller lets a program find the schema of a file, although generated code prints a schema in its own way.
// In production the program's own spelling would have been registered. It steps in for two kinds of request:
//
//   - A look-up that would fail finds the subject's file, if the names and the types of the fields are the same.
//   - A key's schema that means the same as a file's becomes the file's. The id is a part of the key's bytes, so
//     another id would put the program's records into other partitions than those of the feed.
type respeller struct {
	api       http.Handler
	store     rest.Store
	preloaded []preloaded
}

// preloaded is a version that comes from a file.
type preloaded struct {
	registry.Entry
	layout, meaning string
}

func withNewVersions(known []preloaded, s *registry.State) []preloaded {
	for _, subject := range s.Subjects("", false) {
		versions, _ := s.Versions(subject, false) // the subject exists
		for _, e := range versions {
			if slices.ContainsFunc(known, func(p preloaded) bool { return p.Subject == subject && p.ID == e.ID }) {
				continue
			}
			if parsed, err := parse(s, e.Schema); err == nil {
				known = append(known, preloaded{e, layoutOf(parsed), meaningOf(parsed)})
			}
		}
	}
	return known
}

// parse needs the state of a rest.Store, which parses with package format.
func parse(s *registry.State, schema registry.Schema) (*format.Schema, error) {
	parsed, err := s.Parse(schema)
	if err != nil {
		return nil, err
	}
	return parsed.(*format.Schema), nil
}

var schemaRequest = regexp.MustCompile(`^/subjects/([^/]+)(/versions)?/?$`)

// posted is the body of such a request.
type posted struct {
	Type       format.Type          `json:"schemaType,omitempty"`
	Text       string               `json:"schema"`
	References []registry.Reference `json:"references,omitempty"`
}

func (r respeller) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	path := schemaRequest.FindStringSubmatch(q.URL.EscapedPath())
	if q.Method == http.MethodPost && path != nil && len(r.preloaded) > 0 {
		subject, _ := url.PathUnescape(path[1]) // the server has checked the escapes
		isLookup := path[2] == ""
		// The API reports a body that is too long, cut short or malformed.
		body, _ := io.ReadAll(io.LimitReader(q.Body, rest.MaxRequestBytes+1))
		var p posted
		if json.Unmarshal(body, &p) == nil {
			_ = r.store.Known(q.Context(), func(s *registry.State) bool {
				if file := r.fileFor(s, subject, p, isLookup); file != nil {
					body, _ = json.Marshal(posted{file.Type, file.Text, file.References}) // it has only strings and numbers
				}
				return true
			})
		}
		q = q.Clone(q.Context())
		q.Body = io.NopCloser(bytes.NewReader(body))
	}
	r.api.ServeHTTP(w, q)
}

// fileFor returns the version that stands in for a posted schema, or nil.
func (r respeller) fileFor(s *registry.State, subject string, p posted, isLookup bool) (found *preloaded) {
	schema := registry.Schema{Type: p.Type, Text: p.Text, References: p.References}
	parsed, err := parse(s, schema)
	if _, missing := s.Lookup(subject, schema, false, false); err != nil || missing == nil {
		return nil
	}
	layout, meaning := layoutOf(parsed), meaningOf(parsed)
	isKey := strings.HasSuffix(subject, "-key")
	for i, file := range r.preloaded {
		sameKey := isKey && file.meaning == meaning
		switch {
		case file.Subject == subject && (sameKey || isLookup && file.layout == layout):
			return &r.preloaded[i]
		case sameKey && found == nil:
			found = &r.preloaded[i]
		}
	}
	return found
}

// javaStrings removes the property that Java's generated classes add to a normalized Avro schema.
var javaStrings = strings.NewReplacer(`{"type":"string","avro.java.string":"String"}`, `"string"`, `,"avro.java.string":"String"`, "")

// meaningOf is like layoutOf, but Avro's defaults, logical types and properties count too.
func meaningOf(s *format.Schema) string {
	if s.Type() == format.Avro {
		return javaStrings.Replace(s.Normalized())
	}
	return layoutOf(s)
}

// layoutOf is the same for two schemas whose fields have the same names and types.
func layoutOf(s *format.Schema) string {
	if s.Type() == format.Protobuf {
		return strings.Join(slices.Sorted(slices.Values(declarationsIn(s.Protobuf()))), "")
	}
	if parsed, err := s.Avro(); err == nil {
		return string(parsed.Canonical())
	}
	return string(s.Type()) + s.Normalized()
}

// scope is a Protobuf file or message.
type scope interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

func declarationsIn(s scope) (lines []string) {
	position := 0
	for i := range s.Messages().Len() {
		m := s.Messages().Get(i)
		if m.IsMapEntry() {
			continue // clients put these in different places
		}
		lines = append(lines, fmt.Sprintln(position, m.FullName()))
		position++
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			typeName := protodesc.ToFieldDescriptorProto(f).GetTypeName()
			lines = append(lines, fmt.Sprintln(f.FullName(), f.Number(), f.Cardinality(), f.Kind(), typeName))
		}
		lines = append(lines, declarationsIn(m)...)
	}
	for i := range s.Enums().Len() {
		lines = append(lines, fmt.Sprintln(s.Enums().Get(i).FullName()))
	}
	for i := range s.Extensions().Len() {
		lines = append(lines, fmt.Sprintln(s.Extensions().Get(i).FullName()))
	}
	return lines
}
