// Package planted is a list of bugs for the broker. The simulator must find each of them, which
// shows how good it is. A bug is a small edit, described as data in the folder bugs. It is built
// with go build -overlay, so the broker's code needs no flag to turn it on.
//
// This package never runs a build. Command killsheet does, and prints which seed finds each bug.
//
// This package is not a stable API.
package planted

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Bug is a defect that is deliberately built into the broker to test that the simulator finds it.
type Bug struct {
	Name string
	// Class identifies the category of real-world bugs that this one imitates, such as "a batch
	// appended twice"; see bugs/core.txt.
	Class int
	// Loses: the bug loses or duplicates data, or makes a client read wrong data. The clients'
	// history alone must show such a bug.
	Loses bool
	// Plans is a hint: arguments of reprise-sim run that choose the plans, in case standard seeds do not
	// find the bug.
	Plans []string
	// Rare: a short search with fresh seeds may miss the bug by chance.
	Rare bool
	// Missed says why seeds do not find the bug; "" if they do.
	Missed string
	// Verdicts are the names of the verdicts that show the bug. A run must fail with one of them.
	// If there are none, any failure counts.
	Verdicts []string
	// Test is set for a real bug, whose edits undo its fix.
	Test Test
	// Why says in a sentence why the edit is a bug.
	Why   string
	Edits []Edit
}

// Test names a regression test.
type Test struct {
	// Package is a path from the root of the project, such as ./broker.
	Package string
	// Name may go on to a subtest, after a slash.
	Name string
}

// Edit replaces one piece of text in one file.
type Edit struct {
	// File is a path from the root of the project.
	File string
	// Old occurs exactly once in the file.
	Old, New string
}

// Texts maps the paths of source files, from the root of the project, to their new contents.
type Texts map[string]string

// Apply returns the files that the bug edits, as they are with the bug. root is the root folder of
// the project.
func (b *Bug) Apply(root string) (Texts, error) {
	texts := make(Texts)
	for _, e := range b.Edits {
		text, ok := texts[e.File]
		if !ok {
			data, err := os.ReadFile(filepath.Join(root, e.File))
			if err != nil {
				return nil, fmt.Errorf("plant %s: %w", b.Name, err)
			}
			text = string(data)
		}
		if n := strings.Count(text, e.Old); n != 1 {
			return nil, fmt.Errorf("plant %s: the text to replace stands in %s %d times, not once:\n%s", b.Name, e.File, n, e.Old)
		}
		texts[e.File] = strings.Replace(text, e.Old, e.New, 1)
	}
	return texts, nil
}

// Overlay writes the texts into a folder. It also writes the list of these files that go build
// -overlay needs, and returns the name of the list. In such a build, the broker's assertions are off unless
// AssertionsVariable is set.
func (t Texts) Overlay(root, folder string) (string, error) {
	texts, err := assertionSwitch.Apply(root)
	if err != nil {
		return "", err
	}
	maps.Copy(texts, t)

	overlay := struct{ Replace map[string]string }{make(map[string]string)}
	for _, file := range slices.Sorted(maps.Keys(texts)) {
		edited := filepath.Join(folder, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(edited, []byte(texts[file]), 0o644); err != nil {
			return "", err
		}
		overlay.Replace[filepath.Join(root, file)] = edited
	}
	list, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	name := filepath.Join(folder, "overlay.json")
	return name, os.WriteFile(name, list, 0o644)
}
