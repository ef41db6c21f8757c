// Package edn reads EDN, the notation in which Clojure programs such as Jepsen save data. In EDN, a
// value is called a form. The package reads one form at a time, so a file may be larger than
// memory.
//
// Lists, vectors and sets are all Lists here. Comments are skipped, and so are tags: #inst "2026"
// is read as the String "2026".
//
// This package is not a stable API.
package edn

import (
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
)

// Kind is the kind of a form.
type Kind uint8

// Kinds of forms.
const (
	// None: there is no form, because a list has no such element, or a map has no such key.
	None Kind = iota
	// Symbol is everything that is written without brackets, quotes or a colon: nil, true, 17, \a.
	Symbol
	Keyword
	String
	List
	Map
)

// Form is one value, with everything inside it. The kind of the zero Form is None.
type Form struct {
	// nodes lists the form itself and then its elements. Each element is followed by its own
	// elements.
	nodes []node
	text  []byte
}

type node struct {
	kind Kind
	// The text of a form without elements is text[from:to].
	from, to int32
	// size is the number of nodes in this node's subtree, including itself.
	size int32
}

// Kind returns the form's kind.
func (f Form) Kind() Kind {
	if len(f.nodes) == 0 {
		return None
	}
	return f.nodes[0].kind
}

// Text returns the text of a symbol, of a keyword without its colon, or of a string without its
// quotes. It is valid until the Reader reads another form.
func (f Form) Text() []byte {
	if len(f.nodes) == 0 {
		return nil
	}
	return f.text[f.nodes[0].from:f.nodes[0].to]
}

// Is reports whether the form is the keyword of this name.
func (f Form) Is(keyword string) bool { return f.Kind() == Keyword && string(f.Text()) == keyword }

// Int returns the value of a whole number. Clojure may write an N after it, as in 17N.
func (f Form) Int() (value int64, ok bool) {
	if f.Kind() != Symbol {
		return 0, false
	}
	value, err := strconv.ParseInt(string(bytes.TrimSuffix(f.Text(), []byte("N"))), 10, 64)
	return value, err == nil
}

// Items yields the elements of a list. A form of another kind has none.
func (f Form) Items() iter.Seq[Form] {
	return func(yield func(Form) bool) {
		if f.Kind() != List {
			return
		}
		for at := 1; at < len(f.nodes); {
			item := f.item(at)
			if !yield(item) {
				return
			}
			at += len(item.nodes)
		}
	}
}

func (f Form) item(at int) Form { return Form{f.nodes[at : at+int(f.nodes[at].size)], f.text} }

// Item returns an element of a list, counted from 0.
func (f Form) Item(number int) Form {
	for item := range f.Items() {
		if number == 0 {
			return item
		}
		number--
	}
	return Form{}
}

// Pairs yields the keys and values of a map. A form of another kind has none.
func (f Form) Pairs() iter.Seq2[Form, Form] {
	return func(yield func(key, value Form) bool) {
		if f.Kind() != Map {
			return
		}
		for at := 1; at < len(f.nodes); {
			key := f.item(at)
			value := f.item(at + len(key.nodes))
			if !yield(key, value) {
				return
			}
			at += len(key.nodes) + len(value.nodes)
		}
	}
}

// Get returns the value of a keyword in a map.
func (f Form) Get(keyword string) Form {
	for key, value := range f.Pairs() {
		if key.Is(keyword) {
			return value
		}
	}
	return Form{}
}

// AppendJSON appends the form as JSON. Keywords, and symbols that JSON does not have, become
// strings; nil becomes null. A map key that is itself a list or a map becomes a string: its JSON
// text without quotes and backslashes.
func (f Form) AppendJSON(b []byte) []byte {
	switch f.Kind() {
	case None:
		return append(b, "null"...)
	case Symbol:
		return f.appendSymbol(b)
	case Keyword, String:
		return appendString(b, f.Text())
	case List:
		b = append(b, '[')
		for item := range f.Items() {
			b = append(item.AppendJSON(b), ',')
		}
		return append(bytes.TrimSuffix(b, []byte(",")), ']')
	}
	b = append(b, '{')
	for key, value := range f.Pairs() {
		name := key.AppendJSON(nil)
		if name[0] != '"' {
			name = appendString(nil, bytes.Map(dropQuote, name))
		}
		b = append(append(b, name...), ':')
		b = append(value.AppendJSON(b), ',')
	}
	return append(bytes.TrimSuffix(b, []byte(",")), '}')
}

// dropQuote drops the quotes and backslashes of a list or map that becomes the name of a JSON
// field. Escaping them instead would double the backslashes at every level where a map is the key
// of another map, so the text would grow exponentially.
func dropQuote(c rune) rune {
	if c == '"' || c == '\\' {
		return -1
	}
	return c
}

func (f Form) appendSymbol(b []byte) []byte {
	switch text := string(f.Text()); text {
	case "nil":
		return append(b, "null"...)
	case "true", "false":
		return append(b, text...)
	}
	if number := bytes.TrimRight(f.Text(), "NM"); json.Valid(number) {
		return append(b, number...)
	}
	return appendString(b, f.Text())
}

func appendString(b, text []byte) []byte {
	quoted, err := json.Marshal(string(text))
	if err != nil {
		panic(fmt.Sprintf("edn: string cannot be encoded: %q", text))
	}
	return append(b, quoted...)
}
