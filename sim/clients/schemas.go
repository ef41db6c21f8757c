package clients

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/registry/language"
)

// schemaForm is the text of every simulated schema. It lacks the type of one field, and the number of another.
const schemaForm = `{"type":"record","name":"R","fields":[{"name":"a","type":%q},{"name":"f%d","type":"int","default":0}]}`

// simpleSchema is an Avro record in schemaForm. The simulator parses these itself, so that users' tests link no
// schema library. TestSimpleSchemasAreJudgedAsByANode compares it with the parser of real nodes.
type simpleSchema struct {
	kind   string // "long" or "boolean"
	number int64
}

// parseSimpleSchema is the language.Parser of the simulated keepers. It refuses every text in another form.
func parseSimpleSchema(t language.Type, text string, references []language.Reference) (language.Schema, error) {
	var s simpleSchema
	_, err := fmt.Sscanf(text, schemaForm, &s.kind, &s.number)
	if err != nil || s.Text() != text || t != language.Avro || len(references) > 0 {
		return nil, fmt.Errorf("the simulator has not made the schema %.200q", text)
	}
	return s, nil
}

func (s simpleSchema) Text() string              { return fmt.Sprintf(schemaForm, s.kind, s.number) }
func (s simpleSchema) Canonical() string         { return s.Text() }
func (s simpleSchema) Normalized() string        { return s.Text() }
func (s simpleSchema) Parts() int                { return 1 }
func (s simpleSchema) Resolved() (string, error) { return s.Text(), nil }

// CannotRead compares only the first field, because the second has a default.
func (s simpleSchema) CannotRead(writer language.Schema) []string {
	if written := writer.(simpleSchema).kind; written != s.kind {
		return []string{fmt.Sprintf("the field a is a %s, but was written as a %s", s.kind, written)}
	}
	return nil
}
