package planfile

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/histories/yamltext"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/workloads"
)

// Limits of a document. Values count after aliases are expanded, so aliases cannot multiply the work.
const (
	maxValues     = 200_000
	maxValueBytes = 200
)

// path names a value of a document, such as faults[0].target.
type path string

func (p path) field(name string) path { return path(strings.TrimPrefix(string(p)+"."+name, ".")) }
func (p path) item(i int) path        { return path(fmt.Sprintf("%s[%d]", p, i)) }

// decoder copies a document into a plan.
type decoder struct {
	plan *plan.Plan
	// lines has the line of each value that the document gives.
	lines    map[path]int
	mentions []mention
	warnings []string
}

func (d *decoder) given(at path) bool { return d.lines[at] > 0 }

// blame adds the line and the path of a value to an error, which may be nil. A default has the line of
// the nearest value around it.
func (d *decoder) blame(at path, err error) error {
	if err == nil {
		return nil
	}
	near := at
	for near != "" && !d.given(near) {
		near = near[:max(0, strings.LastIndexAny(string(near), ".["))]
	}
	return fmt.Errorf("line %d: %s: %w", d.lines[near], cmp.Or(at, "the plan"), err)
}

func (d *decoder) errorf(at path, format string, args ...any) error {
	return d.blame(at, fmt.Errorf(format, args...))
}

// value sets v, which belongs to the field f, from a node.
func (d *decoder) value(n *yaml.Node, v reflect.Value, at path, f field) error {
	d.lines[at] = n.Line
	switch {
	case len(n.Value) > maxValueBytes:
		return d.errorf(at, "a value has at most %d bytes", maxValueBytes)
	case n.ShortTag() == "!!null" && v.Kind() == reflect.Slice: // all items are commented out
		delete(d.lines, at)
		return nil
	case n.ShortTag() == "!!null":
		return d.errorf(at, "the value is missing")
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.value(n, v.Elem(), at, f)
	case reflect.Struct:
		return d.object(n, v, at)
	case reflect.Slice:
		return d.list(n, v, at, f)
	case reflect.Map:
		return d.table(n, v, at)
	}
	if n.Kind != yaml.ScalarNode {
		return d.errorf(at, "a single value is needed")
	}
	if isMention(at, n.Value) {
		d.mentions = append(d.mentions, mention{at, n.Value, v})
		return nil
	}
	return d.blame(at, f.set(v, n.Value))
}

// object sets the fields of a struct in their own order, so that one may depend on those before it.
func (d *decoder) object(n *yaml.Node, v reflect.Value, at path) error {
	if target, ok := reflect.TypeAssert[*plan.Target](v.Addr()); ok && n.Kind == yaml.ScalarNode {
		return d.blame(at, setTarget(target, n.Value))
	}
	fields := fieldsOf(v.Type())
	names := namesOf(fields)
	if n.Kind == yaml.ScalarNode && slices.Contains(names, "kind") { // "group" is short for {kind: group}
		n = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{{Value: "kind"}, n}}
	}
	values := make(map[string]*yaml.Node)
	err := d.entries(n, at, func(key, value *yaml.Node) error {
		if values[key.Value] = value; slices.Contains(names, key.Value) {
			return nil
		}
		d.lines[at] = key.Line
		return d.errorf(at, "there is no field %.60q; the fields are %s", key.Value, strings.Join(names, ", "))
	})
	if err != nil {
		return err
	}
	for _, f := range fields {
		if values[f.name] == nil {
			continue
		}
		if fault, ok := reflect.TypeAssert[*plan.Fault](v.Addr()); ok && f.name == "strength" {
			f.unit = faultkind.Of(fault.Kind).Strength.Unit
		}
		if err := d.value(values[f.name], v.Field(f.index), at.field(f.name), f); err != nil {
			return err
		}
		if err := d.checkSetting(at.field(f.name)); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) entries(n *yaml.Node, at path, visit func(key, value *yaml.Node) error) error {
	if n.Kind != yaml.MappingNode {
		return d.errorf(at, "fields are needed, as in {name: value}")
	}
	return yamltext.Entries(n, visit)
}

func (d *decoder) list(n *yaml.Node, v reflect.Value, at path, f field) error {
	if n.Kind != yaml.SequenceNode {
		return d.errorf(at, `a list is needed: begin each item with "- ", or write [a, b]`)
	}
	v.Set(reflect.MakeSlice(v.Type(), len(n.Content), len(n.Content)))
	for i, item := range n.Content {
		if err := d.value(item, v.Index(i), at.item(i), f); err != nil {
			return err
		}
	}
	return nil
}

// table sets a map such as the thresholds. A value that is a duration becomes nanoseconds.
func (d *decoder) table(n *yaml.Node, v reflect.Value, at path) error {
	v.Set(reflect.MakeMap(v.Type()))
	return d.entries(n, at, func(key, given *yaml.Node) error {
		entry, value := at.field(fmt.Sprintf("%.60q", key.Value)), reflect.New(v.Type().Elem()).Elem()
		if err := d.value(given, value, entry, numberOrDuration(given.Value)); err != nil {
			return err
		}
		v.SetMapIndex(reflect.ValueOf(key.Value), value)
		return d.checkSetting(entry)
	})
}

// checkSetting checks the plan after a value was set. The plan was valid before, so this value is to
// blame. Faults, operations and the pipeline are checked later, when they have their defaults.
func (d *decoder) checkSetting(at path) error {
	if strings.Contains(string(at), "].") {
		return nil
	}
	if w := &d.plan.Workload; w.Kind == logWorkload {
		w.Kind = ""
	} else if w.Kind != "" && !slices.Contains(workloads.Kinds, w.Kind) {
		return d.errorf(at, "there is no workload %q; there are %s, %s", w.Kind, logWorkload, strings.Join(workloads.Kinds, ", "))
	}
	settings := *d.plan
	settings.Faults, settings.Operations, settings.Pipeline = nil, nil, plan.Pipeline{}
	return d.blame(at, settings.Check())
}
