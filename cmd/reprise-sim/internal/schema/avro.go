package schema

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

// avroCodec leaves Avro's binary form to the library, but converts JSON itself. Avro's own JSON writes a decimal
// as bytes, so the library would take "19.99" for another number.
type avroCodec struct {
	schema *avro.Schema
	root   *avro.SchemaNode
	// named has the definitions of the records, enums and fixed types, by their full names.
	named map[string]*avro.SchemaNode
}

func newAvroCodec(s *avro.Schema) *avroCodec {
	a := &avroCodec{schema: s, root: s.Root(), named: map[string]*avro.SchemaNode{}}
	a.link(a.root, "")
	return a
}

// link notes the definitions below a node, and gives each reference its full name. Avro defines a name before its use.
func (a *avroCodec) link(n *avro.SchemaNode, namespace string) {
	switch n.Type {
	case "record", "error":
		n.Type = "record"
		name := nameOf(n)
		a.named[name] = n
		for i := range n.Fields {
			a.link(&n.Fields[i].Type, name[:strings.LastIndex(name, ".")+1])
		}
	case "enum", "fixed":
		a.named[nameOf(n)] = n
	case "array":
		a.link(n.Items, namespace)
	case "map":
		a.link(n.Values, namespace)
	case "union":
		for i := range n.Branches {
			a.link(&n.Branches[i], namespace)
		}
	default:
		if a.named[namespace+n.Type] != nil {
			n.Type = namespace + n.Type
		}
	}
}

// resolve returns the definition that a node refers to, or else the node.
func (a *avroCodec) resolve(n *avro.SchemaNode) *avro.SchemaNode {
	if definition := a.named[n.Type]; definition != nil {
		return definition
	}
	return n
}

// nameOf returns the name by which a union knows a type.
func nameOf(n *avro.SchemaNode) string {
	switch {
	case n.Type != "record" && n.Type != "enum" && n.Type != "fixed":
		return n.Type
	case n.Namespace == "" || strings.Contains(n.Name, "."):
		return n.Name
	}
	return n.Namespace + "." + n.Name
}

// logicalTypeOf returns "" for a logical type that Avro ignores.
func logicalTypeOf(n *avro.SchemaNode) string {
	if !n.OkLogicalType() {
		return ""
	}
	return n.LogicalType
}

// parseAvro parses a schema that may use the named types of others, which come in any order.
func parseAvro(text string, others []string) (*avroCodec, error) {
	var known avro.SchemaCache
	for {
		s, err := known.Parse(text)
		if err == nil {
			return newAvroCodec(s), nil
		}
		before := len(others)
		others = slices.DeleteFunc(others, func(other string) bool {
			_, err := known.Parse(other)
			return err == nil
		})
		if len(others) == before {
			return nil, err
		}
	}
}

func (c *Catalog) addAvro(subject, path string) (*Encoder, error) {
	text, err := c.read(path)
	if err != nil {
		return nil, err
	}
	parsed, err := parseAvro(string(text), c.avroBeside(path))
	if err != nil {
		return nil, err
	}
	e, err := c.register(subject, sr.Schema{Schema: parsed.schema.String()}, parsed)
	return &Encoder{
		Format: "Avro", codec: parsed, id: e.ID, encode: parsed.encode,
		takesObjects: parsed.takesObjects(), usualType: nameOf(parsed.root),
	}, err
}

// avroBeside returns the other schemas in a file's folder. One that cannot be read shows as an unknown type.
func (c *Catalog) avroBeside(path string) (texts []string) {
	files, _ := os.ReadDir(filepath.Dir(path))
	for _, f := range files {
		if filepath.Ext(f.Name()) == ".avsc" && f.Name() != filepath.Base(path) {
			text, _ := c.read(filepath.Join(filepath.Dir(path), f.Name()))
			texts = append(texts, string(text))
		}
	}
	return texts
}

func (a *avroCodec) layout() string { return string(a.schema.Canonical()) }

// takesObjects reports whether a whole value can be a record or a map.
func (a *avroCodec) takesObjects() bool {
	isObject := func(n avro.SchemaNode) bool { return formOf(a.resolve(&n)) == "object" }
	return isObject(*a.root) || slices.ContainsFunc(a.root.Branches, isObject)
}
