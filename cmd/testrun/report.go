package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

const module = "github.com/reprise-mq/reprise"

// event is a line of "go test -json" (see "go doc test2json"). An event without a Test concerns its
// package.
type event struct {
	Time          time.Time
	Action        string
	Package, Test string
	Elapsed       float64
	Output        string
}

// place identifies a top-level test function, or a whole package if the field test is "". Subtests
// count as part of their test function.
type place struct{ pkg, test string }

func (p place) String() string {
	return strings.TrimSpace(strings.TrimPrefix(p.pkg, module+"/") + " " + p.test)
}

// report prints the progress of tests.
type report struct {
	out io.Writer
	// printed is the time of the last output.
	printed time.Time
	// begun holds the start time of each running test function.
	begun map[place]time.Time
	// output holds what each running test function has printed.
	output map[place]*strings.Builder
	// How many test functions passed, and how many were skipped.
	passed, skipped int
	failed          []place
	// subtests are the failed subtests, by test function.
	subtests map[place][]string
	slow     []timing
}

// timing is the duration of a test function.
type timing struct {
	place
	took float64 // seconds
}

func newReport(out io.Writer) *report {
	return &report{
		out: out, printed: time.Now(),
		begun: map[place]time.Time{}, output: map[place]*strings.Builder{}, subtests: map[place][]string{},
	}
}

func (r *report) print(text string) {
	fmt.Fprint(r.out, text)
	r.printed = time.Now()
}

// take processes a line of "go test -json". Any other line is printed unchanged.
func (r *report) take(line []byte) {
	var e event
	if err := json.Unmarshal(line, &e); err != nil || e.Action == "" {
		r.print(string(line))
		return
	}
	function, subtest, _ := strings.Cut(e.Test, "/")
	at := place{e.Package, function}
	switch {
	case e.Action == "build-output":
		r.print(e.Output)
	case e.Action == "output":
		if !strings.HasPrefix(e.Output, "=== ") { // the start of a test is not worth a line
			r.keep(at, e.Output)
		}
	case e.Test == "":
		r.takePackage(at, e)
	case subtest != "":
		if e.Action == "fail" {
			r.subtests[at] = append(r.subtests[at], subtest)
		}
	default:
		r.takeTest(at, e)
	}
}

func (r *report) keep(at place, text string) {
	if r.output[at] == nil {
		r.output[at] = &strings.Builder{}
	}
	r.output[at].WriteString(text)
}

// takeTest processes the start or end of a test function.
func (r *report) takeTest(at place, e event) {
	switch e.Action {
	case "run":
		r.begun[at] = e.Time
		return
	case "pass":
		r.passed++
	case "skip":
		r.skipped++
	case "fail":
		r.fail(at)
	default:
		return // the test pauses or continues
	}
	r.slow = append(r.slow, timing{at, e.Elapsed})
	delete(r.begun, at)
	delete(r.output, at)
}

func (r *report) fail(at place) {
	r.failed = append(r.failed, at)
	if text := r.output[at]; text != nil {
		r.print(text.String())
	}
}

// takePackage processes the end of a package. Tests that have not ended by then count as failed.
func (r *report) takePackage(at place, e event) {
	if !slices.Contains([]string{"pass", "fail", "skip"}, e.Action) {
		return
	}
	before := len(r.failed)
	for _, test := range slices.SortedFunc(maps.Keys(r.begun), byName) {
		if test.pkg == at.pkg {
			r.fail(test)
			delete(r.begun, test)
			delete(r.output, test)
		}
	}
	named := len(r.failed) > before || slices.ContainsFunc(r.failed, func(p place) bool { return p.pkg == at.pkg })
	if e.Action == "fail" && !named {
		r.failed = append(r.failed, at)
	}
	if text := r.output[at]; text != nil && e.Action != "skip" {
		r.print(strings.TrimPrefix(text.String(), "PASS\n"))
	}
	delete(r.output, at)
}

func byName(a, b place) int {
	return cmp.Or(cmp.Compare(a.pkg, b.pkg), cmp.Compare(a.test, b.test))
}

// tick names the running tests if nothing was printed for a while.
func (r *report) tick(now time.Time, quiet time.Duration) {
	if now.Sub(r.printed) < quiet || len(r.begun) == 0 {
		return
	}
	var list []string
	for _, at := range slices.SortedFunc(maps.Keys(r.begun), byName) {
		list = append(list, fmt.Sprintf("%s (%.0f s)", at, now.Sub(r.begun[at]).Seconds()))
	}
	const shown = 4
	more := ""
	if n := len(list) - shown; n > 0 {
		list, more = list[:shown], fmt.Sprintf(" and %d more", n)
	}
	r.print(fmt.Sprintf("...  \t%d passed, at work: %s%s\n", r.passed, strings.Join(list, ", "), more))
}

func (r *report) failures() int { return len(r.failed) }

// summary lists the slowest tests. It also lists the failed tests, each with a command to repeat
// it. The last line has the counts.
func (r *report) summary() {
	const slowest = 5
	for _, at := range slices.SortedFunc(maps.Keys(r.begun), byName) {
		r.fail(at) // "go test" ended during this test
	}
	slices.SortStableFunc(r.slow, func(a, b timing) int { return cmp.Compare(b.took, a.took) })
	r.print("\nslowest tests:\n")
	for _, t := range r.slow[:min(slowest, len(r.slow))] {
		r.print(fmt.Sprintf("  %6.1f s  %s\n", t.took, t.place))
	}
	if len(r.failed) > 0 {
		folder, _ := os.Getwd()
		r.print(fmt.Sprintf("\nfailed, in %s:\n", folder))
	}
	for _, at := range r.failed {
		r.print("  " + at.String() + "\n")
		for _, name := range r.subtests[at] {
			r.print("      " + name + "\n")
		}
		r.print("      again: " + repeatCommand(at) + "\n")
	}
	r.print(fmt.Sprintf("\n%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), r.skipped))
}

// repeatCommand returns the command that repeats a test function or a package.
func repeatCommand(at place) string {
	if at.test == "" {
		return "go test " + at.pkg
	}
	return fmt.Sprintf("go test -run '^%s$' %s", at.test, at.pkg)
}
