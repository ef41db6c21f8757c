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

func TestHunt(t *testing.T) {
	const file = "cmd/reprise-sim/main.go"
	root := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module m\ngo 1.22\n", file: standIn} {
		name = filepath.Join(root, name)
		if os.MkdirAll(filepath.Dir(name), 0o755) != nil || os.WriteFile(name, []byte(text), 0o644) != nil {
			t.Fatal("cannot write", name)
		}
	}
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
