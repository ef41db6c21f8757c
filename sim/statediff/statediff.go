// Package statediff compares two states in memory field by field, unexported fields and derived indexes
// included. It serves the simulator and tests, which hold a state machine against its restored copy.
// Comparing saved bytes cannot do that, because both sides lack what Save leaves out.
//
// Unlike reflect.DeepEqual it names what differs, takes nil and empty as equal, and requires that
// pointers which are identical on one side are identical on the other.
//
// This package is not a stable API.
package statediff

import (
	"fmt"
	"reflect"
	"strings"
)

// unsaved has the fields that may differ between replicas, each with the reason.
var unsaved = map[string]string{
	"partition.State.departed": "only a leader's proposals depend on it",
	"meta.State.topicChanges":  "it invalidates the caches of one process",
	"meta.answer.message":      "releases may word an error differently",
}

// Difference is a field with its two values.
type Difference struct {
	// Path is in Go's syntax, such as groups["billing"].members[2].epoch.
	Path, A, B string
}

// Differences are in the order of the fields.
type Differences []Difference

// Describe names the first few differences. The labels say where each side is from, such as "in memory".
func (all Differences) Describe(labelA, labelB string) string {
	const most = 5
	var texts []string
	for _, d := range all[:min(len(all), most)] {
		texts = append(texts, fmt.Sprintf("%s is %s %s, and %s %s", d.Path, d.A, labelA, d.B, labelB))
	}
	if len(all) > most {
		texts = append(texts, fmt.Sprintf("%d fields differ in all", len(all)))
	}
	return strings.Join(texts, "; ")
}

// Compare returns nil for equal states. They must not contain functions.
func Compare[T any](a, b T) Differences {
	x, y := reflect.ValueOf(&a).Elem(), reflect.ValueOf(&b).Elem()
	if newWalk(false).compare(x, y) == nil {
		return nil
	}
	all := newWalk(true).compare(x, y)
	for i := range all {
		all[i].Path = strings.TrimPrefix(all[i].Path, ".")
	}
	return all
}

// Machine is a state machine that can be saved.
type Machine interface {
	Save() []byte
	Restore([]byte) error
}

// Restore saves one state, and restores another from that. It returns an error unless they are then equal.
func Restore(live, into Machine) error {
	if err := into.Restore(live.Save()); err != nil {
		return fmt.Errorf("the saved state cannot be restored: %w", err)
	}
	if all := Compare(live, into); all != nil {
		return fmt.Errorf("saving and restoring changes the state: %s", all.Describe("before", "after"))
	}
	return nil
}
