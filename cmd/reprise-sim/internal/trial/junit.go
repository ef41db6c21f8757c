package trial

import (
	"encoding/xml"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/checker"
)

type junitSuite struct {
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Time     string      `xml:"time,attr"`
	Cases    []junitCase `xml:"testcase"`
}

type junitCase struct {
	Name    string     `xml:"name,attr"`
	Class   string     `xml:"classname,attr"`
	Time    string     `xml:"time,attr,omitempty"`
	Failure *junitNote `xml:"failure"`
	Error   *junitNote `xml:"error"`
	Skipped *junitNote `xml:"skipped"`
	Output  string     `xml:"system-out,omitempty"`
}

type junitNote struct {
	Type    string `xml:"type,attr,omitempty"`
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// WriteJUnit writes a test case for each seed. A weak seed counts as skipped. Summary.Err is a further
// case, so that the file is green only if the exit code is.
func (s *Summary) WriteJUnit(w io.Writer) error {
	suite := junitSuite{Name: "reprise-sim " + s.command + " " + s.name, Time: seconds(s.took), Failures: s.count(checker.Fail), Skipped: s.count(checker.Weak)}
	for _, o := range s.outcomes {
		c := junitCase{
			Name: fmt.Sprint("seed ", o.Seed), Class: s.name,
			Time:   seconds(time.Duration(o.WallMs) * time.Millisecond),
			Output: strings.Join(slices.Concat(o.ruleLines(), o.Warnings, o.Notes), "\n"),
		}
		switch o.Verdict {
		case checker.Fail:
			c.Failure = &junitNote{Type: o.Name, Message: firstLine(o.Message), Text: o.Story() + o.repetition() + o.shrinking()}
		case checker.Weak:
			c.Skipped = &junitNote{Message: firstLine(o.String()), Text: o.String()}
		}
		suite.Cases = append(suite.Cases, c)
	}
	if s.Err != nil {
		note := &junitNote{Message: firstLine(s.Err.Error()), Text: s.Err.Error()}
		suite.Errors, suite.Cases = 1, append(suite.Cases, junitCase{Name: "all seeds", Class: s.name, Error: note})
	}
	suite.Tests = len(suite.Cases)
	text, err := xml.MarshalIndent(struct {
		XMLName xml.Name   `xml:"testsuites"`
		Suite   junitSuite `xml:"testsuite"`
	}{Suite: suite}, "", "  ")
	if err == nil {
		_, err = fmt.Fprintf(w, "%s%s\n", xml.Header, text)
	}
	return err
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()) }
