package statediff

import (
	"container/list"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// walk is one comparison. It builds paths on the way back from a difference, so equal states need none.
type walk struct {
	// sorted: maps are visited in the order of their keys. That is slow, but gives repeatable paths.
	sorted bool
	// partners has the other side's address for each pointer that was followed.
	partners map[pointer]uintptr
}

type pointer struct {
	address uintptr
	side    int
	// to tells a struct from its first field.
	to reflect.Type
}

var listType, elementType = reflect.TypeFor[list.List](), reflect.TypeFor[list.Element]()

func newWalk(sorted bool) walk { return walk{sorted, make(map[pointer]uintptr)} }

func (w walk) compare(a, b reflect.Value) Differences {
	if !a.IsValid() && !b.IsValid() {
		return nil
	}
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() {
		return differ(a, b)
	}
	switch a.Kind() {
	case reflect.Interface:
		return w.compare(a.Elem(), b.Elem())
	case reflect.Pointer:
		return w.pointers(a, b)
	case reflect.Struct:
		return w.structs(a, b)
	case reflect.Slice, reflect.Array:
		return w.slices(a, b)
	case reflect.Map:
		return w.maps(a, b)
	}
	if !a.Equal(b) {
		return differ(a, b)
	}
	return nil
}

func (w walk) pointers(a, b reflect.Value) Differences {
	x, y := pointer{a.Pointer(), 0, a.Type()}, pointer{b.Pointer(), 1, a.Type()}
	switch partner := w.partners[x]; {
	case a.IsNil() || b.IsNil():
	case partner == y.address:
		return nil
	case partner != 0:
		return Differences{{A: "shared with an earlier field", B: "another object"}}
	case w.partners[y] != 0:
		return Differences{{A: "another object", B: "shared with an earlier field"}}
	default:
		w.partners[x], w.partners[y] = y.address, x.address
	}
	return w.compare(a.Elem(), b.Elem())
}

func (w walk) structs(a, b reflect.Value) (all Differences) {
	switch a.Type() {
	case listType:
		return w.lists(a, b)
	case elementType:
		return w.compare(a.FieldByIndex(elementValue), b.FieldByIndex(elementValue))
	}
	for i := range a.NumField() {
		if found := w.compare(a.Field(i), b.Field(i)); found != nil {
			if name := "." + a.Type().Field(i).Name; unsaved[a.Type().String()+name] == "" {
				all = append(all, found.under(name)...)
			}
		}
	}
	return all
}

// The methods of a list in an unexported field cannot be called, so these fields are read.
var (
	listRoot, listLength      = fieldOf(listType, "root"), fieldOf(listType, "len")
	elementNext, elementValue = fieldOf(elementType, "next"), fieldOf(elementType, "Value")
)

func fieldOf(t reflect.Type, name string) []int {
	f, ok := t.FieldByName(name)
	if !ok {
		panic("statediff: container/list has no field " + name)
	}
	return f.Index
}

// lists compares linked lists like slices, because a path along their links would be unreadable.
func (w walk) lists(a, b reflect.Value) Differences {
	length := a.FieldByIndex(listLength)
	if found := w.compare(length, b.FieldByIndex(listLength)); found != nil {
		return found.under(".Len()")
	}
	a, b = a.FieldByIndex(listRoot), b.FieldByIndex(listRoot)
	for i := range length.Int() {
		a, b = reflect.Indirect(a).FieldByIndex(elementNext), reflect.Indirect(b).FieldByIndex(elementNext)
		if found := w.compare(a, b); found != nil {
			return found.under(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

// slices stops at the first differing element, because one that is missing shifts all later ones.
func (w walk) slices(a, b reflect.Value) Differences {
	at := func(v reflect.Value, i int) reflect.Value {
		if i < v.Len() {
			return v.Index(i)
		}
		return reflect.Value{}
	}
	for i := range max(a.Len(), b.Len()) {
		if found := w.compare(at(a, i), at(b, i)); found != nil {
			return found.under(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

func (w walk) maps(a, b reflect.Value) (all Differences) {
	for _, key := range w.keys(a) {
		if found := w.compare(a.MapIndex(key), b.MapIndex(key)); found != nil {
			all = append(all, found.under("["+keyText(key)+"]")...)
		}
	}
	if all == nil && a.Len() == b.Len() {
		return nil
	}
	for _, key := range w.keys(b) {
		if missing := a.MapIndex(key); !missing.IsValid() {
			all = append(all, differ(missing, b.MapIndex(key)).under("["+keyText(key)+"]")...)
		}
	}
	return all
}

func (w walk) keys(m reflect.Value) []reflect.Value {
	keys := m.MapKeys() //detvet:allow maporder whether anything differs does not depend on the order
	if w.sorted {
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(keyText(a), keyText(b)) })
	}
	return keys
}

func (all Differences) under(step string) Differences {
	for i := range all {
		all[i].Path = step + all[i].Path
	}
	return all
}

func differ(a, b reflect.Value) Differences { return Differences{{A: valueText(a), B: valueText(b)}} }

// valueText prints only plain values, because others may contain addresses.
func valueText(v reflect.Value) string {
	switch {
	case !v.IsValid():
		return "missing"
	case v.CanInt(), v.CanUint(), v.Kind() == reflect.Bool, v.Kind() == reflect.String:
		return keyText(v)
	}
	return "present"
}

func keyText(v reflect.Value) string {
	if v.Kind() == reflect.String {
		return fmt.Sprintf("%.80q", v.String())
	}
	return fmt.Sprintf("%+v", v)
}
