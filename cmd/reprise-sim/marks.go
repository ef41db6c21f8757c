package main

import (
	_ "embed" // marks.txt
	"strings"
)

// markList names all marks of the broker and its client, one on each line. A mark is a trace event
// which says that the code took a rare path. A test compares the list with the source.
//
//go:embed marks.txt
var markList string

// marks returns the names of the trace events that signal a rare code path.
func marks() []string { return strings.Split(strings.TrimSpace(markList), "\n") }
