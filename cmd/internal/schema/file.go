package schema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser/fastscan"

	"github.com/reprise-mq/reprise/broker/registry/format"
	"github.com/reprise-mq/reprise/cmd/cli"
)

// File is a valid schema from a file, with what it imports.
type File struct {
	source  *source
	codec   codec
	message string
}

type source struct {
	// name is how other files import this one.
	name    string
	schema  *format.Schema
	imports []*source
}

var extensions = map[string]format.Type{".avsc": format.Avro, ".proto": format.Protobuf, ".json": ""}

var messageName = regexp.MustCompile(`#([\w.]+)$`)

// CutMessage splits NAME#MESSAGE. The message is "" if the text chooses none.
func CutMessage(text string) (name, message string) {
	found := messageName.FindStringSubmatch(text)
	if _, isFile := extensions[filepath.Ext(text)]; found == nil || isFile {
		return text, ""
	}
	return strings.TrimSuffix(text, found[0]), found[1]
}

// ReadFile reads PATH or PATH#MESSAGE. Avro's named types may be in other files of the folder, and Protobuf's imports also
// in the folders above it. A JSON Schema's $ref is relative to its file.
func ReadFile(name string) (*File, error) {
	name, message := CutMessage(name)
	text, err := readText(name)
	if err != nil {
		return nil, err
	}
	folder, err := filepath.Abs(filepath.Dir(name))
	if err != nil {
		return nil, err
	}
	r := fileReader{kind: typeOf(name, text), folder: folder, read: map[string]*source{}}
	root := &source{}
	switch r.kind {
	case "":
		err = errors.New("it is no Avro schema (NAME.avsc), Protobuf schema (NAME.proto) or JSON Schema (NAME.json)")
	case format.Avro:
		root.schema, err = parseAvroFile(name, text)
	default:
		root, err = r.parse(filepath.Join(folder, filepath.Base(name)), text)
	}
	if err != nil {
		return nil, errors.New(shortened(err.Error()))
	}
	c, err := newCodec(root.schema)
	if err == nil {
		_, err = newEncoder(ID{}, c, message) // a wrong message must not get as far as the registry
	}
	return &File{source: root, codec: c, message: message}, err
}

func readText(name string) ([]byte, error) { return cli.ReadText(name, format.MaxBytes) }

var (
	avroOnlyTypes = []string{"record", "enum", "fixed", "map", "int", "long", "float", "double", "bytes"}
	protobufWords = regexp.MustCompile(`\b(syntax|edition)\s*=|\bmessage\s+\w+\s*{`)
)

// typeOf goes by the contents unless the name decides, because people also save Avro as NAME.json. It may return "".
func typeOf(name string, text []byte) format.Type {
	kind, known := extensions[strings.ToLower(filepath.Ext(name))]
	if kind != "" {
		return kind
	}
	var tree any
	isJSON := json.Unmarshal(text, &tree) == nil
	object, _ := tree.(map[string]any)
	typeName, _ := object["type"].(string)
	switch {
	case slices.Contains(avroOnlyTypes, typeName), isJSON && object == nil && tree != true && tree != false:
		return format.Avro
	case isJSON || known:
		return format.JSON
	case protobufWords.Match(text):
		return format.Protobuf
	}
	return ""
}

// parseAvroFile returns a schema without references. If the file needs the types of others, they become a part of it, as
// in the classes that Avro generates.
func parseAvroFile(name string, text []byte) (*format.Schema, error) {
	alone, err := format.Parse(format.Avro, string(text), nil)
	if err == nil {
		return alone, nil
	}
	others := avroBeside(name)
	var known []format.Reference
	for {
		// The files come in any order, so each round takes those whose types are all known.
		before := len(known)
		for _, other := range slices.Sorted(maps.Keys(others)) {
			if s, err := format.Parse(format.Avro, others[other], known); err == nil {
				known = append(known, format.Reference{Name: other, Schema: s})
				delete(others, other)
			}
		}
		s, err := format.Parse(format.Avro, string(text), known)
		if err == nil {
			return inlined(s)
		}
		if len(known) == before {
			return nil, err
		}
	}
}

func inlined(s *format.Schema) (*format.Schema, error) {
	whole, err := s.Avro()
	if err != nil {
		return nil, err
	}
	return format.Parse(format.Avro, whole.String(), nil)
}

// avroBeside returns the other schemas in a file's folder, by name. One that cannot be read shows as an unknown type.
func avroBeside(name string) map[string]string {
	texts := map[string]string{}
	size := 0
	files, _ := os.ReadDir(filepath.Dir(name))
	for _, f := range files {
		isOther := strings.EqualFold(filepath.Ext(f.Name()), ".avsc") && f.Name() != filepath.Base(name)
		if isOther && len(texts) < format.MaxReferences && size < format.MaxTotalBytes {
			text, _ := readText(filepath.Join(filepath.Dir(name), f.Name()))
			texts[f.Name()] = string(text)
			size += len(text)
		}
	}
	return texts
}

// fileReader reads a Protobuf or JSON schema with its imports.
type fileReader struct {
	kind   format.Type
	folder string // that of the first file
	// read holds the imported files, each under its path and the name by which it was imported. An entry is nil while
	// that file is still being parsed, so finding nil means that the imports form a cycle.
	read map[string]*source
}

func (r *fileReader) parse(file string, text []byte) (_ *source, err error) {
	s := &source{}
	var references []format.Reference
	for _, name := range r.importsOf(text) {
		imported, err := r.readImport(file, name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		if imported != nil {
			s.imports = append(s.imports, imported)
			references = append(references, format.Reference{Name: name, Schema: imported.schema})
		}
	}
	s.schema, err = format.Parse(r.kind, string(text), references)
	if err != nil {
		// The registry calls every Protobuf file "default".
		return nil, errors.New(strings.Replace(err.Error(), "default:", filepath.Base(file)+":", 1))
	}
	return s, nil
}

// readImport returns nil if there is no such file. The import may be built in, and otherwise the parser says so.
func (r *fileReader) readImport(from, name string) (*source, error) {
	for _, file := range r.placesOf(from, name) {
		key := file + "\x00" + name
		if s, found := r.read[key]; found {
			if s == nil {
				return nil, errors.New("the imports form a cycle")
			}
			return s, nil
		}
		text, err := readText(file)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			return nil, err
		case len(r.read) == format.MaxReferences:
			return nil, fmt.Errorf("there are more than %d imports", format.MaxReferences)
		}
		r.read[key] = nil
		s, err := r.parse(file, text)
		if err != nil {
			return nil, err
		}
		s.name = name
		r.read[key] = s
		return s, nil
	}
	return nil, nil
}

// placesOf returns the paths at which an import may be.
func (r *fileReader) placesOf(from, name string) (places []string) {
	if r.kind == format.JSON {
		address, err := url.Parse(name)
		if err != nil || address.Path == "" {
			return nil
		}
		relative := address.Path
		if address.IsAbs() {
			relative = path.Base(relative) // nothing is downloaded
		}
		place := filepath.Join(filepath.Dir(from), relative)
		if place == from {
			return nil
		}
		return []string{place}
	}
	if strings.HasPrefix(name, "google/protobuf/") {
		return nil // each client has these
	}
	// Protobuf's imports are relative to the root of a tree.
	for at := r.folder; ; at = filepath.Dir(at) {
		places = append(places, filepath.Join(at, name))
		if at == filepath.Dir(at) {
			return places
		}
	}
}

// importsOf leaves it to the parser to report mistakes.
func (r *fileReader) importsOf(text []byte) (names []string) {
	if r.kind == format.JSON {
		var tree any
		_ = json.Unmarshal(text, &tree)
		names = appendReferences(nil, tree)
		slices.Sort(names)
		return slices.Compact(names)
	}
	scanned, _ := fastscan.Scan("", bytes.NewReader(text))
	for _, imported := range scanned.Imports {
		names = append(names, imported.Path)
	}
	return names
}

// appendReferences appends the documents that a JSON Schema names in $ref.
func appendReferences(names []string, tree any) []string {
	object, _ := tree.(map[string]any)
	target, _ := object["$ref"].(string)
	if document, _, _ := strings.Cut(target, "#"); document != "" {
		names = append(names, document)
	}
	for _, part := range partsOf(tree) {
		names = appendReferences(names, part)
	}
	return names
}
