package simtest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/internal/appjudge"
	"github.com/reprise-mq/reprise/sim/internal/applog"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// shortcut is a way in which a run differs from production, and which can make a correct program fail. It may
// also be a set of them. To skip a wait whose end is certain, as for the session of a dead dynamic member, is none.
type shortcut uint8

const (
	// earlyAbort aborts a transaction that its program could still have committed.
	earlyAbort shortcut = 1 << iota
	// earlyExpiry ends a session or a lock whose holder could have been back in time.
	earlyExpiry
	// movedOffsets is AbortedInput in a run that is compared with runs in which the feed has other offsets.
	movedOffsets
)

// longestStall is the longest that a drawn fault stops a program. A transaction with a shorter timeout can
// really expire, so a program has to cope with its abort.
const longestStall = 130 * time.Second

// shortcuts has what a run has done early. Only the world's goroutine may use it.
type shortcuts struct {
	// avoided has the shortcuts that the run must not take.
	avoided shortcut
	aborts  []*abort
	// expiry describes the first earlyExpiry, or is "".
	expiry string
}

// abort is an earlyAbort.
type abort struct {
	status transaction.Status
	holder *instance
	// contested: the program has tried to commit the transaction nevertheless.
	contested bool
}

// expiresEarly reports whether the run may take an earlyExpiry, and notes that it does.
func (j *injector) expiresEarly(what string, in *instance) bool {
	s := &j.run.shortcuts
	if s.avoided&earlyExpiry != 0 {
		return false
	}
	s.expiry = cmp.Or(s.expiry, fmt.Sprintf("ended %s of %s before its timeout", what, in.process.name))
	return true
}

// abortEarly takes an earlyAbort, unless the run has to avoid that. It reports whether it has.
func (j *injector) abortEarly(t transaction.Status, in *instance) bool {
	s := &j.run.shortcuts
	if s.avoided&earlyAbort != 0 || j.run.config.FullTimeouts {
		return false
	}
	isKnown := func(a *abort) bool { return a.status.Holder == t.Holder && a.status.Number == t.Number }
	if !slices.ContainsFunc(s.aborts, isKnown) {
		s.aborts = append(s.aborts, &abort{status: t, holder: in})
	}
	j.abort(t)
	return true
}

// noteEnd is called when an instance asks to end a transaction.
func (s *shortcuts) noteEnd(in *instance, q *api.EndTransactionRequest) {
	sender := transaction.Producer{ID: api.ProducerID(q.Transactor.GetProducerId()), Epoch: api.Epoch(q.Transactor.GetEpoch())}
	for _, a := range s.aborts {
		// A request that a dead process has left in the network would not have saved its transaction for long.
		if q.Commit && a.status.Holder == sender && !(in == a.holder && in.down.Load()) {
			a.contested = true
		}
	}
}

func timeoutOf(t transaction.Status) time.Duration {
	return time.Duration(t.Timeout) * time.Millisecond
}

// suspicion says which shortcuts could explain a failure.
type suspicion struct {
	kinds shortcut
	// deeds says what the run did, in words that follow "it".
	deeds []string
	// proven: the account of the run shows that the shortcuts explain every broken rule.
	proven bool
}

// suspect returns the suspicion on a run that has ended. A run in virtual time has none, because it can afford to wait.
func (r *run) suspect(o *outcome) (s suspicion) {
	if !r.config.RealTime || o.charge() == "" || o.name == misuse || o.final || o.blamesBroker() {
		return s
	}
	var doomed []*applog.Transaction
	for _, a := range r.shortcuts.aborts {
		t := r.judge.Transaction(oracle.TransactionOf(a.status.Holder.ID, a.status.Number))
		if !a.contested || t == nil || t.Committed {
			continue
		}
		if doomed == nil {
			s.add(earlyAbort, fmt.Sprintf("aborted a transaction of %s before its timeout of %v, "+
				"and the program then tried to commit that transaction", a.holder.process.name, timeoutOf(a.status)))
		}
		doomed = append(doomed, t)
	}
	if r.shortcuts.expiry != "" {
		s.add(earlyExpiry, r.shortcuts.expiry)
	}
	broken := o.brokenRule()
	if broken == nil {
		return s
	}
	if o.tally.struck&AbortedInput != 0 && broken.Offsets != appjudge.NotOffsets {
		s.add(movedOffsets, "wrote aborted input, which gave the feed other offsets than in the runs without faults")
	}
	s.proven = s.kinds&^earlyExpiry != 0 && appjudge.Excused(o.account, r.judge.rules, doomed)
	return s
}

func (s *suspicion) add(kind shortcut, deed string) {
	s.kinds |= kind
	s.deeds = append(s.deeds, deed)
}

// controlRuns is how often a failure without proof must show with its shortcuts, and never without them, before
// they get the blame. A bug that shows by chance, in any share of the runs, gets through that once in 64 times at most.
const controlRuns = 3

// crossCheck returns the run that decides a seed, given its first one. Later runs of the search avoid the same
// shortcuts as that run.
func (s *search) crossCheck(ctx context.Context, first *outcome) *outcome {
	decisive := crossCheck(first, func(avoided shortcut) *outcome {
		s.avoided = avoided
		return s.run(ctx, first.faults, true)
	})
	s.avoided = decisive.avoided
	return decisive
}

// crossCheck repeats a run without the shortcuts that could explain its failure, and returns the run that decides.
//
// One repeat that passes proves little, because a real bug does not show in every run. So the failure stands, unless
// its own account puts it down to the shortcuts, or it comes and goes with them in each of several runs.
func crossCheck(first *outcome, run func(avoided shortcut) *outcome) *outcome {
	doubt := first.suspicion
	if doubt.kinds&^first.avoided == 0 {
		return first
	}
	did := "The first run took a shortcut: it " + strings.Join(doubt.deeds, "; it ") + ". "
	for round := 1; ; round++ {
		repeat := run(first.avoided | doubt.kinds)
		if repeat.name != interrupted && repeat.name != misuse {
			repeat = crossCheck(repeat, run) // it may have met another kind
		}
		// A repeat that only warns must not take the place of a failure without further evidence.
		passed := repeat.charge() == "" || repeat.name == "" && first.name != ""
		switch {
		case repeat.name == interrupted:
			return repeat
		case repeat.name == misuse, passed && !doubt.proven && !repeat.hasFaultsOf(first):
			return first.stands(did + "A repeat without the shortcut did not get as far, so the finding stands.")
		case !passed:
			repeat.shortcut = cmp.Or(repeat.shortcut, did+"This is a repeat without that shortcut, and it has a finding too.")
			return repeat
		case doubt.proven:
			return repeat.clears(first, did+"That explains its "+first.charge()+", and a repeat without the shortcut passed.")
		case round == controlRuns:
			text := fmt.Sprintf("The seed had %s in %d of %[2]d runs with the shortcut, and in none of %[2]d without.",
				first.charge(), round)
			repeat.warnings = append(repeat.warnings, appjudge.FailsWithShortcut+": "+did+text)
			return repeat.clears(first, did+text)
		}
		control := run(first.avoided)
		if control.name == interrupted {
			return control
		}
		if control.charge() != first.charge() {
			return first.stands(did + "The finding did not come back in a repeat without the shortcut, nor in one with it. " +
				"So it depends on timing, and stands.")
		}
		if control.suspicion.kinds&doubt.kinds == 0 {
			return first.stands(did + "The finding came back in a run in which that shortcut cannot explain it, so it stands.")
		}
	}
}

// charge returns the name of the run's failure, or else that of a broken rule which only warns, or "".
func (o *outcome) charge() string {
	if f := o.brokenRule(); f != nil {
		return f.Name
	}
	return o.name
}

// brokenRule returns the finding of the charge, or nil if that is not the judge's.
func (o *outcome) brokenRule() *appjudge.Finding {
	at := slices.IndexFunc(o.findings, func(f appjudge.Finding) bool {
		return f.BreaksRule() && (o.name == "" || o.name == f.Name)
	})
	if at < 0 {
		return nil
	}
	return &o.findings[at]
}

// hasFaultsOf reports whether a repeat has met each kind of fault that struck the first run.
func (o *outcome) hasFaultsOf(first *outcome) bool {
	return first.tally.struck&^o.tally.struck&^AbortedInput == 0
}

// stands returns a failure that repeats have neither confirmed nor explained.
func (o *outcome) stands(text string) *outcome {
	if o.suspicion.kinds&^movedOffsets != 0 {
		text += " To let all timeouts run out, give --full-timeouts, or set Config.FullTimeouts."
	}
	o.shortcut = text
	return o
}

// clears returns a repeat that has passed, in the place of the first run.
func (o *outcome) clears(first *outcome, text string) *outcome {
	o.shortcut = cmp.Or(o.shortcut, text) // it may have cleared another repeat already
	if first.suspicion.kinds&movedOffsets != 0 && first.tally.count > o.tally.count {
		// The program has met the aborted input in the first run, and has skipped it as it should.
		o.tally = first.tally
		o.rules = addOccasions(o.rules, first.rules)
	}
	return o
}

// faultsWithout returns the faults of a run that avoids shortcuts.
func faultsWithout(avoided shortcut, faults []Fault) []Fault {
	if avoided&movedOffsets == 0 {
		return faults
	}
	return slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool { return f.Kind == AbortedInput })
}

// outlivesTransaction reports whether a member's real session would end only after its open transaction. That
// timeout may be all that fences a program whose transactions do not name the member.
func (j *injector) outlivesTransaction(m member) bool {
	return !m.in.account.Fenceable && slices.ContainsFunc(j.open, func(t transaction.Status) bool {
		return j.run.transactors[t.Name] == m.in && env.Time(timeoutOf(t)) < m.session
	})
}
