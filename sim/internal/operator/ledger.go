package operator

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
)

// ledger is the model of a subject: every state that it has had. A state is a set of facts.
type ledger[F comparable] struct {
	// states begins with the empty one. The last is that of a change in doubt, if there is one.
	states [][]F
	// settled is the index of the state after the last acknowledged change.
	settled int
	// fail reports an answer that contradicts the model.
	fail func(what string)
}

func newLedger[F comparable](fail func(what string)) *ledger[F] {
	return &ledger[F]{states: [][]F{nil}, fail: fail}
}

// change is a request, and what the model expects of it.
type change[F comparable] struct {
	name string
	send func(c *core.Client, done func(core.Result))
	// The change removes the facts for which remove is true, and then adds those of add.
	remove func(F) bool
	add    []F
	// refusal returns the error that the request must get in a state, or api.Code_OK; nil for a
	// request that every state accepts.
	refusal func(state []F) api.Code
	// removed returns the facts that an answer says were removed; nil if answers do not say.
	removed func(*api.Response) []F
}

// unless returns a change.refusal that gives an error unless the state has a certain fact.
func unless[F any](is func(F) bool, code api.Code) func([]F) api.Code {
	return func(state []F) api.Code {
		if slices.ContainsFunc(state, is) {
			return api.Code_OK
		}
		return code
	}
}

// verdicts are the errors that depend only on the state of a subject, and not on faults.
var verdicts = []api.Code{api.Code_USER_ALREADY_EXISTS, api.Code_UNKNOWN_USER, api.Code_UNKNOWN_GROUP, api.Code_GROUP_NOT_EMPTY}

// now returns the state after the last acknowledged change.
func (l *ledger[F]) now() []F { return l.states[l.settled] }

// apply implements subject.change.
func (l *ledger[F]) apply(c *core.Client, ch change[F], done func(over bool)) {
	before := l.now()
	after, want := ch.expect(before)
	l.states = append(l.states, after)
	ch.send(c, func(r core.Result) {
		// A recorded answer is that of the only attempt that had an effect.
		over := r.Err == nil && (r.Attempts == 1 || r.Response.GetRecorded()) || r.Err != nil && r.Definite
		if r.Err == nil {
			l.settled++
		} else if over {
			l.states = l.states[:l.settled+1]
		}
		switch code := r.Err.GetCode(); {
		case !over:
		case code != want && (code == api.Code_OK || slices.Contains(verdicts, code)):
			l.fail(fmt.Sprintf("%s is answered with %v instead of %v; acknowledged are %v", ch.name, code, want, before))
		case code == api.Code_OK && ch.removed != nil:
			if d := difference(ch.removed(r.Response), only(before, ch.remove)); d != "" {
				l.fail(fmt.Sprintf("the answer to %s %s", ch.name, d))
			}
		}
		done(over)
	})
}

// expect returns the state after the change, and the code of its answer.
func (ch change[F]) expect(before []F) ([]F, api.Code) {
	if ch.refusal != nil && ch.refusal(before) != api.Code_OK {
		return before, ch.refusal(before)
	}
	after := only(before, func(f F) bool { return ch.remove == nil || !ch.remove(f) })
	for _, f := range ch.add {
		if !slices.Contains(after, f) {
			after = append(after, f)
		}
	}
	return after, api.Code_OK
}

// judge fails unless a read has seen a state from the index since on. That index was l.settled when
// the read began. asked says which facts the read was for.
func (l *ledger[F]) judge(what string, since int, seen []F, asked func(F) bool) {
	if !slices.ContainsFunc(l.states[since:], func(state []F) bool { return difference(seen, only(state, asked)) == "" }) {
		l.fail(fmt.Sprintf("%s %s; it has %v", what, difference(seen, only(l.states[since], asked)), seen))
	}
}

// difference describes how seen differs from want; "" if they have the same facts.
func difference[F comparable](seen, want []F) string {
	for _, f := range want {
		if !slices.Contains(seen, f) {
			return fmt.Sprintf("lacks %v, against what was acknowledged", f)
		}
	}
	for i, f := range seen {
		if !slices.Contains(want, f) {
			return fmt.Sprintf("has %v, against what was acknowledged", f)
		}
		if slices.Contains(seen[:i], f) {
			return fmt.Sprintf("has %v twice", f)
		}
	}
	return ""
}

func only[F any](list []F, keep func(F) bool) []F {
	return slices.DeleteFunc(slices.Clone(list), func(f F) bool { return !keep(f) })
}

func all[F any](F) bool { return true }
