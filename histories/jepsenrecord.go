package histories

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/edn"
)

// Jepsen's histories have keys instead of partitions. A numbered key is a partition of jepsenTopic.
const jepsenTopic = "key"

// placeOf converts a key to a partition. Maelstrom writes numbers as strings. A key with a name
// becomes a topic of its own: key:x for :x.
func placeOf(key edn.Form) (place, error) {
	text := string(key.Text())
	if number, err := strconv.ParseInt(text, 10, 32); err == nil && number >= 0 {
		return place{jepsenTopic, api.Partition(number)}, nil
	}
	if key.Kind() != edn.Keyword && key.Kind() != edn.String {
		return place{}, fmt.Errorf("the key %s should be an integer from 0, a keyword or a string", shortText(key.AppendJSON(nil)))
	}
	return place{topic: jepsenTopic + ":" + escaped(text)}, nil
}

// escaped returns a text with escapes for the characters that cannot be printed.
func escaped(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

// valueOf converts a value. Keywords are numbered from 1, and a note tells the number of each.
func (j *jepsen) valueOf(form edn.Form) (Value, error) {
	number, ok := form.Int()
	switch {
	case form.Kind() != edn.Keyword && (!ok || number < 0):
		return 0, fmt.Errorf("the value %s should be an integer from 0 or a keyword", shortText(form.AppendJSON(nil)))
	case ok && len(j.keywords) > 0 || !ok && j.integers:
		return 0, errors.New("the values should be all integers or all keywords")
	case ok:
		j.integers = true
		return Value(number), nil
	}
	name := string(form.Text())
	if j.keywords[name] == 0 {
		j.keywords[name] = Value(len(j.keywords) + 1)
		j.legend = append(j.legend, Note{Op: Fault, Name: fmt.Sprintf("value %d is", j.keywords[name]), Target: ":" + escaped(name)})
	}
	return j.keywords[name], nil
}

// recordOf converts [offset value], or a value alone. The offset is NoOffset if it is missing, nil or -1.
func (j *jepsen) recordOf(form edn.Form) (r Record, err error) {
	if r.Offset = NoOffset; form.Kind() != edn.List {
		r.Value, err = j.valueOf(form)
		return r, err
	}
	if offset, ok := form.Item(0).Int(); ok && api.Offset(offset) >= NoOffset && api.Offset(offset) <= MaxOffset {
		r.Offset = api.Offset(offset)
	} else if string(form.Item(0).Text()) != "nil" {
		return r, fmt.Errorf("the record %s should be [offset value], with an offset from 0 to %d", shortText(form.AppendJSON(nil)), MaxOffset)
	}
	r.Value, err = j.valueOf(form.Item(1))
	return r, err
}
