package faults

import (
	"fmt"
	"path/filepath"
	"testing"
)

func TestExamplesLoad(t *testing.T) {
	for _, name := range []string{"docker", "kubernetes", "kafka", "kafka-loss"} {
		if _, err := Load(filepath.Join("../../../docs/examples/faults", name+".yaml")); err != nil {
			t.Error(err)
		}
	}
}

var files = map[string]string{
	"faults: [&a {name: a, do: x, undo: true, nodes: [0, 1], for: 1s .. 2s}, {<<: *a, name: b}]\n---": "<nil>",

	"faults: [&a {name: a, do: x, undo: y}, *a]": "two faults",
	"faults:\n- udno: x":                         `line 2: unknown key "udno"; did you mean .*undo`,
	"faults: [{name: a, do: x}]":                 "needs name, do and undo",
	"faults: [{aim: 2}]":                         "list ids under nodes",
	"faults: []":                                 "no faults",
	"names: {kafka: 1}":                          "no node id",
	"pause: 3s..1s":                              "nor a range",
	"timeout: 5":                                 "such as 30s",
}

func TestParse(t *testing.T) {
	for text, want := range files {
		_, err := parse([]byte(text), "")
		match(t, fmt.Sprint(err), want)
	}
}

func FuzzParse(f *testing.F) {
	for text := range files {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if p, err := parse(text, ""); err == nil {
			for first := range p.turns(1) {
				if first.Name != "" && first.pause >= 0 && first.length >= 0 {
					return
				}
				break
			}
			t.Fatalf("the plan has no valid first turn: %+v", p)
		}
	})
}
