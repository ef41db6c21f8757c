package replica

import (
	"fmt"

	"github.com/reprise-mq/reprise/broker/trace"
)

// warningTicks is the least time between two of raft's warnings in a node's log.
const warningTicks = 200

// Warnings limits the rate at which raft's warnings and errors reach the log. All replicas of a node share one
// Warnings, because a fault such as a network partition makes thousands of groups warn at the same time.
type Warnings struct {
	// next is the first tick at which another warning may be logged.
	next uint64
	// leftOut counts the warnings since the last one that was logged.
	leftOut int
}

// logger implements raft.Logger. It reports warnings and errors as trace events, and drops the messages that only
// help to debug raft itself. raft calls Fatal and Panic when an invariant is broken, and then logger panics.
type logger struct{ r *state }

func (logger) Debug(...any)          {}
func (logger) Debugf(string, ...any) {}
func (logger) Info(...any)           {}
func (logger) Infof(string, ...any)  {}

func (l logger) Warning(v ...any)                 { l.warn(fmt.Sprint(v...)) }
func (l logger) Warningf(format string, v ...any) { l.warn(fmt.Sprintf(format, v...)) }
func (l logger) Error(v ...any)                   { l.warn(fmt.Sprint(v...)) }
func (l logger) Errorf(format string, v ...any)   { l.warn(fmt.Sprintf(format, v...)) }

func (logger) Fatal(v ...any)                 { panic("raft: " + fmt.Sprint(v...)) }
func (logger) Fatalf(format string, v ...any) { panic("raft: " + fmt.Sprintf(format, v...)) }
func (logger) Panic(v ...any)                 { panic("raft: " + fmt.Sprint(v...)) }
func (logger) Panicf(format string, v ...any) { panic("raft: " + fmt.Sprintf(format, v...)) }

func (l logger) warn(text string) {
	cfg := &l.r.cfg
	limit := cfg.Warnings
	if limit == nil {
		return
	}

	now := cfg.Ticks()
	if now < limit.next {
		limit.leftOut++
		return
	}
	if limit.leftOut > 0 {
		text += fmt.Sprintf(" (earlier warnings left out: %d)", limit.leftOut)
	}
	limit.next = now + warningTicks
	limit.leftOut = 0

	cfg.Trace(trace.Event{
		Level:   trace.Warn,
		Name:    "raft warns",
		Group:   cfg.Group,
		Replica: cfg.ID,
		Term:    l.r.role.Term,
		Detail:  text,
	})
}
