package simtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/story"
)

// Names of the failures of a program.
const (
	assertion      = "assertion"
	processError   = "process-error"
	programPanic   = "program-panic"
	timeLimit      = "time-limit"
	ignoredContext = "ignored-context"
	goroutineLeak  = "goroutine-leak"
	frozen         = "frozen"
	outerFailure   = "test-failed"
	misuse         = "misuse"
)

var headlines = map[string]string{
	assertion:      "An assertion of the test failed.",
	processError:   "A process returned an error that no fault explains.",
	programPanic:   "The program panicked.",
	timeLimit:      "The test did not end.",
	ignoredContext: "A process did not return when its context ended.",
	goroutineLeak:  "The program left goroutines behind.",
	frozen:         "Virtual time stands still.",
	outerFailure: "The test's own t failed during this seed. Report failures to the Cluster instead, as in c.Errorf:\n" +
		"then the seed is repeated, its faults are shrunk, and it gets a story.",
}

// report describes a failure. again is a later run of the same faults that failed in the same way, or
// nil. shown is the run whose story is told.
func (s *search) report(first, again, shown *outcome) *Failure {
	f := &Failure{Seed: s.seed, Name: shown.name, Message: shown.message, Faults: shown.faults}
	if first.result != nil {
		f.Trace = first.result.Trace
		f.Repeated = again != nil && again.result != nil && again.result.Trace == f.Trace
	}
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d failed. %s\n", s.seed, repetition(first, again, f.Repeated))
	writeFaults(&b, first, shown)
	told := s.tell(shown)
	if shown.isRecorded() {
		path, err := s.writePage(shown, told)
		if f.Page = path; err != nil {
			f.Page, path = "", fmt.Sprintf("not written: %v", err)
		}
		told.Commands = append(told.Commands, story.Command{For: "Its page", Line: path})
	}
	if headlines[f.Name] != "" || !shown.isRecorded() {
		told.Headline, told.Detail = told.Headline+"\n"+told.Detail, "" // a Detail would lose its line breaks
	}
	b.WriteString("\n")
	_ = told.Write(&b) // a Builder never fails
	f.Report = b.String()
	return f
}

func (o *outcome) isRecorded() bool { return o.result != nil && o.result.Recording != nil }

func repetition(first, again *outcome, exactly bool) string {
	const causes = "\nLook for state from outside the body, unseeded random numbers, the order of a map, and goroutines that race."
	switch {
	case exactly:
		return "It repeated exactly, with trace " + first.result.Trace + "."
	case again != nil:
		return "It failed again, but did not repeat exactly." + causes
	case first.final:
		return "It was not run again."
	}
	return fmt.Sprintf("It did not repeat in %d more runs.%s", maxRepeats, causes)
}

func writeFaults(b *strings.Builder, first, shown *outcome) {
	if len(shown.faults) < len(first.faults) {
		fmt.Fprintf(b, "Shrinking has left %d of its %d faults.\n", len(shown.faults), len(first.faults))
	}
	if len(shown.faults) == 0 {
		return
	}
	b.WriteString("To keep this case, set Config.Seed, and replace Config.Faults with\n\tSchedule: []simtest.Fault{\n")
	for _, f := range shown.faults {
		fmt.Fprintf(b, "\t\t%s,\n", strings.TrimPrefix(f.GoString(), "simtest.Fault"))
	}
	b.WriteString("\t},\n")
}

// tell returns the story of a failed run.
func (s *search) tell(o *outcome) *story.Story {
	told := &story.Story{Verdict: checker.Fail, Name: o.name}
	if o.isRecorded() {
		o.plan.Minimal = o.minimal && !o.scripted
		told = story.Tell(o.plan, o.result)
	}
	if headline := headlines[o.name]; headline != "" || !o.isRecorded() {
		told.Headline, told.Detail, told.Legend, told.Code = headline, printable(o.message, maxMessage), "", nil
		told.Lines = story.OfProgram(o.result)
		for i := range told.Lines {
			told.Lines[i].Text = oneLine(told.Lines[i].Text)
		}
	}
	told.Facts = []string{s.t.Name(), fmt.Sprint("seed ", s.seed)}
	if !s.underRapid { // rapid prints its own command
		told.Commands = []story.Command{{For: "Run it again", Line: s.command()}}
	}
	return told
}

var ownFrame = regexp.MustCompile(`\n(runtime/debug\.Stack|panic\(|.*/sim/simtest\.).*\n\t.*`)

// programFrames removes the frames of this package from a stack trace.
func programFrames(stack string) string { return ownFrame.ReplaceAllString(stack, "") }

// testedPackage returns the import path of the test's package, or "." if it is unknown.
func testedPackage() string {
	if info, ok := debug.ReadBuildInfo(); ok && strings.HasSuffix(info.Path, ".test") && !strings.HasPrefix(info.Path, "command-line-arguments") {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}

// command returns the shell command that runs the current seed.
func (s *search) command() string {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(s.t.Name()), "/", "$/^") + "$"
	selects := "-run"
	if _, ok := s.t.(*testing.B); ok {
		selects = "-run '^$' -bench"
	}
	return fmt.Sprintf("go test -v %s %s '%s' -simtest.seed=%d", testedPackage(), selects, strings.ReplaceAll(pattern, "'", `'\''`), s.seed)
}

var (
	temporaryFolder = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "simtest-") })
	unsafeInPath    = regexp.MustCompile(`[^\w-]+`)
)

// writePage writes the page of a run, and returns its path. Under rapid, each failure replaces the page
// of the one before, so the page of the smallest case remains.
func (s *search) writePage(o *outcome, told *story.Story) (path string, err error) {
	folder := setting("out")
	if folder == "" {
		folder, err = temporaryFolder()
	} else if folder, err = filepath.Abs(folder); err == nil {
		err = os.MkdirAll(folder, 0o777)
	}
	if err != nil {
		return "", err
	}
	// The hash tells apart the tests of different packages, and names that differ in unsafe characters.
	name := fmt.Sprintf("%.100s-%04x", unsafeInPath.ReplaceAllString(s.t.Name(), "_"), uint16(prng.HashString(testedPackage()+s.t.Name())))
	if !s.underRapid {
		name += fmt.Sprint("-seed-", s.seed)
	}
	file, err := os.Create(filepath.Join(folder, name+".html"))
	if err != nil {
		return "", err
	}
	err = page.Write(file, page.Page{Story: told, Recording: o.result.Recording, History: o.result.History, Report: &o.result.Report})
	return file.Name(), errors.Join(err, file.Close())
}
