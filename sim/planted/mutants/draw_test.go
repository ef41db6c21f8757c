package main

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/planted/internal/source"
)

const example = `package p

func (n node) String() string { return n.names[n.id-1] }

func (n *node) step(i int) {
	if i < 0 {
		panic(i)
	}
	if i > 9 {
		n.traceMark(i + 1)
	}
	last := i - 1
	if last >= n.end {
		n.count++
	}
	switch {
	case n.idle:
		n.count++
	}
}
`

func TestMutations(t *testing.T) {
	f, err := source.Parse("p.go", example)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range mutations(f) {
		b := m.bug("m")
		got = append(got, b.Why)
		e := b.Edits[0]
		if strings.Count(example, e.Old) != 1 || strings.Replace(example, e.Old, e.New, 1) != example[:m.from]+m.text+example[m.to:] {
			t.Errorf("%s: the edit is another:\n%s", b.Why, &b)
		}
	}
	want := []string{
		"p.go:12: `last := i - 1` becomes `last := i`",
		"p.go:13: `if last >= n.end {` becomes `if !(last >= n.end) {`",
		"p.go:13: `if last >= n.end {` becomes `if last > n.end {`",
		"p.go:14: `n.count++` is dropped",
		"p.go:17: `case n.idle:` becomes `case !(n.idle):`",
		"p.go:18: `n.count++` is dropped",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
}

// A seed always gives the same mutants, and each fits the code.
func TestDraw(t *testing.T) {
	const root = "../../.."
	tree, err := source.Load(t.Context(), root, "./sim")
	if err != nil {
		t.Fatal(err)
	}
	more, err := draw(tree, 7, 5)
	if err != nil || len(more) != 5 {
		t.Fatal(more, err)
	}
	if fewer, _ := draw(tree, 7, 2); !reflect.DeepEqual(fewer, more[:2]) {
		t.Errorf("%v is not the beginning of %v", fewer, more)
	}
	for _, b := range more {
		if _, err := b.Apply(root); err != nil {
			t.Error(err)
		}
	}
}
