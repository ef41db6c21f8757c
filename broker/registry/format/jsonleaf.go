package format

import (
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// compareLeaves compares the keywords that apply to the types which the writer allows.
func (c *jsonCheck) compareLeaves(r, w jsonView) {
	c.compareValues(r, w)
	if w.only&jsonNumber != 0 {
		c.compareNumbers(r, w)
	}
	if w.only&jsonString != 0 {
		c.compareSizes(r, w, "Length")
		c.requireEqual(r, w, "pattern", "PATTERN")
		c.requireEqual(r, w, "format", "FORMAT")
	}
	if w.only&jsonArray != 0 {
		c.compareSizes(r, w, "Items")
		c.compareItems(r.jsonNode, w.jsonNode)
		c.compareContains(r.jsonNode, w.jsonNode)
	}
	if w.only&jsonObject != 0 {
		c.compareSizes(r, w, "Properties")
		c.compareRequired(r.jsonNode, w.jsonNode)
		c.compareProperties(r.jsonNode, w.jsonNode)
		c.compareDependencies(r.jsonNode, w.jsonNode)
		c.descend("/propertyNames", whole(r.sub("propertyNames")), view(w.sub("propertyNames"), jsonString))
	}
	if r.keywords.has("not") {
		excluded := view(r.sub("not"), w.only)
		if !c.disjoint(excluded, w, 0) && !(w.keywords.has("not") && c.try(whole(w.sub("not")), excluded)) {
			c.fail("NOT_TYPE_EXTENDED", `the reader's "not" excludes values that the writer may allow`)
		}
	}
	if r.keywords.has("if") {
		if !w.keywords.has("if") || !c.equivalent(r.sub("if"), w.sub("if")) {
			c.fail(undecided, `the reader has an "if" that the writer does not have`)
			return
		}
		c.descend("/then", whole(r.sub("then")), view(w.sub("then"), w.only))
		c.descend("/else", whole(r.sub("else")), view(w.sub("else"), w.only))
	}
}

func (c *jsonCheck) equivalent(a, b *jsonNode) bool {
	return c.try(whole(a), whole(b)) && c.try(whole(b), whole(a))
}

func (c *jsonCheck) compareValues(r, w jsonView) {
	if r.values == nil {
		return
	}
	if w.values == nil {
		if w.only != jsonNull {
			c.fail("ENUM_ARRAY_NARROWED", "the reader allows only listed values, and the writer any of type %s", w.only)
		}
		return
	}
	c.spend(len(w.values))
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(w.values)), func(key string) bool {
		return r.values[key] != 0 || w.values[key]&w.only == 0
	})
	if len(missing) > 0 {
		c.fail("ENUM_ARRAY_NARROWED", "the reader does not allow the writer's %s", strings.Join(missing, ", "))
	}
}

// bound is a lower or upper limit.
type bound struct {
	value     *big.Rat // nil for none
	exclusive bool
	keyword   string
}

// The sides of a bound.
const (
	lower = 1
	upper = -1
)

// tighter reports whether a bound excludes a value that another allows.
func (b bound) tighter(other bound, side int) bool {
	if b.value == nil || other.value == nil {
		return b.value != nil
	}
	order := b.value.Cmp(other.value) * side
	return order > 0 || order == 0 && b.exclusive && !other.exclusive
}

// bound returns the tighter of a node's inclusive and exclusive bound.
func (n *jsonNode) bound(inclusive, exclusive string, side int) bound {
	a := bound{n.number(inclusive), n.keywords.values[exclusive] == true, inclusive} // draft 4 has a flag
	b := bound{n.number(exclusive), true, exclusive}
	if b.tighter(a, side) {
		return b
	}
	return a
}

func (c *jsonCheck) compareBounds(r, w jsonView, inclusive, exclusive string, side int) {
	ours := r.bound(inclusive, exclusive, side)
	theirs := w.bound(inclusive, exclusive, side)
	noSizeIsLess := exclusive == "" && side == lower && ours.value != nil && ours.value.Sign() == 0
	if !ours.tighter(theirs, side) || noSizeIsLess {
		return
	}
	code := strings.ToUpper(capital.ReplaceAllString(ours.keyword, "_$0"))
	limit := r.keywords.values[ours.keyword]
	if theirs.value == nil {
		c.fail(code+"_ADDED", "the reader has the %s %v, and the writer has none", ours.keyword, limit)
		return
	}
	change := "_INCREASED"
	if side == upper {
		change = "_DECREASED"
	}
	c.fail(code+change, "the reader's %s %v is stricter than the writer's %s %v", ours.keyword, limit,
		theirs.keyword, w.keywords.values[theirs.keyword])
}

var capital = regexp.MustCompile("[A-Z]")

func (c *jsonCheck) compareSizes(r, w jsonView, of string) {
	c.compareBounds(r, w, "min"+of, "", lower)
	c.compareBounds(r, w, "max"+of, "", upper)
}

func (c *jsonCheck) compareNumbers(r, w jsonView) {
	c.compareBounds(r, w, "minimum", "exclusiveMinimum", lower)
	c.compareBounds(r, w, "maximum", "exclusiveMaximum", upper)
	ours := r.number("multipleOf")
	if ours == nil {
		return
	}
	divides := func(n *big.Rat) bool { return n != nil && new(big.Rat).Quo(n, ours).IsInt() }
	if !divides(w.number("multipleOf")) && (w.only&jsonFraction != 0 || !divides(big.NewRat(1, 1))) {
		c.fail("MULTIPLE_OF_CHANGED", "the writer allows numbers that are no multiple of %v", r.keywords.values["multipleOf"])
	}
}

func (c *jsonCheck) requireEqual(r, w jsonView, key, code string) {
	switch ours := r.keywords.text(key); {
	case ours == "" || ours == w.keywords.text(key):
	case w.keywords.has(key):
		c.fail(code+"_CHANGED", "cannot tell whether the reader's %s %q allows all that the writer's %q does",
			key, ours, w.keywords.text(key))
	default:
		c.fail(code+"_ADDED", "the reader has the %s %q, and the writer has none", key, ours)
	}
}

// items returns the schemas of an array's first items, and that of the rest.
func (n *jsonNode) items() (first []*jsonNode, rest *jsonNode) {
	keys := []string{"items", "unevaluatedItems"}
	first = n.subs["prefixItems"]
	if typeOf(n.keywords.values["items"]) == jsonArray {
		keys[0] = "additionalItems"
		first = n.subs["items"]
	}
	if n.opaque != "" {
		keys = keys[:1]
	}
	return first, n.sub(keys...)
}

// additional returns the schema of the properties that a node neither names nor matches.
func (n *jsonNode) additional() *jsonNode {
	if n.opaque != "" {
		return n.sub("additionalProperties")
	}
	return n.sub("additionalProperties", "unevaluatedProperties")
}

func (c *jsonCheck) compareItems(r, w *jsonNode) {
	if r.keywords.values["uniqueItems"] == true && w.keywords.values["uniqueItems"] != true {
		c.fail("UNIQUE_ITEMS_ADDED", "the reader requires unique items, and the writer does not")
	}
	ours, ourRest := r.items()
	theirs, theirRest := w.items()
	for i := range max(len(ours), len(theirs)) {
		step := "/items/" + strconv.Itoa(i)
		switch {
		case i >= len(theirs):
			c.compareAdded(step, "ITEM", ours[i], theirRest)
		case i >= len(ours):
			c.compareRemoved(step, "ITEM", ourRest, theirs[i])
		default:
			c.descend(step, whole(ours[i]), whole(theirs[i]))
		}
	}
	c.compareRest("/items", "ITEMS", ourRest, theirRest)
}

func (c *jsonCheck) compareContains(r, w *jsonNode) {
	if !r.keywords.has("contains") {
		return
	}
	sameCounts := r.outline("minContains") == w.outline("minContains") && r.outline("maxContains") == w.outline("maxContains")
	if !sameCounts || !w.keywords.has("contains") || !c.equivalent(r.sub("contains"), w.sub("contains")) {
		c.fail(undecided, `the reader has a "contains" that the writer does not have`)
	}
}

// compareAdded compares a property or item that only the reader names with the writer's rule for others.
func (c *jsonCheck) compareAdded(step, what string, ours, theirs *jsonNode) {
	if theirs != anything {
		c.descend(step, whole(ours), whole(theirs))
	} else if !c.try(whole(ours), whole(theirs)) {
		c.failAt(step, what+"_ADDED_TO_OPEN_CONTENT_MODEL",
			"only the reader describes this %s, and the writer's open content model allows any value for it", strings.ToLower(what))
	}
}

// compareRemoved compares a property or item that only the writer names with the reader's rule for others.
func (c *jsonCheck) compareRemoved(step, what string, ours, theirs *jsonNode) {
	if ours != nothing {
		c.descend(step, whole(ours), whole(theirs))
	} else if theirs.types != 0 {
		c.failAt(step, what+"_REMOVED_FROM_CLOSED_CONTENT_MODEL",
			"only the writer describes this %s, and the reader's closed content model forbids it", strings.ToLower(what))
	}
}

// compareRest compares the rules for the properties or items that neither side names.
func (c *jsonCheck) compareRest(step, what string, ours, theirs *jsonNode) {
	if ours != nothing {
		c.descend(step, whole(ours), whole(theirs))
	} else if theirs.types != 0 {
		c.failAt(step, "ADDITIONAL_"+what+"_REMOVED", "the writer allows further %s, and the reader does not", strings.ToLower(what))
	}
}

func (c *jsonCheck) compareRequired(r, w *jsonNode) {
	for _, name := range c.lacking(r.keywords, w.keywords, "required") {
		// Confluent's rule: its deserializers fill in the default before they validate.
		property := r.member("properties", name)
		if property == nil || !property.source.has("default") && !property.target().source.has("default") {
			c.fail("REQUIRED_ATTRIBUTE_ADDED", "the reader requires the property %q and has no default for it, "+
				"but the writer may leave it out", name)
		}
	}
}

// lacking returns the names that one object lists under a key, and another does not.
func (c *jsonCheck) lacking(ours, theirs *object, key string) []string {
	wanted, _ := stringsAt(ours, key)
	present, _ := stringsAt(theirs, key)
	c.spend(len(wanted) + len(present))
	slices.Sort(present)
	return slices.DeleteFunc(wanted, func(name string) bool {
		_, found := slices.BinarySearch(present, name)
		return found
	})
}

func (c *jsonCheck) compareProperties(r, w *jsonNode) {
	const named, matched = "properties", "patternProperties"
	for _, name := range r.members(named).keys {
		if theirs := w.member(named, name); theirs != nil {
			c.descend("/properties/"+name, whole(r.member(named, name)), whole(theirs))
		} else {
			c.compareAdded("/properties/"+name, "PROPERTY", r.member(named, name), c.property(w, name))
		}
	}
	for _, text := range r.members(matched).keys {
		c.comparePattern(text, r.member(matched, text), w)
	}
	for _, name := range w.members(named).keys {
		if r.member(named, name) == nil && c.firstMatch(r, name) == nil {
			c.compareRemoved("/properties/"+name, "PROPERTY", r.additional(), w.member(named, name))
		}
	}
	for _, text := range w.members(matched).keys {
		if r.member(matched, text) == nil {
			c.compareRemoved("/patternProperties/"+text, "PROPERTY", r.additional(), w.member(matched, text))
		}
	}
	c.compareRest("/additionalProperties", "PROPERTIES", r.additional(), w.additional())
}

// comparePattern compares one of the reader's patternProperties with all of the writer that it may match.
func (c *jsonCheck) comparePattern(text string, ours, w *jsonNode) {
	step := "/patternProperties/" + text
	if theirs := w.member("patternProperties", text); theirs != nil {
		c.descend(step, whole(ours), whole(theirs))
		return
	}
	for _, name := range w.members("properties").keys {
		if _, maybe := c.matches(text, name); maybe {
			c.descend(step, whole(ours), whole(w.member("properties", name)))
		}
		if c.exhausted() {
			return
		}
	}
	for _, theirs := range w.subs["patternProperties"] {
		c.descend(step, whole(ours), whole(theirs))
	}
	c.compareAdded(step, "PROPERTY", ours, w.additional())
}

// property returns a schema that the property with a name satisfies.
func (c *jsonCheck) property(n *jsonNode, name string) *jsonNode {
	if named := n.member("properties", name); named != nil {
		return named
	}
	if matched := c.firstMatch(n, name); matched != nil {
		return matched
	}
	if slices.ContainsFunc(n.members("patternProperties").keys, func(text string) bool {
		_, maybe := c.matches(text, name)
		return maybe
	}) {
		return anything
	}
	return n.additional()
}

// firstMatch returns the first of the patternProperties that is known to apply to a name, or nil.
func (c *jsonCheck) firstMatch(n *jsonNode, name string) *jsonNode {
	for _, text := range n.members("patternProperties").keys {
		if surely, _ := c.matches(text, name); surely || c.exhausted() {
			return n.member("patternProperties", text)
		}
	}
	return nil
}

// matches reports whether a pattern surely matches a name, and whether it may.
func (c *jsonCheck) matches(text, name string) (surely, maybe bool) {
	// A repetition such as {1000} makes the program that much longer than its text.
	size := len(text) + 1000*strings.Count(text, "{")
	if c.patterns[text] == nil && c.spend(10*size) {
		c.patterns[text] = newPattern(text)
	}
	if !c.spend(1+size*len(name)/1000) || c.patterns[text].compiled == nil {
		return false, true
	}
	surely = c.patterns[text].MatchString(name)
	return surely, surely
}

func (c *jsonCheck) compareDependencies(r, w *jsonNode) {
	for _, key := range []string{"dependencies", "dependentRequired", "dependentSchemas"} {
		ours := r.members(key)
		for _, name := range ours.keys {
			step := "/" + key + "/" + name
			isNames := typeOf(ours.values[name]) == jsonArray
			// Draft 2019-09 split the first keyword into the other two.
			theirs := w.members("dependentSchemas")
			if isNames {
				theirs = w.members("dependentRequired")
			}
			if w.members("dependencies").has(name) && (key == "dependencies" || !theirs.has(name)) {
				theirs = w.members("dependencies")
			}
			if !isNames {
				c.descend(step, whole(r.member(key, name)), view(nodeOf(w.nodes, theirs.values[name]), jsonObject))
			} else if missing := c.lacking(ours, theirs, name); len(missing) > 0 {
				c.failAt(step, "DEPENDENCY_ARRAY_EXTENDED", "with this property the reader requires %q, and the writer does not", missing)
			}
		}
	}
}
