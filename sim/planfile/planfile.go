// Package planfile reads plans that are written by hand, in YAML or JSON:
//
//	nodes: 3
//	faults:
//	  - {kind: isolate, at: 5s, for: 10s, target: leader}
//
// The fields are those of plan.Plan, and docs/reference/plan-fields.md lists them. Each has a default, and times are
// durations. An unknown name, or a fault that can never fire, is refused. The package runs nothing.
package planfile

import (
	"bytes"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v3"

	"github.com/reprise-mq/reprise/histories/textfile"
	"github.com/reprise-mq/reprise/histories/yamltext"
	"github.com/reprise-mq/reprise/sim/plan"
)

// The largest plans, in bytes of UTF-8.
const (
	maxWritten = 1 << 20
	maxSaved   = 256 << 20
)

// File is a valid plan file. It gives a plan for any seed, and may be used by several goroutines.
type File struct {
	// Seed is the seed that the file names, or 1.
	Seed uint64
	// Ignored has the unknown fields of a saved plan. In a hand-written plan they are errors.
	Ignored []string
	// Warnings names the fields of a hand-written plan that other fields leave without effect.
	Warnings []string

	// One of these is set.
	saved   []byte
	written *yaml.Node
}

var formatField = regexp.MustCompile(`"[fF]ormat"\s*:`)

// isSaved reports whether a text is a JSON object with the field "format", even a broken one.
func isSaved(text []byte) bool {
	return isObject(text) && formatField.Match(text)
}

// Read reads a hand-written plan of up to 1 MiB, or one that plan.Encode has saved. The text is UTF-8
// or UTF-16. An error wraps plan.ErrPlan.
func Read(from io.Reader) (*File, error) {
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(from), maxSaved+1))
	switch {
	case err != nil:
		return nil, notPlan(err)
	case len(text) > maxSaved:
		return nil, notPlan(fmt.Errorf("it has more than %d MiB", maxSaved>>20))
	}
	if text = tidy(text); isSaved(text) {
		p, ignored, err := plan.Read(bytes.NewReader(text))
		if err != nil {
			return nil, fmt.Errorf(`%w (read as a saved plan, because it has the field "format")`, err)
		}
		return &File{Seed: p.Seed, Ignored: ignored, saved: text}, nil
	}
	if err := textfile.Check(text); err != nil {
		return nil, notPlan(err)
	}
	if len(text) > maxWritten {
		return nil, notPlan(fmt.Errorf("a hand-written plan has at most %d MiB", maxWritten>>20))
	}
	root, err := yamltext.Parse(text, maxValues)
	if err != nil {
		return nil, notPlan(withTypo(err, text))
	}
	p, warnings, err := build(root, 1)
	if err != nil {
		return nil, notPlan(withTypo(err, text))
	}
	return &File{Seed: p.Seed, Warnings: warnings, written: root}, nil
}

func notPlan(why error) error { return fmt.Errorf("%w: %w", plan.ErrPlan, why) }

// Plan returns a new plan for a seed. The seed draws the timing of the run, and the operations and
// machine settings that the file leaves out.
func (f *File) Plan(seed uint64) (p *plan.Plan) {
	var err error
	if f.written != nil {
		p, _, err = build(f.written, seed)
	} else {
		p, err = plan.Decode(f.saved)
	}
	if err != nil { // no check depends on the seed
		panic(fmt.Sprintf("planfile: seed %d of a file that Read has accepted: %v", seed, err))
	}
	p.Seed = seed
	return p
}
