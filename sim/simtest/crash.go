package simtest

import (
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/sim/internal/appjudge"
)

// This file tells a command that has crashed from one that has chosen to exit with an error.

var (
	// uncaughtLine matches what the runtimes of Go, the JVM, Node.js, Rust, .NET, PHP, C++ and Ruby print as they
	// end a program. Their exit statuses do not tell, because most use 1, as programs do.
	uncaughtLine = regexp.MustCompile(`^panic: |^fatal error: |^Exception in thread "main"|^Node\.js v\d|` +
		`^thread '.*panicked at|^Unhandled exception\.|^(PHP )?Fatal error: +Uncaught|^terminate called|` +
		`^from \S+:in .<main>'$|:in .<main>': `)
	// fatalSignal matches the end by a signal, also as a shell reports it. A program may send itself SIGTERM or
	// SIGINT on purpose.
	fatalSignal = regexp.MustCompile(`^signal: (abort|bus|floating|illegal|killed|segmentation|trace)|` +
		`^exit status 13[2-79]$`)

	// Python prints the same traceback for an exception that it survives. That of a crash begins at the top level,
	// and does not follow a report about a task, a thread or a finalizer, directly or in a chain.
	tracebackLine  = regexp.MustCompile(`Traceback \(most recent call last\):$`)
	topLevelFrame  = regexp.MustCompile(`, in (<module>|_run_module_as_main)$`)
	backgroundLine = regexp.MustCompile(`^(future|handle|task): |^Exception (ignored|in thread)`)
	chainLine      = regexp.MustCompile(`^The above exception was|^During handling of the above`)
)

const (
	// dyingTime is how long a runtime may take to exit after it has printed an uncaught error.
	dyingTime = 5 * time.Second
	// maxExits bounds the exits that a run keeps. A process restarts at most once in restartDelay.
	maxExits = 10_000
	// A crash is shown with more lines than a chosen exit, because a stack trace is long.
	crashLines, exitLines = 10, 3
)

type printedLine struct {
	text string
	at   time.Time
}

// deathWatch looks for the last words of a runtime in the output of one process.
type deathWatch struct {
	// uncaught is the last line with which a runtime has reported an error that nobody handled.
	uncaught printedLine
	previous string
	// background: the latest traceback of Python is not about the main program.
	background bool
}

func (w *deathWatch) read(line string, at time.Time) {
	switch {
	case uncaughtLine.MatchString(line):
		w.uncaught = printedLine{line, at}
	case tracebackLine.MatchString(line) && !chainLine.MatchString(w.previous):
		w.background = backgroundLine.MatchString(w.previous)
	case tracebackLine.MatchString(w.previous) && topLevelFrame.MatchString(line) && !w.background:
		w.uncaught = printedLine{w.previous, at}
	}
	w.previous = line
}

// exitError is the error with which a command has ended. Its exit lacks the time and the process.
type exitError struct {
	error
	exit appjudge.Exit
}

func (e *exitError) Unwrap() error { return e.error }

// exit is explain for a command under test.
func (o *output) exit(err error) error {
	if err == nil {
		return nil
	}
	explained := o.explain(err)
	o.mu.Lock()
	defer o.mu.Unlock()
	uncaught := o.uncaught.text != "" && time.Since(o.uncaught.at) <= dyingTime
	x := appjudge.Exit{Status: oneLine(err.Error()), Crash: uncaught || fatalSignal.MatchString(err.Error())}
	shown := exitLines
	if x.Crash {
		shown = crashLines
	}
	x.Lines = slices.Clone(o.last[max(len(o.last)-shown, 0):])
	if uncaught && !slices.Contains(x.Lines, o.uncaught.text) {
		// Go and the JVM print the error ahead of the stack.
		x.Lines = slices.Insert(x.Lines, 0, o.uncaught.text, "...")
	}
	return &exitError{explained, x}
}

// noteExit is called when an instance has ended with an error that a fault may explain. A function in Go that
// returns an error has chosen to, and its panic fails the run.
func (w *watch) noteExit(in *instance, err error) {
	ended, isCommand := errors.AsType[*exitError](err)
	if !isCommand || len(w.exits) == maxExits {
		return
	}
	x := ended.exit
	x.At = in.run.worldTime()
	x.Process = in.process.name
	w.exits = append(w.exits, x)
}
