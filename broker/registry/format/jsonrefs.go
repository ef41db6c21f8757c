package format

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// jsonPlace says where an object stands that is a schema.
type jsonPlace struct {
	draft int
	base  *url.URL // what its $ref is relative to
}

// jsonLinker resolves the references of one JSON Schema.
type jsonLinker struct {
	schema     *Schema
	references []Reference
	validate   func(n *jsonNode, scalars *object) error // nil for a schema that is known to be valid

	resources      map[string]any // documents and schemas with an id, by URL; anchors, by URL with fragment
	places         map[*object]jsonPlace
	dynamicAnchors map[string]int // how often each is defined; "" is $recursiveAnchor
	nodes          map[*object]*jsonNode
	queue          []*jsonNode // the values of nodes, in the order of their discovery
}

func newJSONLinker(s *Schema) *jsonLinker {
	return &jsonLinker{
		schema: s, references: s.allReferences(),
		resources: map[string]any{}, places: map[*object]jsonPlace{},
		dynamicAnchors: map[string]int{}, nodes: map[*object]*jsonNode{},
	}
}

// addDocument indexes the text of a schema under a URL.
func (l *jsonLinker) addDocument(s *Schema, at *url.URL) any {
	tree, _, _ := readJSON(s.canonical) // Parse has written it
	l.resources[at.String()] = tree
	l.index(tree, jsonPlace{draft: 7, base: at}, true)
	return tree
}

// index records the places, ids and anchors of a schema and its subschemas.
func (l *jsonLinker) index(value any, place jsonPlace, isRoot bool) {
	o, ok := value.(*object)
	if !ok || l.places[o].base != nil {
		return
	}
	for part := range strings.SplitSeq(o.text("$schema"), "/") {
		if jsonDrafts[part] != 0 && (isRoot || o.has("$id") || o.has("id")) {
			place.draft = jsonDrafts[part]
		}
	}
	id := o.text("$id")
	if place.draft == 4 {
		id = o.text("id")
	}
	anchors := []string{o.text("$anchor"), o.text("$dynamicAnchor")}
	if at, err := resolveURL(place.base, id); err == nil && id != "" && (place.draft >= 2019 || !o.has("$ref")) {
		anchors = append(anchors, at.Fragment)
		at.Fragment = ""
		place.base = at
		l.addResource(at.String(), o)
	}
	for _, anchor := range anchors {
		if anchor != "" {
			l.addResource(place.base.String()+"#"+anchor, o)
		}
	}
	if o.has("$dynamicAnchor") || o.has("$recursiveAnchor") {
		l.dynamicAnchors[o.text("$dynamicAnchor")]++
	}
	l.places[o] = place
	for _, key := range o.keys {
		for _, sub := range subschemas(key, o.values[key]) {
			l.index(sub, place, false)
		}
	}
}

func (l *jsonLinker) addResource(name string, o *object) {
	if l.resources[name] == nil {
		l.resources[name] = o
	}
}

func resolveURL(base *url.URL, text string) (*url.URL, error) {
	at, err := base.Parse(text)
	if err != nil {
		return nil, err
	}
	if len(at.String()) > maxNameBytes {
		return nil, fmt.Errorf("%w: a URL has more than %d bytes", ErrLimit, maxNameBytes)
	}
	return at, nil
}

// resolve returns the schema that a $ref points at.
func (l *jsonLinker) resolve(in *object, key string) (any, error) {
	ref := in.text(key)
	from := l.places[in]
	at, err := resolveURL(from.base, ref)
	if err != nil {
		return nil, err
	}
	// The library resolves URLs in its own way, so it gets them resolved.
	if !strings.HasPrefix(ref, "#") {
		in.set(key, at.String())
	}
	fragment := at.Fragment
	at.Fragment = ""
	name, _, _ := strings.Cut(ref, "#")
	value := l.document(at, name, from.base)
	if value == nil && at.Host == "json-schema.org" {
		return true, nil // a metaschema, for data that is itself a schema
	}
	if value == nil {
		return nil, errors.New("the schema has no reference with that name, and the registry fetches no URLs")
	}
	if o, ok := value.(*object); ok && fragment != "" && fragment[0] != '/' {
		value = l.resources[l.places[o].base.String()+"#"+fragment]
		fragment = ""
	}
	for _, step := range strings.Split(fragment, "/")[1:] {
		switch parent := value.(type) {
		case *object:
			if place, ok := l.places[parent]; ok {
				from = place
			}
			value = parent.values[strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")]
		case []any:
			value = nil
			if i, err := strconv.Atoi(step); err == nil && i >= 0 && i < len(parent) {
				value = parent[i]
			}
		default:
			value = nil
		}
	}
	if value == nil {
		return nil, errors.New("nothing is defined there")
	}
	l.index(value, from, false) // it may stand under a keyword that no draft knows
	return value, nil
}

// document returns the document with a URL, or nil. The name is the URL as the $ref spells it.
func (l *jsonLinker) document(at *url.URL, name string, base *url.URL) any {
	if value := l.resources[at.String()]; value != nil {
		return value
	}
	found := slices.IndexFunc(l.references, func(r Reference) bool { return r.Name == name })
	if found < 0 {
		found = slices.IndexFunc(l.references, func(r Reference) bool {
			named, err := resolveURL(base, r.Name)
			return err == nil && named.String() == at.String() || r.Schema.jsonID == at.String()
		})
	}
	if found >= 0 {
		// A reference is indexed once, however many URLs lead to it.
		key := "reference " + l.references[found].Name
		if l.resources[key] == nil {
			l.resources[key] = l.addDocument(l.references[found].Schema, at)
		}
		l.resources[at.String()] = l.resources[key]
	}
	return l.resources[at.String()]
}
