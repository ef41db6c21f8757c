package histories

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/histories/textfile"
)

// appendLine appends an event as one line, without its newline.
func appendLine(b []byte, e *Event) ([]byte, error) {
	body, err := bodyFields(e)
	if err != nil {
		return nil, err
	}
	b = append(b, '{')
	for i, f := range header {
		b = putField(b, i > 0, f, e)
	}
	for _, f := range body {
		if !f.optional || !f.zero(e) {
			b = putField(b, true, f, e)
		}
	}
	return append(b, '}'), nil
}

func putField(b []byte, comma bool, f field, e *Event) []byte {
	if comma {
		b = append(b, ',')
	}
	b = append(append(append(b, '"'), f.name...), `":`...) // no name needs an escape
	return f.put(b, e)
}

// bodyFields returns the fields that follow the header in an event's line. It returns an error if a
// part of the event is missing, or does not belong to this kind of event.
func bodyFields(e *Event) ([]field, error) {
	if int(e.Kind) >= len(kindNames) || int(e.Op) >= len(opNames) {
		return nil, fmt.Errorf("no such event: %v %v", e.Kind, e.Op)
	}
	partial := e.Answer != nil && e.Op == Fetch
	switch e.Kind {
	case Noted:
		if e.Note != nil && e.Note.Op == e.Op && e.Call == nil && e.Answer == nil && e.Process == Nemesis && notes[e.Op] != nil {
			return notes[e.Op], nil
		}
	case Invoke:
		if e.Call != nil && e.Call.Op == e.Op && e.Note == nil && e.Answer == nil && e.Process >= 0 && !e.Op.isNote() && fitsRegistry(e) {
			return calls[e.Op], nil
		}
	case Ok:
		if e.Answer != nil && e.Note == nil && e.Call == nil && e.Process >= 0 && !e.Op.isNote() && fitsRegistry(e) {
			return answers[e.Op], nil
		}
	default:
		if e.Note == nil && e.Call == nil && e.Process >= 0 && !e.Op.isNote() {
			if partial {
				return failedFetch, nil
			}
			if e.Answer == nil {
				return failedAnother, nil
			}
		}
	}
	return nil, fmt.Errorf("process %d cannot have an event %v %v, or its parts do not belong together", e.Process, e.Kind, e.Op)
}

// parseLine reads one line. It skips unknown fields, and adds their names to the map.
func parseLine(line []byte, unknown map[string]bool) (Event, error) {
	raw, err := parseObject(line)
	if err != nil {
		return Event{}, err
	}
	return parseFields(raw, unknown)
}

// parseFields builds an event from a line's JSON fields, and removes the fields it uses from raw.
// It adds the names of unrecognized fields to the unknown map.
func parseFields(raw rawFields, unknown map[string]bool) (Event, error) {
	var e Event
	err := parseEvent(raw, &e)
	if err != nil {
		return e, err
	}
	for _, name := range slices.Sorted(maps.Keys(raw)) {
		if fieldNames[name] {
			return e, fmt.Errorf("field %q does not belong to %v %v", name, e.Kind, e.Op)
		}
		if len(unknown) < textfile.MaxUnknown {
			unknown[name] = true
		}
	}
	return e, nil
}

// fieldSet has the fields of a line, by name.
type fieldSet interface {
	has(name string) bool
	// take removes a field, and returns its value.
	take(name string) (value []byte, ok bool)
}

// parseEvent fills e from a line's JSON fields, and removes each field it uses from the set.
func parseEvent(from fieldSet, e *Event) error {
	*e = Event{}
	for i := range header {
		if err := getField(from, &header[i], e); err != nil {
			return err
		}
	}
	switch e.Kind {
	case Noted:
		e.Note = &Note{Op: e.Op}
	case Invoke:
		e.Call = &Call{Op: e.Op}
		if e.Op == Registry {
			e.Call.Registry = &RegistryCall{}
		}
	case Ok:
		e.Answer = &Answer{}
		if e.Op == Registry {
			e.Answer.Registry = &RegistryAnswer{}
		}
	default:
		if from.has(records.name) {
			e.Answer = &Answer{}
		}
	}
	body, err := bodyFields(e)
	if err != nil {
		return err
	}
	for i := range body {
		if err := getField(from, &body[i], e); err != nil {
			return err
		}
	}
	return nil
}

// rawFields are the fields of any JSON object.
type rawFields map[string]json.RawMessage

func (r rawFields) has(name string) bool { return r[name] != nil }

func (r rawFields) take(name string) ([]byte, bool) {
	value, ok := r[name]
	delete(r, name)
	return value, ok
}

// parseObject parses a line, and returns its fields. A repeated field is an error.
func parseObject(line []byte) (rawFields, error) {
	if err := textfile.Check(line); err != nil {
		return nil, err
	}
	var raw rawFields
	if err := json.Unmarshal(line, &raw); err != nil || raw == nil {
		return nil, fmt.Errorf("not a JSON object: %s", shortText(line))
	}
	if countFields(line) != len(raw) {
		return nil, fmt.Errorf("a field stands there twice: %s", shortText(line))
	}
	return raw, nil
}

// countFields returns the number of fields in a JSON object, repeated ones included. It counts the
// colons, because encoding/json does not show that a field is repeated.
func countFields(object []byte) (n int) {
	depth, text := 0, false
	for i := 0; i < len(object); i++ {
		switch c := object[i]; {
		case c == '"':
			text = !text
		case text && c == '\\':
			i++
		case text:
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case c == ':' && depth == 1:
			n++
		}
	}
	return n
}

// getField removes the field f from a line's JSON fields, and decodes its value into e.
func getField(from fieldSet, f *field, e *Event) error {
	v, ok := from.take(f.name)
	switch {
	case !ok && f.optional && f.zero(e):
		return nil
	case !ok:
		return fmt.Errorf("field %q is missing", f.name)
	}
	if err := f.get(v, e); err != nil {
		return fmt.Errorf("field %q %w", f.name, err)
	}
	if f.optional && f.zero(e) {
		return fmt.Errorf("field %q should be left out here", f.name)
	}
	return nil
}
