package format

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// jsonView is a schema, limited to values of some types.
type jsonView struct {
	*jsonNode
	only jsonTypes
}

func view(n *jsonNode, only jsonTypes) jsonView { return jsonView{n.target(), only & n.types} }
func whole(n *jsonNode) jsonView                { return view(n, jsonAny) }

// jsonCheck proves that every value that is valid for a writer is valid for a reader. It may overlook
// a constraint of the writer, which can only make it refuse, but never one of the reader. This file
// takes conjunctions and unions apart, and jsonleaf.go compares the other keywords.
type jsonCheck struct {
	search[jsonView]
	same     search[*jsonNode] // whether two schemas are written alike
	tags     map[*jsonNode]map[string][]int
	apart    map[[2]jsonView]bool
	patterns map[string]*pattern
}

func checkJSON(v *verdict, reader, writer *Schema) {
	// Parse has linked both before. The graphs are not kept, because they are far larger than the texts.
	r, _ := newJSONLinker(reader).link()
	w, _ := newJSONLinker(writer).link()
	c := jsonCheck{tags: map[*jsonNode]map[string][]int{}, apart: map[[2]jsonView]bool{}, patterns: map[string]*pattern{}}
	c.search = newSearch(v, c.compare)
	c.same = newSearch(v, c.compareTexts)
	c.run("#", whole(r), whole(w))
}

func (c *jsonCheck) compare(r, w jsonView) {
	switch {
	case w.only == 0 || r.jsonNode == anything:
	case w.only&^r.only != 0:
		c.failTypes(r, w)
	case r.opaque != "":
		c.compareOpaque(r, w)
	case r.all != nil:
		c.compareParts(r, w)
	case w.all != nil:
		c.compareWithParts(r, w, 0)
	case r.branches != nil:
		c.compareUnion(r, w)
	case w.branches != nil:
		for _, branch := range w.branches {
			c.descend("", r, view(branch, w.only))
		}
	case c.spend(r.steps + w.steps):
		c.compareLeaves(r, w)
	}
}

func (c *jsonCheck) failTypes(r, w jsonView) {
	code := "TYPE_CHANGED"
	if r.branches != nil {
		code = "SUM_TYPE_NARROWED"
	} else if w.only&r.only != 0 {
		code = "TYPE_NARROWED"
	}
	c.fail(code, "the writer allows values of type %s that the reader does not", w.only&^r.only)
}

// compareOpaque handles a reader with a keyword that the check cannot reason about.
func (c *jsonCheck) compareOpaque(r, w jsonView) {
	if !c.same.try(r.jsonNode, w.jsonNode) {
		c.fail(undecided, "the reader has %s, and differs from the writer here", r.opaque)
	}
}

// compareTexts fails unless two schemas have the same keywords with the same values.
func (c *jsonCheck) compareTexts(a, b *jsonNode) {
	c.spend(a.steps + b.steps)
	// Where a dynamic reference leads depends on the schemas around it.
	dynamic := strings.HasPrefix(a.opaque, "$") || strings.HasPrefix(b.opaque, "$")
	c.same.failed = dynamic || a.types != b.types || a.draft != b.draft || len(a.keywords.keys) != len(b.keywords.keys)
	for _, key := range a.keywords.keys {
		if !b.keywords.has(key) || a.outline(key) != b.outline(key) || len(a.subs[key]) != len(b.subs[key]) {
			c.same.failed = true
		}
		for i := 0; i < len(a.subs[key]) && !c.same.failed; i++ {
			c.same.descend("", a.subs[key][i], b.subs[key][i])
		}
	}
}

// outline returns the value of a keyword without its subschemas.
func (n *jsonNode) outline(key string) string {
	value := n.keywords.values[key]
	switch holds := jsonKeywords[key].holds; {
	case holds == schemaMap:
		names := newObject()
		for _, name := range n.members(key).keys {
			dependents, _ := n.members(key).values[name].([]any)
			names.set(name, dependents)
		}
		return valueKey(names)
	case holds != noSchema || key[0] == '$':
		return valueKey(typeOf(value) == jsonArray)
	}
	return valueKey(value)
}

// compareParts handles a reader that is a conjunction.
func (c *jsonCheck) compareParts(r, w jsonView) {
	for i, part := range r.all {
		// Mostly the writer has the same part at the same place.
		if i < len(w.all) && c.try(whole(part), view(w.all[i], w.only)) {
			continue
		}
		if w.all != nil && part.target().all == nil && part.target().opaque == "" {
			c.compareWithParts(whole(part), w, min(i, len(w.all)-1))
		} else {
			c.descend("", whole(part), w)
		}
	}
}

// compareWithParts handles a writer that is a conjunction: one of its parts must be enough. If none is,
// the likely one gives the reasons.
func (c *jsonCheck) compareWithParts(r, w jsonView, likely int) {
	for _, part := range w.all {
		if c.try(r, view(part, w.only)) || c.exhausted() {
			return
		}
	}
	if r.branches != nil && w.all[likely].target().branches == nil {
		c.compareUnion(r, w)
		return
	}
	c.descend("", r, view(w.all[likely], w.only))
}

// compareUnion handles a reader that is a union.
func (c *jsonCheck) compareUnion(r, w jsonView) {
	sources := []jsonView{w}
	if w.branches != nil {
		sources = nil
		for _, branch := range w.branches {
			sources = append(sources, view(branch, w.only))
		}
	}
	matches := make([]int, len(sources))
	twins := map[int]int{} // for a reader's branch, the branch of the writer's oneOf that has all its values
	for k, source := range sources {
		matches[k] = c.findBranch(r, source, k)
		if i := matches[k]; i < 0 {
			c.splitOrRefuse(r, source, k)
		} else if r.exclusive && w.exclusive && c.try(source, view(r.branches[i], w.only)) {
			twins[i] = k
		}
		if c.failed {
			return
		}
	}
	if r.exclusive {
		c.checkExclusion(r, sources, matches, twins)
	}
}

// findBranch returns the index of a branch that can read a source, or -1.
func (c *jsonCheck) findBranch(r, source jsonView, likely int) int {
	reads := func(i int) bool {
		return c.spend(1) && source.only&^r.branches[i].types == 0 && c.try(whole(r.branches[i]), source)
	}
	if likely < len(r.branches) && reads(likely) {
		return likely
	}
	alike := c.tagsOf(r.jsonNode)[c.tag(source.jsonNode)]
	if at := slices.IndexFunc(alike, reads); at >= 0 {
		return alike[at]
	}
	for i := 0; i < len(r.branches) && !c.exhausted(); i++ {
		if reads(i) {
			return i
		}
	}
	return -1
}

// tagsOf indexes the branches of a union, so that two wide unions need not be compared pair by pair.
func (c *jsonCheck) tagsOf(union *jsonNode) map[string][]int {
	if c.tags[union] == nil {
		c.tags[union] = map[string][]int{}
		for i, branch := range union.branches {
			tag := c.tag(branch.target())
			c.tags[union][tag] = append(c.tags[union][tag], i)
		}
	}
	return c.tags[union]
}

// tag returns what usually tells a branch from the others, and survives changes of the branch.
func (c *jsonCheck) tag(n *jsonNode) string {
	parts := slices.Sorted(maps.Keys(n.values))
	required := n.required()
	for _, property := range n.subs["properties"] {
		if values := property.target().values; len(values) == 1 {
			parts = append(parts, slices.Sorted(maps.Keys(values))...)
		}
	}
	if n.parent == nil {
		parts = append(parts, n.step)
	}
	c.spend(len(parts) + n.steps + len(n.source.text("title"))/bytesPerStep)
	return strings.Join(slices.Concat(parts, required, []string{n.source.text("title")}), " ")
}

// splitOrRefuse handles a source that no single branch can read.
func (c *jsonCheck) splitOrRefuse(r, source jsonView, likely int) {
	lowest := source.only & -source.only
	switch {
	case c.exhausted():
		c.failed = true
	case source.branches != nil:
		c.descend("", r, source)
	case lowest != source.only:
		c.descend("", r, jsonView{source.jsonNode, lowest})
		c.descend("", r, jsonView{source.jsonNode, source.only &^ lowest})
	default:
		c.fail("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "no branch of the reader's union accepts all of the writer's values of type %s",
			source.only)
		// The nearest branch says what is wrong in detail.
		nearest := slices.IndexFunc(r.branches, func(branch *jsonNode) bool { return branch.types&lowest != 0 })
		if alike := c.tagsOf(r.jsonNode)[c.tag(source.jsonNode)]; len(alike) == 1 {
			nearest = alike[0]
		} else if likely < len(r.branches) && r.branches[likely].types&lowest != 0 {
			nearest = likely
		}
		c.descend(r.branchStep(nearest), whole(r.branches[nearest]), source)
	}
}

func (n *jsonNode) branchStep(i int) string {
	if n.exclusive {
		return "/oneOf/" + strconv.Itoa(i)
	}
	return "/anyOf/" + strconv.Itoa(i)
}

// checkExclusion makes sure that no value of the writer matches two branches of the reader's oneOf.
func (c *jsonCheck) checkExclusion(r jsonView, sources []jsonView, matches []int, twins map[int]int) {
	rivals := c.indexSources(sources)
	for i, branch := range r.branches {
		// The writer's own oneOf keeps the values of other sources out of a branch with a twin.
		if _, ok := twins[i]; ok {
			continue
		}
		candidates := rivals(branch.target())
		if !c.spend(len(candidates)) {
			return
		}
		for _, k := range candidates {
			if matches[k] >= 0 && matches[k] != i && !c.disjoint(whole(branch), sources[k], 0) {
				c.fail(undecided, "a value of the writer might match both branch %d and branch %d of the reader's oneOf, "+
					"and so be invalid; use anyOf, or give the branches a required property with different constants", matches[k], i)
				return
			}
		}
	}
}

// indexSources returns a function that lists the sources with which a branch might share a value. Wide
// unions usually have a discriminator: a required property with another constant in each branch.
func (c *jsonCheck) indexSources(sources []jsonView) func(branch *jsonNode) []int {
	discriminator := ""
	last := sources[len(sources)-1].jsonNode
	for _, name := range last.required() {
		if len(c.property(last, name).target().values) == 1 {
			discriminator = name
		}
	}
	constants := func(n *jsonNode) []string {
		values := c.property(n, discriminator).target().values
		c.spend(1 + len(values))
		return slices.Sorted(maps.Keys(values))
	}
	var all, others []int
	byConstant := map[string][]int{}
	for k, source := range sources {
		all = append(all, k)
		keys := constants(source.jsonNode)
		if source.only == jsonObject && len(keys) == 1 && slices.Contains(source.required(), discriminator) {
			byConstant[keys[0]] = append(byConstant[keys[0]], k)
		} else {
			others = append(others, k)
		}
	}
	return func(branch *jsonNode) []int {
		if keys := constants(branch); len(keys) == 1 {
			return slices.Concat(byConstant[keys[0]], others)
		}
		return all
	}
}

// disjoint reports whether it is certain that no value is valid for both of two schemas.
func (c *jsonCheck) disjoint(a, b jsonView, depth int) bool {
	const maxPropertyDepth = 3
	common := a.only & b.only
	c.spend(1)
	c.enter("")
	defer c.leave()
	if common == 0 || !c.spend(a.steps+b.steps) {
		return common == 0
	}
	if a.all == nil && a.branches == nil {
		a, b = b, a
	}
	if a.all != nil || a.branches != nil {
		pair := [2]jsonView{a, b}
		if _, known := c.apart[pair]; !known && c.spend(pairSteps) {
			c.apart[pair] = false
			apart := func(n *jsonNode) bool { return c.disjoint(view(n, common), b, depth) }
			c.apart[pair] = slices.ContainsFunc(a.all, apart) ||
				a.branches != nil && !slices.ContainsFunc(a.branches, func(n *jsonNode) bool { return !apart(n) })
		}
		return c.apart[pair]
	}
	if a.values != nil && b.values != nil {
		c.spend(len(a.values))
		return !slices.ContainsFunc(slices.Sorted(maps.Keys(a.values)), func(key string) bool { return b.values[key]&common != 0 })
	}
	if common != jsonObject || depth == maxPropertyDepth {
		return false
	}
	required := append(a.required(), b.required()...)
	c.spend(len(required))
	return slices.ContainsFunc(required, func(name string) bool {
		return c.disjoint(whole(c.property(a.jsonNode, name)), whole(c.property(b.jsonNode, name)), depth+1)
	})
}
