package format

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonBase is the URL of a schema that has no $id.
const jsonBase = "registry:///"

// jsonDrafts has the drafts by the part of $schema that names them. As in Confluent's registry, any
// other schema is of draft 7.
var jsonDrafts = map[string]int{"draft-04": 4, "draft-06": 6, "draft-07": 7, "2019-09": 2019, "2020-12": 2020}

var jsonMetaschemas = map[int]*jsonschema.Draft{
	4: jsonschema.Draft4, 6: jsonschema.Draft6, 7: jsonschema.Draft7, 2019: jsonschema.Draft2019, 2020: jsonschema.Draft2020,
}

// JSON returns a JSON Schema in the form that validates data. Each call builds it anew. A pattern
// that Go's regular expressions cannot express, such as a lookahead, matches every string.
func (s *Schema) JSON() (*jsonschema.Schema, error) {
	if s.kind != JSON {
		return nil, fmt.Errorf("the schema is of type %s, not JSON", s.kind)
	}
	l := newJSONLinker(s)
	if _, err := l.link(); err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(l) // the default reads files
	c.UseRegexpEngine(func(text string) (jsonschema.Regexp, error) { return newPattern(text), nil })
	return c.Compile(jsonBase)
}

func (s *Schema) parseJSON() error {
	tree, commented, err := readJSON(s.text)
	if err != nil {
		return err
	}
	if commented {
		return errors.New("the schema is not JSON: it has a comment")
	}
	if err := checkNumbers(tree); err != nil {
		return err
	}
	s.canonical = writeJSON(tree, false)
	s.normalized = writeJSON(tree, true)
	if o, ok := tree.(*object); ok {
		s.jsonID = strings.TrimSuffix(cmp.Or(o.text("$id"), o.text("id")), "#")
	}
	// The library judges each subschema by the metaschema. Its own linking takes quadratic time.
	c := jsonschema.NewCompiler()
	c.UseRegexpEngine(func(text string) (jsonschema.Regexp, error) { return &pattern{text: text}, checkPattern(text) })
	l := newJSONLinker(s)
	valid := map[string]bool{}
	l.validate = func(n *jsonNode, scalars *object) error {
		for _, text := range n.members("patternProperties").keys {
			if err := checkPattern(text); err != nil {
				return err
			}
		}
		key := strconv.Itoa(n.draft) + writeJSON(scalars, false)
		if valid[key] {
			return nil
		}
		valid[key] = true
		return firstCause(c.MustCompile(jsonMetaschemas[n.draft].String()).Validate(l.plain(scalars)))
	}
	_, err = l.link()
	return err
}

// firstCause picks one of the causes of a failed validation, and always the same one.
func firstCause(err error) error {
	var failure *jsonschema.ValidationError
	if !errors.As(err, &failure) {
		return err
	}
	if len(failure.Causes) == 0 {
		return errors.New(strings.TrimPrefix(failure.Error(), "at "))
	}
	var messages []string
	for _, cause := range failure.Causes {
		messages = append(messages, firstCause(cause).Error())
	}
	return errors.New(slices.Max(messages))
}

// checkNumbers refuses numbers such as 1e999999, on which exact arithmetic would take very long.
func checkNumbers(value any) (err error) {
	const maxDigits, maxExponent = 400, 400
	switch value := value.(type) {
	case json.Number:
		digits, exponent, _ := strings.Cut(strings.ToLower(string(value)), "e")
		power, _ := strconv.Atoi(exponent) // the nearest int, if it is out of range
		if len(digits) > maxDigits || power > maxExponent || power < -maxExponent {
			return fmt.Errorf("%w: the number %s has more than %d digits, or an exponent beyond %d",
				ErrLimit, value, maxDigits, maxExponent)
		}
	case []any:
		for i := 0; i < len(value) && err == nil; i++ {
			err = checkNumbers(value[i])
		}
	case *object:
		for i := 0; i < len(value.keys) && err == nil; i++ {
			err = checkNumbers(value.values[value.keys[i]])
		}
	}
	return err
}

var unicodeEscape = regexp.MustCompile(`\\u([0-9a-fA-F]{4})`)

// pattern is a regular expression of a schema.
type pattern struct {
	text     string
	compiled *regexp.Regexp // nil if it uses what Go's regular expressions lack
}

// newPattern compiles any expression that checkPattern accepts.
func newPattern(text string) *pattern {
	compiled, _ := regexp.Compile(unicodeEscape.ReplaceAllString(text, `\x{$1}`))
	return &pattern{text, compiled}
}

// checkPattern refuses an expression that is wrong in every dialect.
func checkPattern(text string) error {
	if len(text) > maxPatternBytes {
		return fmt.Errorf("%w: a pattern has more than %d bytes", ErrLimit, maxPatternBytes)
	}
	wrong := []syntax.ErrorCode{syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrMissingBracket,
		syntax.ErrMissingRepeatArgument, syntax.ErrTrailingBackslash}
	// Unicode classes are right, and a few bytes of them cost the parser a large table.
	_, err := syntax.Parse(text, syntax.Perl&^syntax.UnicodeGroups)
	if failure, ok := errors.AsType[*syntax.Error](err); ok && slices.Contains(wrong, failure.Code) {
		return err
	}
	return nil
}

func (p *pattern) String() string            { return p.text }
func (p *pattern) MatchString(s string) bool { return p.compiled == nil || p.compiled.MatchString(s) }

// Load gives the library a document that link has found.
func (l *jsonLinker) Load(url string) (any, error) {
	if l.resources[url] == nil {
		return nil, errors.New("the schema has no such reference")
	}
	return l.plain(l.resources[url]), nil
}

// plain converts a value for the library. It leaves out of schemas what the metaschemas refuse but
// Confluent's registry accepts.
func (l *jsonLinker) plain(value any) any {
	switch value := value.(type) {
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = l.plain(item)
		}
		return items
	case *object:
		place, isSchema := l.places[value]
		if isSchema {
			value = tidy(value, place.draft)
		}
		members := map[string]any{}
		for _, key := range value.keys {
			members[key] = l.plain(value.values[key])
		}
		return members
	}
	return value
}

// tidy returns a schema without its documentation, without repetitions in its lists, and with the
// official name of its draft.
func tidy(o *object, draft int) *object {
	tidied := newObject()
	for _, key := range o.keys {
		value := o.values[key]
		list, isList := value.([]any)
		switch {
		case key == "title" || key == "description" || key == "examples" || key == "required" && isList && len(list) == 0:
			continue
		case key == "$schema":
			value = jsonMetaschemas[draft].String()
		case isList && (key == "enum" || key == "required" || key == "type"):
			seen := map[string]bool{}
			value = slices.DeleteFunc(slices.Clone(list), func(item any) bool {
				key := valueKey(item)
				repeated := seen[key]
				seen[key] = true
				return repeated
			})
		}
		tidied.set(key, value)
	}
	return tidied
}
