package trial

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// Outcome is the result of a seed, and its line of JSON. docs/reference/exec.md describes the fields.
type Outcome struct {
	Seed     uint64          `json:"seed"`
	Verdict  checker.Verdict `json:"verdict"`
	Struck   int             `json:"struck"`
	Missed   []string        `json:"missed,omitempty"`
	Warnings []string        `json:"warnings,omitempty"`
	Notes    []string        `json:"notes,omitempty"`
	Shortcut string          `json:"shortcut,omitempty"`
	WallMs   int64           `json:"wall_ms"`
	Command  string          `json:"command"`
	Output   string          `json:"output,omitempty"`

	// Rules and Idle tell how far the rules were put to the test. WhyWeak is set for a weak seed.
	Rules   []simtest.RuleResult `json:"rules,omitempty"`
	Idle    int                  `json:"idle,omitempty"`
	WhyWeak []string             `json:"why_weak,omitempty"`

	// A failure has these.
	Name    string   `json:"name,omitempty"`
	Message string   `json:"message,omitempty"`
	Report  string   `json:"report,omitempty"`
	Page    string   `json:"page,omitempty"`
	Faults  []string `json:"faults,omitempty"`

	// The first failure of a trial may have these.
	Failed int     `json:"failed,omitempty"`
	Runs   int     `json:"runs,omitempty"`
	Shrunk *Shrunk `json:"shrunk,omitempty"`
	result *simtest.Result
}

// Shrunk is a run that has failed in the same way with fewer faults.
type Shrunk struct {
	Faults  []string `json:"faults"`
	Command string   `json:"command"`
	Report  string   `json:"report"`
}

func newOutcome(r *simtest.Result, command string, took time.Duration) *Outcome {
	o := &Outcome{
		Seed: r.Seed, Verdict: checker.Pass, Struck: r.Struck, Missed: r.Missed, Warnings: r.Warnings, Notes: r.Notes,
		WallMs: took.Milliseconds(), Command: command, Shortcut: r.Shortcut, result: r,
		Rules: r.Rules, Idle: r.Idle, WhyWeak: r.Reasons,
	}
	if f := r.Failure; f != nil {
		o.Verdict, o.Name, o.Message, o.Report, o.Page, o.Faults = checker.Fail, f.Name, f.Message, f.Report, f.Page, faultTexts(f.Faults)
	} else if r.Weak {
		o.Verdict = checker.Weak
	}
	return o
}

func faultTexts(faults []simtest.Fault) []string {
	texts := make([]string, len(faults))
	for i, f := range faults {
		texts[i] = f.Text()
	}
	return texts
}

// String returns the verdict, and what it takes to look into it.
func (o *Outcome) String() string {
	switch o.Verdict {
	case checker.Fail:
		return o.heading() + indented(o.Shortcut, o.Page) + o.whereOutputIs()
	case checker.Weak:
		return o.heading() + indented(o.Shortcut) + indented(o.WhyWeak...) + indented(o.Missed...) + o.whereOutputIs()
	}
	return o.heading() + indented(o.Shortcut) + indented(o.untested()...)
}

// Story tells all about a failure's first run.
func (o *Outcome) Story() string { return o.heading() + o.whereOutputIs() + "\n" + o.Report }

func (o *Outcome) heading() string {
	verdict := string(o.Verdict)
	if o.Name != "" {
		verdict += ": " + o.Name
	}
	return fmt.Sprintf("seed %d: %s (%s struck)\n", o.Seed, verdict, count(o.Struck, "fault"))
}

func (o *Outcome) whereOutputIs() string {
	if o.Output == "" {
		return ""
	}
	return indented("what the processes printed: " + o.Output)
}

func (o *Outcome) repetition() string {
	if o.Runs < 2 {
		return ""
	}
	return fmt.Sprintf("Seed %d failed in %d of %d runs with the same faults.\n", o.Seed, o.Failed, o.Runs)
}

func (o *Outcome) shrinking() string {
	s := o.Shrunk
	if s == nil {
		return ""
	}
	text := fmt.Sprintf("It also fails with %d of its %d faults:\n", len(s.Faults), len(o.Faults))
	if len(s.Faults) == 0 {
		text = "It also fails without any fault.\n"
	}
	return text + indented(s.Faults...) + "To repeat that run:\n" + indented(s.Command) + "The page now shows it:\n" + indented(o.Page)
}

func indented(lines ...string) string {
	var b strings.Builder
	for _, line := range lines {
		if line != "" {
			fmt.Fprintf(&b, "  %s\n", line)
		}
	}
	return b.String()
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
