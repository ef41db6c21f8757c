package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/story"
)

// Package story explains every name that a failure can have, and no other.
func TestVerdictsAreExplained(t *testing.T) {
	same := func(names map[string]string, meanings map[string]story.Meaning) {
		t.Helper()
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if m := meanings[name]; m.What == "" || m.LookAt == "" {
				t.Errorf("sim/story/meanings.go does not explain %q", name)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(meanings)) {
			if _, known := names[name]; !known {
				t.Errorf("sim/story/meanings.go explains %q, which no constant declares", name)
			}
		}
	}
	same(constants(t, "checker", "Name"), story.Seen)
	inside := constants(t, "sim", "Name")
	maps.Copy(inside, constants(t, "cmd/reprise-sim", "Name"))
	same(inside, story.Inside)
}

// The tables of docs/reference/verdicts.md say what package story says. Each name has one row.
func TestVerdictTables(t *testing.T) {
	file := filepath.Join("..", "..", "docs", "reference", "verdicts.md")
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	tables, page := verdictTables(), ""
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(data)), "\n\n") {
		if strings.HasPrefix(paragraph, "| name |") && len(tables) > 0 {
			paragraph, tables = tables[0], tables[1:]
		}
		page += paragraph + "\n\n"
	}
	switch page = strings.TrimSuffix(page, "\n"); {
	case len(tables) > 0:
		t.Errorf("%s lacks %d tables", file, len(tables))
	case *rewrite:
		if err := os.WriteFile(file, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	case page != string(data):
		t.Errorf("%s is out of date: go test ./cmd/reprise-sim -run VerdictTables -rewrite", file)
	}
}

// verdictTables returns the tables of the checker's names, of the simulator's, and of their cases.
func verdictTables() []string {
	seen := "| name | meaning | look at |\n|---|---|---|"
	inside, cases := "| name | meaning |\n|---|---|", "| name | aspect | meaning |\n|---|---|---|"
	for _, name := range slices.Sorted(maps.Keys(story.Seen)) {
		m := story.Seen[name]
		if also, shared := story.Inside[name]; shared {
			m.What += ". Found inside a node: " + also.What
		}
		seen += fmt.Sprintf("\n| `%s` | %s | %s |", name, m.What, m.LookAt)
	}
	for _, name := range slices.Sorted(maps.Keys(story.Inside)) {
		if _, shared := story.Seen[name]; !shared {
			inside += fmt.Sprintf("\n| `%s` | %s |", name, story.Inside[name].What)
		}
		for _, c := range story.Cases {
			if string(c.Name) == name {
				cases += fmt.Sprintf("\n| `%s` | `%s` | %s |", name, c.Aspect, c.What)
			}
		}
	}
	return []string{seen, inside, cases}
}
