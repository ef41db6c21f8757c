// Package faultkind has one row for each kind of fault: the fields that it takes, what it does to a
// cluster, and how stories describe it. The package neither draws nor injects a fault.
package faultkind

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Row describes a kind of fault.
type Row struct {
	// Name is the value of the plan.Kind.
	Name   string
	Family string
	Hits   Scope
	// Fields lists what a hand-written plan may give besides target, strength and the fields of every fault.
	Fields string
	// Strength holds for hand-written plans. It is zero if the kind takes none.
	Strength Span
	// Limits bounds the strength in every plan, saved ones too. The zero value sets no bound.
	Limits Range
	Traits Trait
	// FewestNodes is the size of the smallest cluster on which the fault has an effect.
	FewestNodes int
	// Config is the topic config that the fault sets, if the kind is an alias of set-config.
	Config string
	// Effect explains the fault in a story, unless its name does. A # stands for the strength.
	Effect string
	// Variants replace Effect for the strengths that have a meaning of their own.
	Variants variants
}

type variants = map[int64]string

// Scope is what the target of a fault selects.
type Scope string

// The scopes of targets.
const (
	Nothing   Scope = ""
	Node      Scope = "node"
	Partition Scope = "partition"
	Topic     Scope = "topic"
)

// Trait is a set of properties that several kinds share.
type Trait uint

const (
	// Restarts: a node starts after the fault.
	Restarts Trait = 1 << iota
	// Damages: the fault destroys synced data, so it strikes only while every raft group can lose a disk.
	Damages
	// Endangers: seeds draw the fault only where they may draw damage. It falsifies a read, follows a
	// loss, or fails a write, which would hide a sole voter's committed entry from the oracle.
	Endangers
	// Destroys: a node is lost, and a new one replaces it.
	Destroys
	// Moves: the replicas of partitions change.
	Moves
	// Slows: the cluster goes on working, but more slowly.
	Slows
	// Interrupts: the fault may hit the recovery from a lost majority.
	Interrupts
)

// Range has the numbers from Low to High.
type Range struct{ Low, High int64 }

// Has reports whether n is in the range.
func (r Range) Has(n int64) bool { return r.Low <= n && n <= r.High }

// Span is the default and the range of a strength. With a unit, it is written as a duration.
type Span struct {
	Usual int64
	Range
	Unit time.Duration
}

// Text writes a strength as a hand-written plan has it.
func (s Span) Text(strength int64) string {
	if s.Unit > 0 {
		return (time.Duration(strength) * s.Unit).String()
	}
	return strconv.FormatInt(strength, 10)
}

var byName = func() map[string]Row {
	rows := make(map[string]Row)
	for _, r := range table {
		rows[r.Name] = r
	}
	return rows
}()

// Of returns the row of a kind, or the zero Row if there is no such kind.
func Of[K ~string](kind K) Row { return byName[string(kind)] }

// All lists the kinds in the order of the table.
func All[K ~string]() (kinds []K) {
	for _, r := range table {
		kinds = append(kinds, K(r.Name))
	}
	return kinds
}

// With lists the kinds that have any of the traits.
func With[K ~string](traits Trait) []K {
	return slices.DeleteFunc(All[K](), func(kind K) bool { return Of(kind).Traits&traits == 0 })
}

// Takes reports whether a field is among the kind's Fields.
func (r Row) Takes(field string) bool { return slices.Contains(strings.Fields(r.Fields), field) }

// HasStrength reports whether the kind takes a strength.
func (r Row) HasStrength() bool { return r.Strength != Span{} }

// Describe says what a fault of a given strength does. It returns "" if the kind's name says it all.
func (r Row) Describe(strength int64) string {
	return strings.ReplaceAll(cmp.Or(r.Variants[strength], r.Effect), "#", strconv.FormatInt(strength, 10))
}
