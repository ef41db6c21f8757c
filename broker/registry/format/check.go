package format

import (
	"fmt"
	"slices"
	"strings"
)

const (
	// maxSteps bounds the work of one check. A step compares two types, fields or values.
	maxSteps = 20_000_000
	// bytesPerStep is how many bytes of names and values count as a step.
	bytesPerStep = 64
	// maxCheckDepth bounds how deeply a check descends into types and fields, and so its stack.
	maxCheckDepth = 20_000
	// maxReasons is how many reasons a check returns at most.
	maxReasons = 20
)

// Check returns the reasons why a reader's schema cannot read all data of a writer's schema, each
// with its place. No reason means that the schemas are compatible. If Check cannot decide, it returns
// that as a reason.
//
// A new schema is backward compatible if it passes as the reader, and forward compatible if it
// passes as the writer.
func Check(reader, writer *Schema) []string {
	if reader.kind != writer.kind {
		return []string{fmt.Sprintf("the reader's schema is of type %s, and the writer's of type %s", reader.kind, writer.kind)}
	}
	if sameTexts(reader, writer) {
		return nil
	}
	var v verdict
	switch reader.kind {
	case Avro:
		checkAvro(&v, reader.avro, writer.avro)
	case Protobuf:
		checkProtobuf(&v, reader, writer)
	case JSON:
		checkJSON(&v, reader, writer)
	}
	if v.exhausted() {
		// The reasons so far may only be a result of giving up.
		return []string{fmt.Sprintf("%s: comparing the schemas takes more than %d steps, or leads more than %d levels deep",
			undecided, maxSteps, maxCheckDepth)}
	}
	return v.reasons
}

// sameTexts reports whether two schemas are the same, and so are all that they refer to.
func sameTexts(a, b *Schema) bool {
	return a.normalized == b.normalized && slices.EqualFunc(a.allReferences(), b.allReferences(), func(a, b Reference) bool {
		return a.Name == b.Name && a.Schema.normalized == b.Schema.normalized
	})
}

// budget counts the steps of a computation whose cost the input could otherwise blow up.
type budget struct{ steps int }

// spend counts n steps, and reports whether the computation may go on.
func (b *budget) spend(n int) bool {
	b.steps += n
	return !b.exhausted()
}

func (b *budget) exhausted() bool { return b.steps > maxSteps }

// verdict collects the reasons of one check.
type verdict struct {
	budget
	path    []string // where the check is now
	reasons []string
}

// enter moves the check into a part of the schema, until leave.
func (v *verdict) enter(part string) {
	v.path = append(v.path, part)
	if len(v.path) > maxCheckDepth {
		v.spend(maxSteps)
	}
}

func (v *verdict) leave() { v.path = v.path[:len(v.path)-1] }

// refuse adds a reason for the present place. The code is Confluent's name for the rule, which users
// can search for.
func (v *verdict) refuse(code, format string, args ...any) {
	if len(v.reasons) == maxReasons {
		return
	}
	v.spend(len(v.path))
	place := shorten(strings.Join(v.path, ""), 400)
	reason := fmt.Sprintf("%s at %s: %s", code, place, shorten(fmt.Sprintf(format, args...), 600))
	if !slices.Contains(v.reasons, reason) {
		v.reasons = append(v.reasons, reason)
	}
}
