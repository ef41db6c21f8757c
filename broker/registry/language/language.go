// Package language says what the registry's state machine needs to know about the languages of schemas.
// Package format implements it for Avro, Protobuf and JSON Schema.
//
// The two are separate because users compile the simulator, and with it the state machine, into their
// tests. Those must not link the libraries that format needs.
//
// This package is not a stable API.
package language

// Type is the language of a schema, under its name in Confluent's API.
type Type string

// The types of schemas.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// The limits on what a schema refers to.
const (
	// MaxTotalBytes limits the texts of a schema and of all that it refers to, directly or not.
	MaxTotalBytes = 16 << 20
	// MaxParts limits their parts, such as JSON values. The memory that parsing takes follows from
	// the parts, not from the bytes.
	MaxParts = 40_000
	// MaxReferences limits how many schemas a schema refers to, directly or not.
	MaxReferences = 1000
)

// Parser parses a schema, given the schemas that it refers to directly, which the same parser has
// returned. It is a pure function.
type Parser func(t Type, text string, references []Reference) (Schema, error)

// Reference is a schema that another one uses under a name.
type Reference struct {
	Name   string
	Schema Schema
}

// Schema is a valid schema. It never changes.
type Schema interface {
	// Text returns the text that the registry stores.
	Text() string
	// Canonical returns a text that is equal for two schemas if they differ only in spelling.
	Canonical() string
	// Normalized is like Canonical, but also sorts whatever has no meaningful order.
	Normalized() string
	// Parts returns how much of MaxParts the schema takes, without its references.
	Parts() int
	// Resolved returns the text with the types of its references written out, or an error if the
	// language has no such form.
	Resolved() (string, error)
	// CannotRead returns the reasons why this schema cannot read all data of a writer's schema, which
	// the same parser has returned. No reason means that it can.
	CannotRead(writer Schema) []string
}
