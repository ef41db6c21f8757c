package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/sim/planted"
)

// Search says where to look for a bug.
type Search struct {
	// First and Last are seeds, both included.
	First, Last uint64
	// Budget is the CPU time after which no further seed begins; 0 for no limit.
	Budget time.Duration
	// BlackBox: the clients' history alone must reveal the bug. Any failure then finds it, except
	// those that do not say what was wrong.
	BlackBox bool
	// Assertions: only an assertion of the broker finds the bug, and only before a client has seen it. It
	// needs BlackBox, which turns the oracles off.
	Assertions bool
	// Skip has the outcomes of an earlier search with all judges. A seed that passed them all is not
	// run again.
	Skip map[uint64]*Outcome
}

// Hunt is the result of a search.
type Hunt struct {
	// Verdict is the failure that showed the bug, in the run of Seed; "" if none did.
	Verdict string
	Seed    uint64
	// Tried has the outcome of each seed that ran.
	Tried map[uint64]*Outcome
	CPU   time.Duration
	// missed counts the seeds that failed, but did not show the bug. The key is the names of a
	// seed's failures, joined by "+".
	missed map[string]int
}

// nameless are verdicts that say only that a run ended badly, but not what was wrong.
var nameless = []string{"panic", "crash", "hang", "stuck", "node-failed"}

// Hunt tries seeds in ascending order, until one finds the bug that the simulator has.
func (l *Lab) Hunt(ctx context.Context, s *Simulator, b *planted.Bug, search Search) (*Hunt, error) {
	h := &Hunt{Tried: make(map[uint64]*Outcome), missed: make(map[string]int)}
	for seed := search.First; seed <= search.Last && (search.Budget == 0 || h.CPU < search.Budget); seed++ {
		if earlier := search.Skip[seed]; earlier != nil && !earlier.Failed() {
			continue
		}
		t := TrialOf(b, seed, search.BlackBox)
		t.Assertions = search.Assertions
		o, err := s.Run(ctx, t)
		if err != nil {
			return nil, err
		}
		h.Tried[seed] = o
		h.CPU += o.CPU
		if !o.Failed() {
			continue
		}
		if h.Verdict, err = l.evidence(ctx, b, t, o); h.Found() || err != nil {
			h.Seed = seed
			return h, err
		}
		h.missed[strings.Join(o.Anomalies, "+")]++
	}
	return h, nil
}

// evidence returns the failure of a run that shows the bug, "" if there is none. For a bug without
// verdicts, and in a black box, any failure counts, unless the seed fails without the bug, too.
func (l *Lab) evidence(ctx context.Context, b *planted.Bug, t Trial, o *Outcome) (string, error) {
	at := slices.IndexFunc(o.Anomalies, func(name string) bool {
		if t.Assertions {
			return o.stoppedByAssertion()
		}
		if t.BlackBox {
			return !slices.Contains(nameless, name)
		}
		return len(b.Verdicts) == 0 || slices.Contains(b.Verdicts, name)
	})
	if at < 0 {
		return "", nil
	}
	if len(b.Verdicts) == 0 || t.BlackBox {
		if control, err := l.Control(ctx, t); err != nil || control.Failed() {
			return "", err
		}
	}
	return o.Anomalies[at], nil
}

// Found reports whether a seed showed the bug.
func (h *Hunt) Found() bool { return h.Verdict != "" }

// Columns is the heading of Hunt.String.
const Columns = " seed  seeds    CPU s  verdict"

// String formats the result as the columns of a table.
func (h *Hunt) String() string {
	seed, verdict := "-", "NOT FOUND"
	if h.Found() {
		seed, verdict = fmt.Sprint(h.Seed), h.Verdict
	}
	if len(h.missed) > 0 {
		verdict += fmt.Sprintf(" (other failures: %v)", h.missed)
	}
	return fmt.Sprintf("%5s %6d %8.1f  %s", seed, len(h.Tried), h.CPU.Seconds(), verdict)
}
