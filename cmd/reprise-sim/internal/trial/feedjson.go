package trial

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/recordtext"
	"github.com/reprise-mq/reprise/histories/textfile"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// parseJSON reads a sequence of JSON values, or one array of them. Either each describes a record, or each
// is the value of one. The first decides, unless areRecords is set.
func (f *feed) parseJSON(text []byte, areRecords bool) (err error) {
	values := json.NewDecoder(bytes.NewReader(text))
	inArray := bytes.HasPrefix(bytes.TrimSpace(text), []byte("[")) && json.Valid(text)
	if inArray {
		_, _ = values.Token() // the bracket
	}
	for !inArray || values.More() {
		start := len(text) - len(bytes.TrimLeft(text[values.InputOffset():], ", \t\r\n"))
		var value json.RawMessage
		if err := values.Decode(&value); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return invalidJSON(text, start, err)
		}
		record, fields := simtest.FeedRecord{Value: inOneLine(value)}, objectOf(value)
		switch {
		case areRecords || len(f.records) == 0 && fields.isRecord():
			areRecords = true
			record, err = fields.record()
		case fields.isRecord():
			err = errors.New(`this is a record with a "value", but the first of the file is not; correct that, or set --feed-format`)
		}
		if err == nil {
			err = f.add(record)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", lineAt(text, start), err)
		}
	}
	return nil
}

// invalidJSON names the line at which a broken value begins. In an array, which may be the whole file, it
// names the line of the mistake.
func invalidJSON(text []byte, start int, err error) error {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text[start:], new(json.RawMessage)))
	if ok && bytes.HasPrefix(text[start:], []byte("[")) {
		start += int(syntax.Offset) - 1
	}
	return fmt.Errorf("line %d: invalid JSON: %w", lineAt(text, start), err)
}

func lineAt(text []byte, offset int) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }

// object has the fields of a JSON object.
type object map[string]json.RawMessage

// objectOf returns nil if the text is no JSON object.
func objectOf(text []byte) (o object) {
	if json.Unmarshal(text, &o) != nil {
		return nil
	}
	return o
}

// recordFields are the fields of a record as 'reprise consume' prints it, except for those of the key.
var recordFields = []string{"value", "value_base64", "headers", "topic", "partition", "offset", "time", "time_ms"}

// isRecord tells {"key": "a", "value": "b"} from an application's own {"sensor": "a", "value": 21}.
func (o object) isRecord() bool {
	var hasKey, hasValue, hasOther bool
	for name := range o {
		name = strings.ToLower(name)
		hasKey = hasKey || name == "key" || name == "key_base64"
		hasValue = hasValue || name == "value" || name == "value_base64"
		hasOther = hasOther || !slices.Contains(recordFields, name)
	}
	return hasValue && (hasKey || !hasOther)
}

// record reads a record as 'reprise produce' does. Because people write feeds by hand, a key or value may
// also be any JSON, and the headers may be an object.
func (o object) record() (simtest.FeedRecord, error) {
	var partition *int32
	var headers object
	strict := object{}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		switch value, name := o[name], strings.ToLower(name); {
		case (name == "key" || name == "value") && textOf(value) != nil:
			strict[name], _ = json.Marshal(string(textOf(value))) // a string always has a JSON form
		case name == "headers" && lengthOf(value) > maxHeaders:
			return simtest.FeedRecord{}, fmt.Errorf("the record has more than %d headers", maxHeaders)
		case name == "headers" && objectOf(value) != nil:
			headers = objectOf(value)
		case name == "partition":
			if err := json.Unmarshal(textfile.WholeNumbers(value), &partition); err != nil || partition != nil && (*partition < 0 || *partition >= maxPartitions) {
				return simtest.FeedRecord{}, fmt.Errorf("the partition is %#.40q; give a number from 0 to %d", value, maxPartitions-1)
			}
		default:
			strict[name] = value
		}
	}
	line, _ := json.Marshal(strict) // its parts are valid
	record, err := recordtext.ParseJSON(line)
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		record.Headers = append(record.Headers, client.Header{Key: name, Value: textOf(headers[name])})
	}
	return simtest.FeedRecord{Record: record, Partition: partition}, err
}

// maxHeaders bounds a record's list of headers, because an empty one takes 3 bytes in a file and 100 in memory.
const maxHeaders = 10_000

// lengthOf returns the length of an array, or 0 for another value. The elements take no memory.
func lengthOf(value json.RawMessage) int {
	var elements []struct{}
	_ = json.Unmarshal(value, &elements) // an element of another type counts too
	return len(elements)
}

// fieldOf returns the text of the field at a path such as "order.id", or nil. As in a rule, the path may
// begin like one of JSONPath or jq.
func fieldOf(value []byte, path string) []byte {
	for name := range strings.SplitSeq(strings.TrimPrefix(strings.TrimPrefix(path, "$."), "."), ".") {
		value = objectOf(value)[name]
	}
	return textOf(value)
}

// textOf returns the contents of a string, nil for null, and any other value as JSON.
func textOf(value json.RawMessage) []byte {
	var text *string
	switch err := json.Unmarshal(value, &text); {
	case err != nil:
		return inOneLine(value)
	case text == nil:
		return nil
	}
	return []byte(*text)
}

// inOneLine removes the indentation from a value of several lines.
func inOneLine(value json.RawMessage) []byte {
	var line bytes.Buffer
	if !bytes.Contains(value, []byte("\n")) || json.Compact(&line, value) != nil {
		return value
	}
	return line.Bytes()
}
