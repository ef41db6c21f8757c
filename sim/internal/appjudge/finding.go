// Package appjudge finds an application's bugs in the account of a run: by the user's rules from input to
// output, and from the wire alone. It names a cause only as far as the account shows one. It never judges
// the cluster.
package appjudge

import "github.com/reprise-mq/reprise/sim/internal/applog"

// Finding is a broken rule, a warning or a note. It describes one case, and counts the others of its kind.
type Finding struct {
	// Name is one of the constants below.
	Name string
	// Rule is the text of the rule that is broken, or "".
	Rule string
	// Warning: the program's behavior is risky, but the finding does not fail the run.
	Warning bool
	// Note: the finding says what the run has not shown. It blames nobody, and is no Warning.
	Note bool
	// Message, Cause and Fix are one line each. The user's bytes in them are quoted. A note has no Cause.
	Message, Cause, Fix string
	// Records has the records concerned, the most important first.
	Records []*applog.Record
	// Culprit is the event that did the harm, or nil if the account does not show one.
	Culprit *applog.Event
	// Stalled is the instance that has stopped working, or nil.
	Stalled *applog.Instance
	// Offsets is set only by a comparison with runs without faults.
	Offsets OffsetsRole
	// Story has the lines that tell a warning or a note which has no other story.
	Story []string
}

// The names of broken rules.
const (
	LostResult      = "lost-result"
	OutOfDeliveries = "out-of-deliveries"
	RejectedInput   = "rejected-input"
	DoubleResult    = "double-result"
	ReorderedResult = "reordered-result"
	AbortedResult   = "result-of-aborted-input"
	EarlyCommit     = "early-commit"
	NotProcessed    = "not-processed"
	NothingMatches  = "nothing-matches"
	ReusedSequence  = "reused-sequence"
	TooLarge        = "too-large-to-judge"
)

// The names of a warning and two notes that come from the run, because its account does not show them.
const (
	UnservedRequest = "unserved-request"
	EarlyHelper     = "early-helper"
	NeverConnected  = "never-connected"
)

// The names of warnings.
const (
	StoredTwice     = "stored-twice"
	AbortedRead     = "aborted-read"
	OffsetsSkipped  = "offsets-skipped"
	ZombieWrite     = "zombie-write"
	StalledGroup    = "stalled-group"
	OpenTransaction = "open-transaction"
	Unjudged        = "unjudged-records"
	SurplusResults  = "surplus-results"
	ConsumerGone    = "consumer-gone"
	StoodStill      = "stood-still"
	Crashed         = "crashed"
)

// The names of notes.
const (
	RepeatedIdentity    = "repeated-identity"
	UncheckedLoss       = "unchecked-loss"
	UncheckedCommits    = "unchecked-commits"
	UncheckedOrder      = "unchecked-order"
	UncheckedLastValues = "unchecked-last-values"
	DifferingDuplicates = "differing-duplicates"
	NoSuccessor         = "no-successor"
	ShareStart          = "share-start"
	ErrorExit           = "error-exit"
)

// String returns the message, the cause and the fix, on a line each, and then the Story and the Output.
func (f Finding) String() string {
	text := f.Message
	if f.Cause != "" {
		text += "\ncause: " + f.Cause
	}
	if f.Fix != "" {
		text += "\nfix: " + f.Fix
	}
	for _, line := range f.Story {
		text += "\n" + line
	}
	if f.Stalled != nil {
		text += "\n" + f.Output()
	}
	return text
}
