package lab

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/planted"
)

// standIn takes the place of reprise-sim, and builds in a moment. Seed 2 always fails.
const standIn = `package main

import "os"

const limit = 9

type judge[T any] struct{}

func (judge[T]) sum(_ int, first int, more ...int) (total int) {
	defer func() { total += first }()
	first, second := first+0, more[0]
	return second
}

func (j *judge[T]) print(seed int) {
	verdict := "pass"
	if seed == 2 || j.sum(0, seed, 1) > limit {
		verdict = "fail"
	}
	os.Stdout.WriteString("{\"verdict\":\"" + verdict + "\",\"anomalies\":[\"stuck\"]}")
}

func main() { new(judge[int]).print(int(os.Args[6][0] - '0')) }
`

// checkout returns a module with the given files, and the broker's real package invariant.
func checkout(t *testing.T, files map[string]string) string {
	const assertions = "broker/internal/invariant/invariant.go"
	source, err := os.ReadFile("../../../../" + assertions)
	if err != nil {
		t.Fatal(err)
	}
	files[assertions] = string(source)
	files["go.mod"] = "module m\ngo 1.22\n"

	root := t.TempDir()
	for name, text := range files {
		name = filepath.Join(root, name)
		if os.MkdirAll(filepath.Dir(name), 0o755) != nil || os.WriteFile(name, []byte(text), 0o644) != nil {
			t.Fatal("cannot write", name)
		}
	}
	return root
}

func TestHunt(t *testing.T) {
	const file = "cmd/reprise-sim/main.go"
	root := checkout(t, map[string]string{file: standIn})
	cases := []struct {
		old, new, verdict string
		seed              uint64
	}{
		{"first+0", "first+5", "stuck", 4},
		{"> limit {", "> 3 {", "stuck", 3},
		{"limit = 9", "limit = 5", "stuck", 5},
		{"more[0]", "more[1]", "crash", 1},
		{"return second", "return second - 1", "", 0},
	}
	var bugs []planted.Bug
	for _, c := range cases {
		bugs = append(bugs, planted.Bug{Name: c.new, Edits: []planted.Edit{{File: file, Old: c.old, New: c.new}}})
	}
	l, err := Open(t.Context(), root, bugs)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	for i, c := range cases {
		err := l.With(t.Context(), &bugs[i], func(s *Simulator) error {
			if shared := s.bug != ""; shared == strings.HasPrefix(c.old, "limit") {
				t.Errorf("%s: shared build: %t", c.new, shared)
			}
			h, err := l.Hunt(t.Context(), s, &bugs[i], Search{First: 1, Last: 6})
			if err == nil && (h.Verdict != c.verdict || h.Seed != c.seed) {
				t.Errorf("%s: %v", c.new, h)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// assertingStandIn reports what broker.Run panics with. In seed 1, a client has seen a loss before that.
const assertingStandIn = `package main

import ("fmt"; "os"; "m/broker")

func main() {
	defer func() {
		verdict, anomalies, what := "pass", "", recover()
		if what != nil {
			verdict, anomalies = "fail", "\"panic\""
		}
		if what != nil && os.Args[6] == "1" {
			anomalies += ",\"lost-write\""
		}
		fmt.Printf("{\"verdict\":%q,\"anomalies\":[%s],\"witness\":%q}", verdict, anomalies, fmt.Sprint(what))
	}()
	broker.Run()
}
`

// Assertions are off unless a search is for them. Such a search counts neither other panics, nor a run in which
// a client has already seen the bug.
func TestHuntByAssertions(t *testing.T) {
	const file = "broker/broker.go"
	root := checkout(t, map[string]string{
		"cmd/reprise-sim/main.go": assertingStandIn,
		file:                      "package broker\nimport \"m/broker/internal/invariant\"\nfunc Run() { if false { invariant.Broken(\"wrong\") } }\n",
	})
	bugs := []planted.Bug{
		{Name: "asserted", Edits: []planted.Edit{{File: file, Old: "false", New: "true"}}},
		{Name: "other panic", Edits: []planted.Edit{{File: file, Old: "if false", New: "panic(1); if false"}}},
	}
	l, err := Open(t.Context(), root, bugs)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	for _, c := range []struct {
		bug        *planted.Bug
		assertions bool
		seed       uint64 // 0 if the search must find nothing
	}{{&bugs[0], true, 2}, {&bugs[0], false, 0}, {&bugs[1], true, 0}} {
		err := l.With(t.Context(), c.bug, func(s *Simulator) error {
			h, err := l.Hunt(t.Context(), s, c.bug, Search{First: 1, Last: 3, BlackBox: c.assertions, Assertions: c.assertions})
			if err == nil && h.Seed != c.seed {
				t.Errorf("%s, with assertions %t: %v", c.bug.Name, c.assertions, h)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}
