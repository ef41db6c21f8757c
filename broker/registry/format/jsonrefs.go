package format

import (
	"cmp"
	"errors"
	"net/url" //detvet:allow world it only parses URLs
	"path"
	"slices"
	"strconv"
	"strings"
)

// jsonPlace says where an object stands that is a schema.
type jsonPlace struct {
	draft int
	base  *url.URL // what its $ref is relative to
	root  *object  // the schema that has this URL
}

// jsonLinker resolves the references of one JSON Schema.
type jsonLinker struct {
	schema     *Schema
	references map[string]*Schema // by name, and by the other URLs that may mean them
	documents  map[*Schema]any
	validate   func(n *jsonNode, scalars *object) error // nil for a schema that is known to be valid

	resources      map[string]any // documents and schemas with an id, by URL; anchors, by URL with fragment
	places         map[*object]jsonPlace
	dynamicAnchors map[string]int // how often each is defined; "" is $recursiveAnchor
	nodes          map[*object]*jsonNode
	queue          []*jsonNode // the values of nodes, in the order of their discovery
}

func newJSONLinker(s *Schema) *jsonLinker {
	l := &jsonLinker{
		schema: s, references: map[string]*Schema{}, documents: map[*Schema]any{},
		resources: map[string]any{}, places: map[*object]jsonPlace{},
		dynamicAnchors: map[string]int{}, nodes: map[*object]*jsonNode{},
	}
	all := s.allReferences()
	id, _ := url.Parse(s.jsonID)
	for _, r := range slices.Backward(all) {
		l.references[r.Schema.jsonID] = r.Schema
		l.references[path.Clean(r.Name)] = r.Schema
		if at, err := resolveURL(cmp.Or(id, &url.URL{}), r.Name); err == nil {
			l.references[at.String()] = r.Schema
		}
	}
	for _, r := range all {
		l.references[r.Name] = r.Schema
	}
	return l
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
	if isRoot {
		place.root = o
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
		if id[0] != '#' {
			place.base = at
			place.root = o
		}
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
	return at, checkNameLength(at.String())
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
	var value any = from.root
	if name != "" {
		value = l.document(at, name)
	}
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
func (l *jsonLinker) document(at *url.URL, name string) any {
	key := at.String()
	reference := cmp.Or(l.references[name], l.references[path.Clean(name)], l.references[key])
	if l.resources[key] == nil && reference != nil {
		// A reference is indexed once, however many URLs lead to it.
		if l.documents[reference] == nil {
			l.documents[reference] = l.addDocument(reference, at)
		}
		l.resources[key] = l.documents[reference]
	}
	return l.resources[key]
}
