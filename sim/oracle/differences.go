package oracle

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/segment"
)

// mostDifferences is the maximum number of differing state fields listed in a failure message.
const mostDifferences = 8

// labelled is a saved state of a state machine. The label names the source, such as "in memory".
type labelled struct {
	label string
	data  []byte
}

// stateDifference names the fields in which two saved states of a group differ, with both values.
func stateDifference(id api.GroupID, a, b labelled) string {
	x, errX := fields(id, a.data)
	y, errY := fields(id, b.data)
	var all []string
	for _, f := range x {
		switch other, ok := valueOf(y, f.name); {
		case !ok:
			all = append(all, fmt.Sprintf("%s is %s %s, and missing %s", f.name, f.value, a.label, b.label))
		case other != f.value:
			all = append(all, fmt.Sprintf("%s is %s %s, and %s %s", f.name, f.value, a.label, other, b.label))
		}
	}
	for _, f := range y {
		if _, ok := valueOf(x, f.name); !ok {
			all = append(all, fmt.Sprintf("%s is missing %s, and %s %s", f.name, a.label, f.value, b.label))
		}
	}
	switch {
	case errX != nil || errY != nil:
		return fmt.Sprintf("a state does not decode: it has %d bytes %s and %d %s, which first differ at byte %d",
			len(a.data), a.label, len(b.data), b.label, firstDifference(a.data, b.data))
	case len(all) == 0:
		return orderDifference(a.label, x, b.label, y)
	}
	shown := oneOfEachKind(all)
	if len(shown) < len(all) {
		shown = append(shown, fmt.Sprintf("%d fields differ in all", len(all)))
	}
	return strings.Join(shown, "; ")
}

// incidental matches the parts of a difference's text that do not tell its kind: numbers and
// values. It also matches the field names within the log's clock, a retention span or a remembered
// batch, because the fields of each change together. Without these parts, two differences of one
// kind have the same text.
var incidental = regexp.MustCompile(`^.*? of (the log's clock|retention span|remembered batch).*|\d+| is .*`)

// oneOfEachKind returns the first difference of each kind, and at most mostDifferences.
func oneOfEachKind(all []string) (shown []string) {
	seen := make(map[string]bool)
	for _, text := range all {
		if kind := incidental.ReplaceAllString(text, "$1"); !seen[kind] && len(shown) < mostDifferences {
			seen[kind] = true
			shown = append(shown, text)
		}
	}
	return shown
}

func valueOf(list []field, name string) (string, bool) {
	if i := slices.IndexFunc(list, func(f field) bool { return f.name == name }); i >= 0 {
		return list[i].value, true
	}
	return "", false
}

// orderDifference explains how two saved states differ although all their fields are equal: in the
// order of the fields, or only in the encoding. In the message, the argument here is the label of
// x, and the argument there is the label of y.
func orderDifference(here string, x []field, there string, y []field) string {
	for i := range min(len(x), len(y)) {
		if x[i] != y[i] {
			return fmt.Sprintf("only the order differs: %s comes first %s, and %s %s", x[i].name, here, y[i].name, there)
		}
	}
	return "the bytes differ, but no field does"
}

// frameDifference describes how two state frames (the snapshots that begin segment files) differ.
func (g *group) frameDifference(a, b labelled) string {
	x, errX := decodeState(a.data)
	y, errY := decodeState(b.data)
	switch {
	case errX != nil:
		return "it does not decode " + a.label
	case errY != nil:
		return "it does not decode " + b.label
	case !slices.Equal(x.machine, y.machine):
		return stateDifference(g.id, labelled{a.label, x.machine}, labelled{b.label, y.machine})
	case !sameConf(x.conf, y.conf):
		return fmt.Sprintf("%s it has %s; %s it has %s", a.label, g.confNames(x.conf), b.label, g.confNames(y.conf))
	}
	return fmt.Sprintf("the list of where each term begins is %v %s, and %v %s", x.starts, a.label, y.starts, b.label)
}

// entryDifference describes how an entry differs from the known entry at its index.
func entryDifference(f, known *segment.Frame) string {
	switch {
	case f.Term != known.Term:
		return fmt.Sprintf("its term is %d instead of %d", f.Term, known.Term)
	case f.Type != known.Type:
		return fmt.Sprintf("its type is %s instead of %s", f.Type, known.Type)
	}
	return fmt.Sprintf("both are of term %d, but their data (%d and %d bytes) differ at byte %d",
		f.Term, len(f.Data), len(known.Data), firstDifference(f.Data, known.Data))
}
