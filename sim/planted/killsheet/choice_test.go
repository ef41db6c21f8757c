package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/planted"
)

// The verdicts, scenarios and workloads on the kill sheet exist.
func TestSheetIsValid(t *testing.T) {
	if _, err := (choice{}).bugs(t.Context(), "../../.."); err != nil {
		t.Error(err)
	}
}

func TestChoice(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(root, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("a.go", "old")
	write("b.go", "old")
	for _, args := range []string{"init", "add .", "-c user.name=n -c user.email=e -c commit.gpgsign=false commit -m m"} {
		if text, err := exec.Command("git", append([]string{"-C", root}, strings.Fields(args)...)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, text)
		}
	}
	write("b.go", "old, and more")
	const edit = "<<<\nold\n===\nnew\n>>>\n"
	const list = "== a\n-- a.go\n" + edit + "== b\nverdicts lost-write stuck\n-- b.go\n" + edit
	for _, c := range []struct{ more, only, since, want string }{
		{want: "[a b]"},
		{only: "^a", want: "[a]"},
		{since: "HEAD", want: "[b]"},
		{since: "HEAD", only: "a", want: "[]"},
		{since: "--help", want: "--since --help: git diff"},
		{only: "c", want: "no bug whose name matches"},
		{more: "verdicts lost-wirte\n", want: `no verdict "lost-wirte"`},
		{more: "scenario none\n", want: "no such scenario"},
		{more: edit, want: "0 times"},
	} {
		write("list", list+c.more)
		bugs, err := choice{filepath.Join(root, "list"), c.only, c.since}.bugs(t.Context(), root)
		var names []string
		for _, b := range bugs {
			names = append(names, b.Name)
		}
		got := "[" + strings.Join(names, " ") + "]"
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestSampleRotates(t *testing.T) {
	bugs, drawn := []planted.Bug{{Name: "a"}, {Name: "b", Missed: "so"}, {Name: "c"}, {Name: "d"}, {Name: "e", Rare: true}}, make(map[string]bool)
	for seed := range uint64(50) {
		got := sample(bugs, 1, seed)
		if drawn[got[0].Name] = true; len(got) != 1 || sample(bugs, 9, seed)[0].Name != got[0].Name {
			t.Fatalf("seed %d draws %v, and then %v", seed, got, sample(bugs, 9, seed))
		}
	}
	if len(drawn) != 3 || drawn["b"] {
		t.Errorf("drawn: %v, want a, c and d", drawn)
	}
}
