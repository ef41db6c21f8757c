package schema

import (
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// avroCodec reads and writes Avro's binary form itself, on the library's tree of the schema. The library's
// conversions round numbers, write maps in random order, and take no limit for the size of their result.
type avroCodec struct {
	root *avro.SchemaNode
	// named has the definitions of the records, enums and fixed types, by their full names.
	named  map[string]*avro.SchemaNode
	unions map[*avro.SchemaNode]*union
	// positions has each record's fields by name and alias, and each enum's symbols.
	positions map[*avro.SchemaNode]map[string]int
}

// union has the branches of a union in the ways that values look for them.
type union struct {
	// branches are definitions, and no references.
	branches []*avro.SchemaNode
	// all, and each list in the maps, has positions in branches.
	all            []int
	byForm, byName map[string][]int
}

func newAvroCodec(s *avro.Schema) *avroCodec {
	a := &avroCodec{
		root:      s.Root(),
		named:     map[string]*avro.SchemaNode{},
		unions:    map[*avro.SchemaNode]*union{},
		positions: map[*avro.SchemaNode]map[string]int{},
	}
	a.link(a.root, "")
	return a
}

// link notes the definitions below a node, and gives each reference its full name. Avro defines a name before its use.
func (a *avroCodec) link(n *avro.SchemaNode, namespace string) {
	switch n.Type {
	case "record", "error":
		n.Type = "record"
		a.linkRecord(n)
	case "enum", "fixed":
		a.named[nameOf(n)] = n
		a.positions[n] = map[string]int{}
		for i, symbol := range n.Symbols {
			a.positions[n][symbol] = i
		}
	case "array":
		a.link(n.Items, namespace)
	case "map":
		a.link(n.Values, namespace)
	case "union":
		a.linkUnion(n, namespace)
	default:
		if a.named[namespace+n.Type] != nil {
			n.Type = namespace + n.Type
		}
	}
}

func (a *avroCodec) linkRecord(n *avro.SchemaNode) {
	name := nameOf(n)
	a.named[name] = n
	positions := map[string]int{}
	for i := range n.Fields {
		a.link(&n.Fields[i].Type, name[:strings.LastIndex(name, ".")+1])
		for _, alias := range n.Fields[i].Aliases {
			positions[alias] = i
		}
	}
	for i := range n.Fields {
		positions[n.Fields[i].Name] = i // a name takes precedence over an alias
	}
	a.positions[n] = positions
}

func (a *avroCodec) linkUnion(n *avro.SchemaNode, namespace string) {
	u := &union{byForm: map[string][]int{}, byName: map[string][]int{}}
	for i := range n.Branches {
		a.link(&n.Branches[i], namespace)
		branch := a.resolve(&n.Branches[i])
		u.branches = append(u.branches, branch)
		u.all = append(u.all, i)
		u.byForm[formOf(branch)] = append(u.byForm[formOf(branch)], i)
		for _, name := range spellingsOf(branch) {
			u.byName[name] = append(u.byName[name], i)
		}
	}
	for i, branch := range u.branches {
		u.byName[nameOf(branch)] = []int{i} // a full name takes precedence over the other spellings
	}
	a.unions[n] = u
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

func (a *avroCodec) takes(form string) bool {
	return formOf(a.root) == form || a.root.Type == "union" && a.unions[a.root].byForm[form] != nil
}

// spellingsOf returns a type's name with and without its namespace, and with its logical type.
func spellingsOf(n *avro.SchemaNode) []string {
	name := nameOf(n)
	spellings := slices.Compact([]string{name, name[strings.LastIndex(name, ".")+1:]})
	if logical := logicalTypeOf(n); logical != "" {
		spellings = append(spellings, n.Type+"."+logical)
	}
	return spellings
}

// formOf returns the kind of JSON that a type usually decodes to.
func formOf(n *avro.SchemaNode) string {
	logical := logicalTypeOf(n)
	switch {
	case logical == "decimal" || logical == "big-decimal":
		return "number"
	case logical == "duration" || n.Type == "record" || n.Type == "map":
		return "object"
	case logical != "" || n.Type == "enum" || n.Type == "bytes" || n.Type == "fixed":
		return "string"
	case n.Type == "int" || n.Type == "long" || n.Type == "float" || n.Type == "double":
		return "number"
	}
	return n.Type
}
