package main

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/planted/internal/source"
)

const example = `package access

func (n *node) step(i int) {
	if i < 0 {
		panic(i)
	}
	if i > 9 {
		n.reset()
		return
	}
}
`

func TestReport(t *testing.T) {
	var files []*source.File
	profile := "mode: set\n"
	for _, name := range []string{"broker/access/certificate.go", "broker/access/step.go"} { // the first is outside
		f, err := source.Parse(name, example)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
		for _, b := range []string{"3.28,4.11 1 1", "4.11,5.11 1 0", "7.2,7.11 1 1", "7.11,10.3 2 0"} {
			profile += source.Module + name + ":" + b + "\n"
		}
	}
	var out strings.Builder
	if err := report(&out, files, profile); err != nil {
		t.Fatal(err)
	}
	const want = "broker/access/step.go:8: 2 in node.step: n.reset() package share reached missed panics outside " +
		"broker/access 66.7 % 4 2 1 3 total 66.7 % 4 2 1 3 "
	if !strings.HasPrefix(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("got\n%s", out.String())
	}
}
