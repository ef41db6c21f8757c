package testbed

import (
	"cmp"
	"fmt"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/trace"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// Names of trace events of a node.
const (
	BecameLeader = "became leader"
	CopyBegun    = "snapshot copy begun"
	DamageFound  = "damaged segment found"
	Installed    = "snapshot installed"
	NodeServes   = "node serves"
	NodeStopped  = "node failed" // the node stopped itself because of an error
)

// Counts are the numbers of events in a run.
type Counts struct {
	// Faults counts the faults that fired, by kind.
	Faults map[string]int `json:"faults"`
	// Marks counts the trace events of the code under test, by name.
	Marks map[string]int `json:"marks"`
	// Excuses counts what judges have accepted because of a fault, by the names of ExcuseNames.
	Excuses map[string]int `json:"excuses,omitzero"`
	// Windows counts, by window and kind, the faults that waited for a window and took effect inside it.
	Windows map[string]map[plan.Kind]int `json:"windows,omitempty"`
	// Events is the number of events that the simulator ran.
	Events uint64 `json:"events"`
	// LossyCrashes is the number of crashes that lost unsynced bytes.
	LossyCrashes int `json:"lossy_crashes"`
	// LostBytes is the number of unsynced bytes that crashes lost.
	LostBytes int `json:"lost_bytes"`
	// TornWrites is the number of writes that survived in part.
	TornWrites int `json:"torn_writes"`
	// Cuts is the number of network cuts that dropped a message or broke a connection while a
	// client's operation was under way.
	Cuts int `json:"cuts"`
	// ReadyMillis is the time until the cluster was ready. The times of plan and history count from
	// then.
	ReadyMillis int64 `json:"ready_ms"`
	// HealMillis is the longest time that the cluster took to recover. A run may wait for a
	// recovery more than once, for example again after the blackout.
	HealMillis int64 `json:"heal_ms"`
	// LateMillis is by how much a recovery has outlasted the plan's time for it, while it made progress.
	LateMillis int64 `json:"late_ms,omitempty"`
	// GapMillis is the longest time that a client waited for an answer while it reached a healthy
	// majority.
	GapMillis int64 `json:"gap_ms"`
	// LinkWaits is the number of operations that were seen waiting while a dead link was the only fault.
	// UnjudgedLinkWaits is the number of those whose wait was excused, wholly or in part.
	LinkWaits         int `json:"link_waits,omitempty"`
	UnjudgedLinkWaits int `json:"unjudged_link_waits,omitempty"`
	// DeadLetters counts the letters that were judged as written. If a plan has a dead-letter topic and its run
	// no letter, then LettersUntested is set.
	DeadLetters     int  `json:"dead_letters,omitempty"`
	LettersUntested bool `json:"dead_letters_untested,omitempty"`
	// FinalRead: every partition was read to its end.
	FinalRead bool         `json:"final_read"`
	Checked   oracle.Stats `json:"checked"`
}

func newCounts() Counts { return Counts{Faults: make(map[string]int), Marks: make(map[string]int)} }

// ExcuseNames lists the excuses that judges have.
func ExcuseNames() (names []string) {
	for _, e := range excuse.Table {
		names = append(names, string(e.Name))
	}
	return names
}

// Excuses returns the counts that all judges of the run share.
func (r *Run) Excuses() excuse.Counts { return r.Oracle.Excuses() }

// Hit counts a fault that took effect inside a window.
func (c *Counts) Hit(window string, kind plan.Kind) {
	if c.Windows == nil {
		c.Windows = make(map[string]map[plan.Kind]int)
	}
	if c.Windows[window] == nil {
		c.Windows[window] = make(map[plan.Kind]int)
	}
	c.Windows[window][kind]++
}

// Mark counts a trace event of the code under test.
func (r *Run) Mark(e trace.Event) { r.Counts.Marks[e.Name]++ }

// Event is an entry in the log of a run. People read this log.
type Event struct {
	// At is in virtual milliseconds since the cluster was ready; negative before.
	At   int64  `json:"at_ms"`
	Who  string `json:"who,omitempty"`
	What string `json:"what"`
}

// maxEntries bounds the log of a run.
const maxEntries = 20_000

// LogEvent adds an entry to the log of the run. who is a host's name, or "" for the whole cluster.
// The format also names the kind of the entry in the recording.
func (r *Run) LogEvent(who, format string, args ...any) { r.LogEventAs(format, who, format, args...) }

// LogEventAs is LogEvent for an entry that tools know by a name of package recording.
func (r *Run) LogEventAs(name, who, format string, args ...any) {
	what := fmt.Sprintf(format, args...)
	r.Recording.NoteAs(name, env.Endpoint(who), what)
	r.log(who, what)
}

// LogStep adds a step of a scripted phase to the log. The story of a later failure shows it.
func (r *Run) LogStep(what string) {
	if !r.Over() {
		r.LogEventAs(recording.Scripted, "", "%s", what)
	}
}

func (r *Run) log(who, what string) {
	if len(r.events) < maxEntries {
		r.events = append(r.events, Event{At: int64(r.World.Agenda.Now() / env.Millisecond), Who: who, What: what})
	}
}

// LogTrace adds a trace event of a node to the log of the run, unless its level is too low.
func (r *Run) LogTrace(host env.Endpoint, e trace.Event) {
	if e.Level < trace.Info {
		return
	}
	text := ""
	if e.Replica != 0 {
		text += fmt.Sprintf(" of group %d in term %d", e.Group, e.Term)
	}
	if e.Index != 0 {
		text += fmt.Sprintf(" at index %d", e.Index)
	}
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	r.log(string(host), e.Name+text)
}

// Events returns the log of the run. Its times count from the moment when the cluster was ready.
func (r *Run) Events() []Event {
	all := make([]Event, len(r.events))
	for i, e := range r.events {
		e.At -= int64(r.ReadyAt() / env.Millisecond)
		all[i] = e
	}
	return all
}

// LogFault notes in the history that a fault begins or ends. The log of the run gets only the
// beginning.
func (r *Run) LogFault(f *plan.Fault, target string, phase histories.Phase) {
	r.Recorder.Note(r.Now(), histories.Note{Op: histories.Fault, Name: string(f.Kind), Target: target, Phase: phase})
	if phase != histories.End {
		r.Recording.Struck(target, f, r.describe(f))
		r.log(target, "fault: "+r.describe(f))
	}
}

// describe formats a fault for people.
func (r *Run) describe(f *plan.Fault) string {
	text := string(f.Kind)
	switch f.Kind {
	case plan.SetConfig, plan.ClusterConfig:
		text += fmt.Sprintf(" %s to %s", f.Name, cmp.Or(f.Value, "its default"))
	case plan.CutClient:
		all := r.Plan.Clients()
		text += " " + all[f.Client%len(all)].Name()
	}
	if f.Lasting {
		text += " for good"
	} else if f.Length > 0 {
		text += fmt.Sprintf(" for %d ms", f.Length)
	}
	if f.Moment != plan.AtOnce {
		text += fmt.Sprintf(" %d us after %s", f.Delay, f.Trigger())
	}
	if f.Strength > 0 {
		text += fmt.Sprintf(", strength %d", f.Strength)
	}
	switch {
	case f.OneWay:
		text += ", one way"
	case f.Inward && f.Kind == plan.WallJump:
		text += ", back"
	}
	return text
}
