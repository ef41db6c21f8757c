package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/page"
	"github.com/reprise-mq/reprise/sim/story"
)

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
	told.Facts = []string{s.label.Name, fmt.Sprint("seed ", s.seed)}
	if s.label.Command != "" {
		told.Commands = []story.Command{{For: "Run it again", Line: s.label.Command}}
	}
	return told
}

var (
	temporaryFolder = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "simtest-") })
	unsafeInPath    = regexp.MustCompile(`[^\w-]+`)
)

// writePage writes the page of a run, and returns its path. Under rapid, each failure replaces the page
// of the one before, so the page of the smallest case remains.
func (s *search) writePage(o *outcome, told *story.Story) (path string, err error) {
	folder := cmp.Or(s.label.Folder, setting("out"))
	if folder == "" {
		folder, err = temporaryFolder()
	} else if folder, err = filepath.Abs(folder); err == nil {
		err = os.MkdirAll(folder, 0o777)
	}
	if err != nil {
		return "", err
	}
	// The hash tells apart the tests of different packages, and names that differ in unsafe characters.
	name := fmt.Sprintf("%.100s-%04x", unsafeInPath.ReplaceAllString(s.label.Name, "_"), uint16(prng.HashString(testedPackage()+s.label.Name)))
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
