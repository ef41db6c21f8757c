package simtest

import (
	"fmt"
	"regexp"
	"strings"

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
	checkFailed    = "check-failed"
	interrupted    = "interrupted"
)

var headlines = map[string]string{
	assertion:      "An assertion of the test failed.",
	processError:   "A process ended with an error that no fault explains.",
	checkFailed:    "The command that checks the results failed.",
	programPanic:   "The program panicked.",
	timeLimit:      "The run did not end in time.",
	ignoredContext: "A process did not return when its context ended.",
	goroutineLeak:  "The program left goroutines behind.",
	frozen:         "Virtual time stands still.",
	outerFailure: "The test's own t failed during this seed. Report failures to the Cluster instead, as in c.Errorf:\n" +
		"then the seed is repeated, its faults are shrunk, and it gets a story.",
}

// report describes a failure. shown is the run whose story is told. A test's report begins with how the
// failure has repeated, and with its faults as Go source.
func (s *search) report(first, shown *outcome, repetition string) *Failure {
	f := &Failure{Seed: s.seed, Name: shown.name, Message: shown.message, Faults: shown.faults, Trace: first.trace}
	var b strings.Builder
	if s.t != nil {
		fmt.Fprintf(&b, "seed %d failed. %s\n", s.seed, repetition)
		writeFaults(&b, first, shown)
		b.WriteString("\n")
	}
	told := s.tell(shown)
	if told.Application != nil && first.shortcut != "" && shown == first {
		told.Application.Warnings = append(told.Application.Warnings, first.shortcut)
		told.Also = strings.Join(told.Application.Warnings, "\n")
	}
	if shown.isRecorded() {
		path, err := s.writePage(shown, told)
		if f.Page = path; err != nil {
			f.Page, path = "", fmt.Sprintf("not written: %v", err)
		}
		told.Commands = append(told.Commands, story.Command{For: "Its page", Line: path})
	}
	_ = told.Write(&b) // a Builder never fails
	f.Report = b.String()
	return f
}

func (o *outcome) isRecorded() bool { return o.result != nil && o.result.Recording != nil }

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

var ownFrame = regexp.MustCompile(`\n(runtime/debug\.Stack|panic\(|.*/sim/simtest\.).*\n\t.*`)

// programFrames removes the frames of this package from a stack trace.
func programFrames(stack string) string { return ownFrame.ReplaceAllString(stack, "") }
