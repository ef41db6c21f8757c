package planfile

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/plan"
)

// field says how a field of a plan's struct is written by hand. All of it follows from the field's
// type and JSON name, so a new field of plan.Plan needs no code here.
type field struct {
	name  string
	index int
	// unit is what 1 stands for in a field that is written as a duration, and 0 in other fields.
	unit time.Duration
	// chance: the field counts per million, and is written as a percentage.
	chance bool
}

var (
	// renamed has the JSON names that change by more than losing their unit.
	renamed = map[string]string{"safety_ms": "length", "liveness_ms": "recovery", "length_ms": "for"}
	// bookkeeping lists the fields that only the simulator sets.
	bookkeeping = []string{"format", "small", "short", "minimal", "scenario", "kept", "origin", "overload", "families", "number", "own", "only_client"}
)

// fieldsOf lists the fields of a struct that can be written by hand.
func fieldsOf(t reflect.Type) (fields []field) {
	for _, s := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(s.Tag.Get("json"), ",")
		if name == "" || name == "-" || slices.Contains(bookkeeping, name) {
			continue
		}
		f := field{name: name, index: s.Index[0]}
		switch {
		case strings.HasSuffix(name, "_ms"), name == "wait", s.Type == reflect.TypeFor[plan.Milliseconds]():
			f.name, f.unit = strings.TrimSuffix(name, "_ms"), time.Millisecond
		case strings.HasSuffix(name, "_us"):
			f.name, f.unit = strings.TrimSuffix(name, "_us"), time.Microsecond
		case s.Type == reflect.TypeFor[netsim.Time](), s.Type == reflect.TypeFor[histories.Time]():
			f.unit = time.Nanosecond
		case t == reflect.TypeFor[netsim.Profile]():
			f.chance = name != "bytes_per_second"
		}
		f.name = cmp.Or(renamed[name], f.name)
		fields = append(fields, f)
	}
	return fields
}

func namesOf(fields []field) (names []string) {
	for _, f := range fields {
		names = append(names, f.name)
	}
	return names
}
