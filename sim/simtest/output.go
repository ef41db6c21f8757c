package simtest

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Limits of a command's output.
const (
	// A command may add burstLines to the run's log at once, and then one line for each lineEvery.
	burstLines = 1_000
	lineEvery  = 20 * env.Millisecond
	// maxLastLines go into an error.
	maxLastLines = 20
)

var (
	colorCode   = regexp.MustCompile("\x1b\\[[0-9;]*m")
	warningLine = regexp.MustCompile(`WARN|ERROR|FATAL|Error\b|Exception\b|^panic: `)
)

// output keeps what a command prints. Any goroutine may use it.
type output struct {
	mu sync.Mutex
	// last has the last lines of the latest process.
	last []string
	// paidUntil advances by lineEvery with each line that is logged.
	paidUntil env.Time
	// omitted counts the lines since then.
	omitted int
	deathWatch
}

func (o *output) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last = nil
	o.deathWatch = deathWatch{}
}

func (o *output) add(in *instance, line string) {
	if line = oneLine(colorCode.ReplaceAllString(line, "")); line == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.keep(line, time.Now())
	now := in.run.scheduler.now()
	if o.paidUntil >= now+burstLines*lineEvery {
		o.omitted++
		return
	}
	if o.omitted > 0 {
		line = fmt.Sprintf("(%d lines are left out) %s", o.omitted, line)
	}
	o.paidUntil, o.omitted = max(o.paidUntil, now)+lineEvery, 0
	name := recording.Logged
	if warningLine.MatchString(line) {
		name = recording.Warned
	}
	in.run.scheduler.post(func() { in.log(name, line) }) // also if it is down, because it printed this before
}

// keep remembers a line for the case that the process ends. The caller holds mu.
func (o *output) keep(line string, at time.Time) {
	o.last = append(o.last[max(len(o.last)+1-maxLastLines, 0):], line)
	o.read(line, at)
}

// explain adds the last lines to an error. It returns nil for nil.
func (o *output) explain(err error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil || len(o.last) == 0 {
		return err
	}
	return fmt.Errorf("%w\nIts last output:\n    %s", err, strings.Join(o.last, "\n    "))
}
