package format

import (
	"errors"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// JSON returns a JSON Schema in the form that validates data, or nil for a schema of another type.
func (s *Schema) JSON() *jsonschema.Schema { return s.json }

func (s *Schema) parseJSON() error {
	tree, _, err := readJSON(s.text)
	if err != nil {
		return err
	}
	s.canonical = writeJSON(tree, false)
	s.normalized = writeJSON(tree, true)
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft7)
	c.UseLoader(jsonschema.SchemeURLLoader{})
	for _, r := range append(s.allReferences(), Reference{"schema", s}) {
		doc, err := jsonschema.UnmarshalJSON(strings.NewReader(r.Schema.canonical))
		if err := errors.Join(err, c.AddResource("registry:///"+r.Name, doc)); err != nil {
			return err
		}
	}
	s.json, err = c.Compile("registry:///schema")
	return err
}
