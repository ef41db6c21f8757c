package main

import (
	"fmt"
	"io"
	"time"

	"github.com/reprise-mq/reprise/cmd/cli"
)

// liveLine is a progress line that is overwritten in place. If the output is not a terminal, it
// prints a new line now and then.
type liveLine struct {
	w     io.Writer
	live  bool
	shown time.Time
}

// The shortest time between two updates: on a terminal, and elsewhere.
const (
	livePause  = 200 * time.Millisecond
	plainPause = 10 * time.Second
)

func newLiveLine(w io.Writer) *liveLine { return &liveLine{w: w, live: cli.IsTerminal(w)} }

// show writes the line, unless the last update was too recent.
func (l *liveLine) show(text func() string) {
	pause := plainPause
	if l.live {
		pause = livePause
	}
	if time.Since(l.shown) < pause {
		return
	}
	l.shown = time.Now()
	l.clear()
	fmt.Fprint(l.w, text())
	if !l.live {
		fmt.Fprintln(l.w)
	}
}

// clear removes the line, so that other text can be written.
func (l *liveLine) clear() {
	if l.live {
		fmt.Fprint(cli.Raw(l.w), "\r\033[K")
	}
}
