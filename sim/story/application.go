package story

import (
	"fmt"
	"strings"
)

// Application is what a user's program did in a run, in the user's terms. A page shows it. All of its texts
// are printable, and all of its times are in microseconds since the cluster was ready.
type Application struct {
	// Steps are in the order of their times.
	Steps   []Step   `json:"steps"`
	Records []Record `json:"records"`
	// Rows are the timelines of the processes, of the other targets of faults, and of the partitions.
	Rows []Row `json:"rows"`
	// Limits says what the lists leave out.
	Limits string `json:"limits"`
	// Warnings are the paragraphs of Story.Also.
	Warnings []string `json:"-"`
}

// Step is one thing that a process did, or that happened to it.
type Step struct {
	Micros int64 `json:"at"`
	// Row is the name of the step's row, or "".
	Row  string `json:"row"`
	Text string `json:"text"`
	// Records are indexes into Application.Records.
	Records []int `json:"records,omitempty"`
	// Told: the step is a line of the story. Wrong: it did the harm.
	Told  bool `json:"told,omitempty"`
	Wrong bool `json:"wrong,omitempty"`
	Fault bool `json:"fault,omitempty"`
}

// Record is a user's record as text.
type Record struct {
	// Place is the partition and the offset.
	Place   string `json:"place"`
	Key     string `json:"key"`
	Value   string `json:"value"`
	Headers string `json:"headers,omitempty"`
	// Origin names the writer, and says if the record was aborted.
	Origin string `json:"origin"`
	// Followed: the story is about this record.
	Followed bool `json:"followed,omitempty"`
}

// Row is a timeline.
type Row struct {
	Name  string `json:"name"`
	Spans []Span `json:"spans,omitempty"`
}

// Span is a time in which a process ran or owned a partition, or in which a fault lasted.
type Span struct {
	From int64  `json:"from"`
	To   int64  `json:"to"`
	Text string `json:"text"`
	// Process is "" for a fault.
	Process string `json:"process,omitempty"`
}

const (
	applicationColumns = 120
	// LineColumns is the width that the story of an application has for the text of a Line.
	LineColumns = applicationColumns - len("> 1234567.8 ms  ")
)

// ofApplication returns the text of an application's story. Detail and commands are not wrapped, because
// they are stack traces, a program's output, or text to copy.
func (s *Story) ofApplication() string {
	var b strings.Builder
	writeWrapped(&b, fmt.Sprintf("%s: %s: %s", s.Verdict, s.Name, s.Headline))
	if s.Detail != "" {
		fmt.Fprintln(&b, s.Detail)
	}
	for _, l := range s.Lines {
		writeLine(&b, l)
	}
	if s.Cause != "" {
		writeWrapped(&b, "Cause: "+s.Cause, "Fix: "+s.Fix)
	}
	writeWrapped(&b, s.Application.Warnings...)
	for _, c := range s.Commands {
		fmt.Fprintf(&b, "%s: %s\n", c.For, c.Line)
	}
	return b.String()
}

func writeWrapped(b *strings.Builder, paragraphs ...string) {
	const indent = "  "
	for _, line := range paragraphs {
		if len(line) > applicationColumns {
			line = strings.ReplaceAll(wrap(line, applicationColumns-len(indent)), "\n", "\n"+indent)
		}
		fmt.Fprintln(b, line)
	}
}
