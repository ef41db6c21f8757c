package main

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/cli"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/saved"
)

// whyGone takes the name of a file.
const whyGone = `
%s is a saved failure, but it does not fail on this build. Possible reasons:
  - The bug has been fixed, or it was planted in the build that saved the file.
  - The bug is still there, but a change of the code or the plan has shifted the timing, so
    the faults miss it now. 'reprise-sim campaign' looks for it with fresh seeds.
'reprise-sim diff' with --build shows the first event at which two builds differ.
`

// brokenProperty takes the name of a file.
const brokenProperty = `
This run broke a property of a Go test, and only that test knows the property.
the failure as it was:   reprise-sim inspect %[1]s
the property again:      go test -run NAME_OF_THE_TEST -proptest.replay=%[1]s
`

// isBrokenProperty reports whether a file is a run that package proptest has saved for its test's own property.
func isBrokenProperty(file string) bool {
	if !strings.HasSuffix(file, saved.Suffix) {
		return false
	}
	_, r, err := readRun(file)
	return err == nil && r.Violation != nil && r.Violation.Name == sim.PropertyBroken
}

// tellIfGone is called with a plan that did not fail, and the file that it came from. If that file
// is a saved failure, it writes to notes why the failure may be gone.
func tellIfGone(notes io.Writer, file string, p *plan.Plan) {
	if p.Kept != nil {
		fmt.Fprintf(notes, "\n%s once failed with %q. It does not fail on this build: it is kept as the test of the fix.\n", file, p.Kept.Was)
		return
	}
	if isBrokenProperty(file) {
		fmt.Fprintf(notes, brokenProperty, cli.ShellWord(file))
		return
	}
	original := originalFailure(file)
	failed := p.Origin != nil && p.Origin.Verdict == string(checker.Fail)
	if original == "" && !failed && !p.Minimal && !strings.HasSuffix(file, ".small.plan.json") {
		return
	}
	fmt.Fprintf(notes, whyGone, file)
	if original != "" {
		fmt.Fprintf(notes, "the failure as it was:   %s\n", original)
	}
	if p.Origin != nil {
		fmt.Fprintf(notes, "saved by version:        %q\n", p.Origin.Build)
	}
	for _, c := range compareWithOrigin(p.Origin, cli.ShellWord(file)) {
		fmt.Fprintf(notes, "%-24s %s\n", c.For+":", c.Line)
	}
}

// originalFailure returns a command that shows the failure that was saved in a file, or beside it by
// 'run --save'. It returns "" if there is none.
func originalFailure(file string) string {
	if strings.HasSuffix(file, saved.Suffix) {
		if _, r, err := readRun(file); err != nil || r.Verdict != checker.Fail {
			return ""
		}
		return "reprise-sim inspect " + cli.ShellWord(file)
	}
	name := strings.TrimSuffix(file, ".plan.json") + ".txt"
	account, err := os.Open(name)
	if err != nil {
		return ""
	}
	defer func() { _ = account.Close() }()
	var seed uint64
	if _, err := fmt.Fscanf(account, "seed %d: fail", &seed); err != nil {
		return ""
	}
	return "cat " + cli.ShellWord(name)
}
