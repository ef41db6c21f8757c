package histories

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories/edn"
	"github.com/reprise-mq/reprise/histories/textfile"
)

// isEDN reports whether a text begins like a history in EDN: with a keyword, a tag or a comment,
// perhaps after opening brackets. It reads no further than necessary.
func isEDN(text *bufio.Reader) bool {
	for n := 1; ; n++ {
		begin, err := text.Peek(n)
		if err != nil {
			return false
		}
		switch begin[n-1] {
		case ':', '#', ';':
			return true
		case ' ', '\t', '\r', '\n', '[', '(', '{':
		default:
			return false
		}
	}
}

// readEDN reads a history that WriteEDN or Jepsen has written. The first operation shows which of
// them it was, because only WriteEDN gives operations an :op.
func readEDN(text io.Reader) (*History, error) {
	r := edn.NewReader(text)
	form, err := r.Next()
	var events interface {
		add(op edn.Form) error
		history() (*History, error)
	} = newJepsen()
	if form.Get(opField.name).Kind() != edn.None {
		events = &written{unknown: make(map[string]bool)}
	}
	for ; err == nil; form, err = r.Next() {
		if err := events.add(form); err != nil {
			return nil, fmt.Errorf("%w: line %d: %w", ErrMalformed, r.Line(), err)
		}
	}
	switch {
	case err == io.EOF:
		return events.history()
	case errors.Is(err, edn.ErrSyntax):
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return nil, err
}

// written collects the events of a history that WriteEDN has written.
type written struct {
	events  []Event
	rules   rules
	unknown map[string]bool
	// assigns counts the lines so far that are only for Jepsen.
	assigns Index
}

func (w *written) history() (*History, error) {
	return &History{Events: w.events, Unknown: slices.Sorted(maps.Keys(w.unknown))}, nil
}

func (w *written) add(op edn.Form) error {
	if op.Get("f").Is("assign") {
		w.assigns++
		return nil
	}
	raw, err := lineOf(op)
	if err != nil {
		return err
	}
	e, err := parseFields(raw, w.unknown)
	if err == nil {
		e.Index -= w.assigns
		err = w.rules.step(&e)
	}
	w.events = append(w.events, e)
	return err
}

// lineOf returns the fields that the operation would have in JSON Lines.
func lineOf(op edn.Form) (map[string]json.RawMessage, error) {
	raw := make(map[string]json.RawMessage)
	for key, value := range op.Pairs() {
		name := string(key.Text())
		switch name {
		case "f", "value", "type":
			continue
		}
		if raw[name] != nil {
			return nil, fmt.Errorf("a field stands there twice: %s", name)
		}
		raw[name] = value.AppendJSON(nil)
		if err := textfile.Check(raw[name]); err != nil {
			return nil, err
		}
	}
	if kind := op.Get("type"); raw["kind"] == nil && kind.Kind() != edn.None {
		raw["kind"] = kind.AppendJSON(nil)
	}
	if op.Get("process").Is("nemesis") {
		raw["process"], raw["kind"] = strconv.AppendInt(nil, int64(Nemesis), 10), strconv.AppendQuote(nil, Noted.String())
	}
	return raw, fromValue(op, raw)
}

// fromValue adds to raw the fields that the operation has only inside :value. These are the values
// of a send, the offset in its answer, and the records of a poll.
func fromValue(op edn.Form, raw map[string]json.RawMessage) error {
	value := op.Get("value")
	switch function := op.Get("f"); {
	case function.Is("poll"):
		for _, list := range value.Item(0).Item(1).Pairs() {
			raw[records.name] = list.AppendJSON(nil)
		}
	case function.Is("send") && op.Get("type").Is("invoke"):
		list := []byte{'['}
		for send := range value.Items() {
			if len(list) > 1 {
				list = append(list, ',')
			}
			list = send.Item(2).AppendJSON(list)
		}
		raw[values.name] = append(list, ']')
	case function.Is("send") && op.Get("type").Is("ok"):
		raw[found.name] = value.Item(0).Item(2).Item(0).AppendJSON(nil)
		return checkBatch(value)
	}
	return nil
}

// checkBatch returns an error unless the records of a batch have consecutive offsets. An Event
// stores only the first offset, so it could not represent a gap.
func checkBatch(sends edn.Form) error {
	var next api.Offset
	for send := range sends.Items() {
		offset, ok := send.Item(2).Item(0).Int()
		if !ok || next > 0 && api.Offset(offset) != next {
			return fmt.Errorf("the values of one batch do not have offsets that follow each other: %s", shortText(sends.AppendJSON(nil)))
		}
		next = api.Offset(offset) + 1
	}
	return nil
}
