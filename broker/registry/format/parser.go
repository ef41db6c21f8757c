package format

import "github.com/reprise-mq/reprise/broker/registry/language"

// Parser is [Parse] as a [language.Parser]. Each schema that it returns is a *[Schema].
func Parser(t Type, text string, references []language.Reference) (language.Schema, error) {
	var own []Reference
	for _, r := range references {
		own = append(own, Reference{Name: r.Name, Schema: r.Schema.(*Schema)})
	}
	parsed, err := Parse(t, text, own)
	if err != nil {
		return nil, err
	}
	return parsed, nil
}

// Resolved implements [language.Schema]. Only Avro has such a form.
func (s *Schema) Resolved() (string, error) {
	whole, err := s.Avro()
	if err != nil {
		return "", err
	}
	return whole.String(), nil
}

// CannotRead implements [language.Schema] with [Check].
func (s *Schema) CannotRead(writer language.Schema) []string { return Check(s, writer.(*Schema)) }
