package histories

import (
	"fmt"
	"math"
)

// RegistryRequest says what a Registry operation asks of a schema registry.
type RegistryRequest uint8

// Values of RegistryRequest.
const (
	// RegisterSchema makes a schema the latest version of a subject, unless the subject has it already.
	RegisterSchema RegistryRequest = iota
	// LookUpSchema asks for the id and the version that a schema has in a subject.
	LookUpSchema
	// GetSchema asks for the schema of an id.
	GetSchema
	// ListVersions asks for the versions of a subject that are not deleted.
	ListVersions
	// DeleteVersion and DeleteSubject delete softly, or permanently what was deleted softly before.
	DeleteVersion
	DeleteSubject
	// SetLevel sets a subject's compatibility level, and GetLevel asks for it.
	SetLevel
	GetLevel
)

var registryRequestNames = [...]string{
	RegisterSchema: "register", LookUpSchema: "look_up", GetSchema: "get_schema", ListVersions: "list_versions",
	DeleteVersion: "delete_version", DeleteSubject: "delete_subject", SetLevel: "set_level", GetLevel: "get_level",
}

// String returns the name as it is written in a history.
func (r RegistryRequest) String() string { return name(registryRequestNames[:], int(r)) }

// Writes reports whether a request may change the registry.
func (r RegistryRequest) Writes() bool {
	return r == RegisterSchema || r == DeleteVersion || r == DeleteSubject || r == SetLevel
}

// RegistryCall is the request of a Registry operation. Fields that the request does not use are zero.
type RegistryCall struct {
	Request RegistryRequest
	Subject string
	// Schema is a number that stands for a schema, from 1 on. Two schemas are compatible if they have the same Family.
	Schema, Family int64
	// ID is what GetSchema asks for. With MayBeStale, the registry may return a schema that is deleted by now.
	ID         int64
	MayBeStale bool
	// Version is what DeleteVersion deletes.
	Version   int64
	Permanent bool
	// Level is what SetLevel sets. Only NONE allows incompatible schemas.
	Level string
}

// RegistryAnswer is the answer to a Registry operation. Fields that the request does not use are zero.
type RegistryAnswer struct {
	// Refused is the registry's error code if it has found nothing, or has rejected the change. Then all else is zero.
	Refused int64
	// ID and Version are the result of RegisterSchema and LookUpSchema, and Schema is that of GetSchema.
	ID, Version, Schema int64
	// Versions are those that ListVersions has found, or that DeleteSubject has deleted, ascending.
	Versions []int64
	// Level is the result of GetLevel.
	Level string
}

// JSON fields of a Registry operation.
var (
	registryCall = []field{
		enum("request", registryRequestNames[:], func(e *Event) *RegistryRequest { return &e.Call.Registry.Request }),
		optional(text("subject", func(e *Event) *string { return &e.Call.Registry.Subject })),
		positive("schema", func(e *Event) *int64 { return &e.Call.Registry.Schema }),
		positive("family", func(e *Event) *int64 { return &e.Call.Registry.Family }),
		positive("id", func(e *Event) *int64 { return &e.Call.Registry.ID }),
		flag("may_be_stale", func(e *Event) *bool { return &e.Call.Registry.MayBeStale }),
		positive("version", func(e *Event) *int64 { return &e.Call.Registry.Version }),
		flag("permanent", func(e *Event) *bool { return &e.Call.Registry.Permanent }),
		optional(text("level", func(e *Event) *string { return &e.Call.Registry.Level })),
		final,
	}
	registryAnswer = []field{
		positive("refused", func(e *Event) *int64 { return &e.Answer.Registry.Refused }),
		positive("id", func(e *Event) *int64 { return &e.Answer.Registry.ID }),
		positive("version", func(e *Event) *int64 { return &e.Answer.Registry.Version }),
		positive("schema", func(e *Event) *int64 { return &e.Answer.Registry.Schema }),
		optional(field{
			name: "versions",
			zero: func(e *Event) bool { return len(e.Answer.Registry.Versions) == 0 },
			put:  func(b []byte, e *Event) []byte { return putIntegers(b, e.Answer.Registry.Versions) },
			get:  getVersions,
		}),
		optional(text("level", func(e *Event) *string { return &e.Answer.Registry.Level })),
	}
)

// positive makes an optional field that holds a number from 1 on.
func positive(name string, at func(*Event) *int64) field {
	return optional(number(name, 1, math.MaxInt64, at))
}

func getVersions(raw []byte, e *Event) error {
	if !integers(raw, &e.Answer.Registry.Versions) {
		return fmt.Errorf("is %s and should be a list of integers", shortText(raw))
	}
	return nil
}

// fitsRegistry reports whether an event's call or answer has the part for a registry exactly if its Op needs it.
func fitsRegistry(e *Event) bool {
	needed := e.Op == Registry
	callFits := e.Call == nil || (e.Call.Registry != nil) == needed
	answerFits := e.Answer == nil || (e.Answer.Registry != nil) == needed
	return callFits && answerFits
}
