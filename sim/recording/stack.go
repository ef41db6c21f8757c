package recording

import (
	"fmt"
	"path"
	"regexp"
	"runtime" //detvet:allow world the functions at work are told to people and are no part of the trace
	"strings"
)

// maxFrames is how many functions Functions returns at most.
const maxFrames = 6

// frame matches a function of the broker or the client in a stack trace, with the line in its file.
var frame = regexp.MustCompile(`(?m)^github\.com/reprise-mq/reprise/broker[\w/]*\.(\S+)\([^()]*\)\n\t.*/(broker[\w/]*)/(\w+\.go:\d+)`)

// closure matches the numbers that the compiler gives to functions without a name.
var closure = regexp.MustCompile(`\.(func)?\d+`)

// Functions returns the functions of the broker or the client in a stack trace, the innermost
// first, each with its file and line. It leaves out functions that only forward calls.
func Functions(stack string) (list []string) {
	for _, found := range frame.FindAllStringSubmatch(stack, maxFrames+2) {
		function, folder, place := closure.ReplaceAllString(found[1], ""), found[2], found[3]
		// Inlining prefixes a closure's name with the names of callers. Keep only the last method,
		// which begins at the "(" of its receiver.
		function = function[max(strings.LastIndex(function, "("), 0):]
		passesOn := folder == "broker/files" || folder == "broker/env" || folder == "broker/kafkaport" || function == "(*handlers).reply"
		if !passesOn && len(list) < maxFrames {
			list = append(list, fmt.Sprintf("%s (%s)", path.Base(folder)+"."+function, path.Join(folder, place)))
		}
	}
	return list
}

// SplitStack returns the first line of a failure's message, and the functions in the stack trace that
// follows it after a panic.
func SplitStack(message string) (string, []string) {
	line, stack, _ := strings.Cut(message, "\n")
	return line, Functions(stack)
}

// CodeOf returns the functions that sent a response, the innermost first, or nil if they are
// unknown.
func (r *Recording) CodeOf(e *Event) []string {
	if e.Stack < 1 || e.Stack > len(r.Stacks) {
		return nil
	}
	return r.Stacks[e.Stack-1]
}

// callers are the program counters of the innermost calls.
type callers [20]uintptr

// stack returns the position of the current call stack in Recording.Stacks, counted from 1. A run
// has many responses and few different stacks, so each stack is formatted only once.
func (r *Recorder) stack() int {
	var key callers
	n := runtime.Callers(0, key[:])
	if r.stacks[key] == 0 {
		r.recording.Stacks = append(r.recording.Stacks, Functions(stackTrace(key[:n])))
		r.stacks[key] = len(r.recording.Stacks)
	}
	return r.stacks[key]
}

// stackTrace writes program counters in the form of a panic's stack trace.
func stackTrace(counters []uintptr) string {
	var text strings.Builder
	frames := runtime.CallersFrames(counters)
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		fmt.Fprintf(&text, "%s()\n\t%s:%d\n", f.Function, f.File, f.Line)
	}
	return text.String()
}
