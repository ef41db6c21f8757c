package format

import (
	"encoding/json"
	"fmt"
	"math/big"
	"net/url" //detvet:allow world it only parses URLs
	"slices"
	"strconv"
	"strings"
)

// jsonNode is a schema in one of three shapes: all of some parts, a union of branches, or a leaf with
// the remaining keywords.
type jsonNode struct {
	all       []*jsonNode
	branches  []*jsonNode
	exclusive bool // whether the union is a oneOf

	parent *jsonNode // nil for the root, and for the target of a $ref
	step   string    // the way from the parent, or else the $ref

	source   *object                // as written
	keywords *object                // those of source that constrain data in its draft
	subs     map[string][]*jsonNode // by keyword; those of a map are sorted by name
	nodes    map[*object]*jsonNode  // all of this graph, by source
	values   map[string]jsonTypes   // what enum and const allow, by valueKey; nil allows all
	draft    int

	steps  int       // the price of reading its keywords
	types  jsonTypes // no valid value has another type
	opaque string    // a keyword whose meaning depends on more than this node, or ""
	state  int       // of settle
}

var (
	anything = &jsonNode{source: newObject(), keywords: newObject(), types: jsonAny, state: settled}
	nothing  = &jsonNode{source: newObject(), keywords: newObject(), state: settled}
)

const (
	settling = 1
	settled  = 2
)

// link returns the schema as a graph.
func (l *jsonLinker) link() (*jsonNode, error) {
	base, _ := url.Parse(jsonBase)
	root, err := l.node(l.addDocument(l.schema, base), nil, "#")
	// A queue, because references can lead through any number of schemas.
	for i := 0; i < len(l.queue); i++ {
		if err := l.fill(l.queue[i]); err != nil {
			return nil, fmt.Errorf("at %s: %w", l.queue[i].location(), err)
		}
	}
	for _, n := range l.queue {
		l.split(n)
	}
	for _, n := range l.queue {
		if !n.settle() {
			return nil, fmt.Errorf("at %s: a $ref leads in a circle that enters no property or item", n.location())
		}
	}
	return root, err
}

func (n *jsonNode) location() string {
	if n.parent == nil {
		return n.step
	}
	return n.parent.location() + "/" + n.step
}

// node returns the node of a schema, which link fills later.
func (l *jsonLinker) node(value any, parent *jsonNode, step string) (*jsonNode, error) {
	o, isObject := value.(*object)
	if _, isBool := value.(bool); !isBool && !isObject {
		return nil, fmt.Errorf("%s must be a schema, which is an object or a boolean", step)
	}
	if isObject && l.nodes[o] == nil {
		l.nodes[o] = &jsonNode{source: o, draft: l.places[o].draft, parent: parent, step: step, nodes: l.nodes}
		l.queue = append(l.queue, l.nodes[o])
	}
	return nodeOf(l.nodes, value), nil
}

// nodeOf returns the node of a value that stands as a schema. An absent schema allows anything.
func nodeOf(nodes map[*object]*jsonNode, value any) *jsonNode {
	if o, ok := value.(*object); ok {
		return nodes[o]
	}
	if value == false {
		return nothing
	}
	return anything
}

// fill gives a node its keywords and subschemas.
func (l *jsonLinker) fill(n *jsonNode) error {
	n.keywords = newObject()
	scalars := newObject()
	for _, key := range n.source.keys {
		k, known := jsonKeywords[key]
		hidden := n.draft < 2019 && n.source.has("$ref") && key != "$ref"
		if !known || hidden || n.draft < k.since || k.until != 0 && n.draft >= k.until {
			continue
		}
		value := n.source.values[key]
		n.keywords.set(key, value)
		if k.holds == noSchema && key[0] != '$' {
			scalars.set(key, value)
		} else if err := l.addSubschemas(n, key, value); err != nil {
			return err
		}
	}
	if l.validate != nil {
		if err := l.validate(n, tidy(scalars, n.draft)); err != nil {
			return err
		}
	}
	n.steps += len(writeJSON(scalars, false)) / bytesPerStep
	n.readTypes()
	return nil
}

func (l *jsonLinker) addSubschemas(n *jsonNode, key string, value any) error {
	if n.subs == nil {
		n.subs = map[string][]*jsonNode{}
	}
	if ref, ok := value.(string); ok && key[0] == '$' {
		target, err := l.resolve(n.source, key)
		if err != nil {
			return fmt.Errorf("cannot resolve the %s %q: %w", key, ref, err)
		}
		sub, err := l.node(target, nil, ref)
		n.subs[key] = []*jsonNode{sub}
		return err
	}
	members, isObject := value.(*object)
	list, isList := value.([]any)
	holds := jsonKeywords[key].holds
	if holds == noSchema || holds == schemaMap && !isObject || holds == schemaList && len(list) == 0 ||
		key == "items" && isList && n.draft >= 2020 {
		return fmt.Errorf("%s cannot be %s", key, shorten(writeJSON(value, false), 100))
	}
	for i, item := range subschemas(key, value) {
		step := key
		if isList {
			step += "/" + strconv.Itoa(i)
		}
		sub, err := l.node(item, n, step)
		if err != nil {
			return fmt.Errorf("what stands in %w", err)
		}
		n.subs[key] = append(n.subs[key], sub)
	}
	if holds == schemaMap {
		for _, name := range members.keys {
			n.steps += 1 + len(name)/bytesPerStep
			if dependents, ok := members.values[name].([]any); ok {
				n.steps += len(writeJSON(dependents, false)) / bytesPerStep
			}
			if o, ok := members.values[name].(*object); ok && l.nodes[o].parent == n {
				l.nodes[o].step = key + "/" + name
			}
		}
	}
	return nil
}

// readTypes reads the keywords type, enum and const.
func (n *jsonNode) readTypes() {
	n.types = jsonAny
	if n.keywords.has("type") {
		names, _ := stringsAt(n.keywords, "type")
		names = append(names, n.keywords.text("type"))
		n.types = 0
		for i, name := range jsonTypeNames {
			if slices.Contains(names, name) || name == "integer" && slices.Contains(names, "number") {
				n.types |= 1 << i
			}
		}
	}
	allowed, limited := n.keywords.values["enum"].([]any)
	if only, ok := n.keywords.values["const"]; ok {
		key := valueKey(only)
		if !limited || slices.ContainsFunc(allowed, func(value any) bool { return valueKey(value) == key }) {
			allowed = []any{only}
		} else {
			allowed = nil
		}
		limited = true
	}
	if limited {
		n.values = map[string]jsonTypes{}
		var types jsonTypes
		for _, value := range allowed {
			n.values[valueKey(value)] = typeOf(value)
			types |= typeOf(value)
		}
		n.types &= types
	}
}

// split gives a node that has $ref, allOf, anyOf or oneOf the shape of a conjunction.
func (l *jsonLinker) split(n *jsonNode) {
	parts := slices.Concat(n.subs["$ref"], n.subs["allOf"])
	for _, key := range []string{"$recursiveRef", "$dynamicRef"} {
		// With one anchor of its name, a dynamic reference is an ordinary one.
		_, anchor, _ := strings.Cut(n.keywords.text(key), "#")
		if n.keywords.has(key) && l.dynamicAnchors[anchor] > 1 {
			n.opaque = key
		} else {
			parts = append(parts, n.subs[key]...)
		}
	}
	for _, key := range []string{"anyOf", "oneOf"} {
		if n.subs[key] != nil {
			parts = append(parts, &jsonNode{
				branches: n.subs[key], exclusive: key == "oneOf", types: jsonAny, source: anything.source, keywords: anything.keywords,
			})
		}
	}
	alone := len(parts) == 0 && n.opaque == "" &&
		!slices.ContainsFunc([]string{"if", "contains", "dependencies", "dependentSchemas"}, n.keywords.has)
	for _, key := range []string{"unevaluatedItems", "unevaluatedProperties"} {
		// Where nothing else evaluates a value, these keywords mean additionalItems and additionalProperties.
		if n.keywords.has(key) && !alone && n.opaque == "" {
			n.opaque = key
		}
	}
	if len(parts) == 0 {
		return
	}
	isCombinator := func(key string) bool { return key[0] == '$' || key == "allOf" || key == "anyOf" || key == "oneOf" }
	if n.opaque != "" || len(slices.DeleteFunc(slices.Clone(n.keywords.keys), isCombinator)) > 0 {
		leaf := *n
		parts = slices.Insert(parts, 0, &leaf)
	}
	n.all = parts
}

// settle narrows the types of a node to those of its parts. It reports false if the node applies to a
// value by applying itself to that value.
func (n *jsonNode) settle() bool {
	if n.state != 0 {
		return n.state == settled
	}
	n.state = settling
	inPlace := slices.Concat(n.all, n.branches, n.subs["not"], n.subs["if"], n.subs["then"], n.subs["else"],
		n.subs["dependencies"], n.subs["dependentSchemas"])
	for _, sub := range inPlace {
		if !sub.settle() {
			return false
		}
	}
	for _, part := range n.all {
		n.types &= part.types
	}
	if n.branches != nil {
		n.types = 0
		for _, branch := range n.branches {
			n.types |= branch.types
		}
	}
	if len(n.all) == 1 {
		n.all[0] = n.all[0].target() // so that a chain of references is walked once
	}
	n.state = settled
	return true
}

// target returns the node that a node merely stands for, or else the node itself.
func (n *jsonNode) target() *jsonNode {
	if len(n.all) == 1 {
		return n.all[0]
	}
	return n
}

// sub returns the schema under the first of some keywords that the node has.
func (n *jsonNode) sub(keys ...string) *jsonNode {
	for _, key := range keys {
		if n.keywords.has(key) {
			return nodeOf(n.nodes, n.keywords.values[key])
		}
	}
	return anything
}

// members returns the value of a keyword such as properties.
func (n *jsonNode) members(key string) *object {
	if o, ok := n.keywords.values[key].(*object); ok {
		return o
	}
	return anything.source
}

// member returns the schema with a name under a keyword such as properties, or nil.
func (n *jsonNode) member(key, name string) *jsonNode {
	if !n.members(key).has(name) {
		return nil
	}
	return nodeOf(n.nodes, n.members(key).values[name])
}

func (n *jsonNode) required() []string {
	names, _ := stringsAt(n.keywords, "required")
	return names
}

// number returns the value of a keyword such as minimum, or nil.
func (n *jsonNode) number(key string) *big.Rat {
	text, ok := n.keywords.values[key].(json.Number)
	if !ok {
		return nil
	}
	return exact(text)
}
