package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/reprise-mq/reprise/sim/planted"
)

const standInTests = `package p

import "testing"

func TestSum(t *testing.T) {
	if sum() != 3 {
		t.Fail()
	}
}
func TestIdle(t *testing.T)   {}
func TestBroken(t *testing.T) { t.Fail() }
`

// Only a test that fails without the fix, and passes with it, counts.
func TestOnlyTestsWithTeethCount(t *testing.T) {
	cases := []struct{ bug, old, test, want string }{
		{"body", "2", "TestSum", "is found by ./p TestSum"},
		{"constant", "1", "TestSum", "2 of 5 tests fail"},
		{"idle", "2", "TestIdle", "idle: TestIdle passes without the fix"},
		{"broken", "2", "TestBroken", "broken: the tests of ./p fail without the bug, too"},
		{"renamed", "2", "TestSu", "renamed: ./p has no test TestSu"},
	}
	var list []byte
	for _, c := range cases {
		b := planted.Bug{Name: c.bug, Test: planted.Test{Package: "./p", Name: c.test}, Edits: []planted.Edit{{File: "p/p.go", Old: c.old, New: "7"}}}
		list = append(list, b.String()...)
	}
	const assertions = "broker/internal/invariant/invariant.go" // every build with planted bugs edits it
	source, err := os.ReadFile("../../../" + assertions)
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	err = os.CopyFS(root, fstest.MapFS{
		assertions:               {Data: source},
		"go.mod":                 {Data: []byte("module m\ngo 1.22\n")},
		"p/p.go":                 {Data: []byte("package p\nconst one = 1\nfunc sum() int { return one + 2 }\n")},
		"p/p_test.go":            {Data: []byte(standInTests)},
		planted.Fixed + "/p.txt": {Data: list},
	})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err = (options{jobs: 1}).run(t.Context(), root, &out); err == nil {
		t.Fatal("no error:", out.String())
	}
	for _, c := range cases {
		if got := out.String() + err.Error(); !strings.Contains(got, c.want) {
			t.Errorf("want %q in:\n%s", c.want, got)
		}
	}
}
