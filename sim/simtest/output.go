package simtest

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"github.com/reprise-mq/reprise/sim/recording"
)

// Limits of a command's output, from one start to its end.
const (
	// maxLoggedLines go to the run's log.
	maxLoggedLines = 2_000
	// maxLastLines go into an error.
	maxLastLines = 20
)

var (
	colorCode   = regexp.MustCompile("\x1b\\[[0-9;]*m")
	warningLine = regexp.MustCompile(`WARN|ERROR|FATAL|Error\b|Exception\b|^panic: `)
)

// output keeps what a command prints. Any goroutine may use it.
type output struct {
	mu    sync.Mutex
	count int
	last  []string
}

func (o *output) reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.count, o.last = 0, nil
}

func (o *output) add(in *instance, line string) {
	if line = oneLine(colorCode.ReplaceAllString(line, "")); line == "" {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last = append(o.last[max(len(o.last)+1-maxLastLines, 0):], line)
	name := recording.Logged
	switch o.count++; {
	case o.count > maxLoggedLines+1:
		return
	case o.count > maxLoggedLines:
		line = fmt.Sprintf("(the output after %d lines is left out)", maxLoggedLines)
	case warningLine.MatchString(line):
		name = recording.Warned
	}
	in.run.scheduler.post(func() { in.log(name, line) }) // also if it is down, because it printed this before
}

// explain adds the last lines to an error. It returns nil for nil.
func (o *output) explain(err error) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil || o.count == 0 {
		return err
	}
	return fmt.Errorf("%w\nIts last output:\n    %s", err, strings.Join(o.last, "\n    "))
}
