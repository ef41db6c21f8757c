package simtest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
)

// Faults of the requests of Kafka's protocol. Each waits for its Fault.Request from Fault.At on. It then hits all
// such requests of that process, also after a restart, until Fault.For has passed.
const (
	// RefuseRequest: the request has no effect, and gets Fault.Error.
	RefuseRequest Kind = 1 << (51 + iota)
	// FailAnswer: the request takes effect, and still gets Fault.Error. For example, a leader appends a batch,
	// and then times out while it waits for its followers.
	FailAnswer
	// DelayAnswer: the request takes effect, and its answer arrives when the fault ends. So do the later
	// answers on its connection.
	DelayAnswer
	// LoseAnswer: the request takes effect, and its connection breaks before the answer.
	LoseAnswer
)

const requestFaults = RefuseRequest | FailAnswer | DelayAnswer | LoseAnswer

// effectKinds has the kind of fault that gives the answers with each effect.
var effectKinds = map[answers.Effect]Kind{
	answers.Refused: RefuseRequest, answers.Failed: FailAnswer, answers.Delayed: DelayAnswer, answers.Lost: LoseAnswer,
}

// faultOf returns the fault that gives the answer of a row, without its times.
func faultOf(r answers.Row) Fault {
	return Fault{Kind: effectKinds[r.Effect], Request: answers.Name(r.Request), Error: r.Error.Name}
}

// gives reports whether the fault can give the answer of a row.
func (f Fault) gives(r answers.Row) bool {
	hasError := f.Error == "" || strings.EqualFold(f.Error, r.Error.Name)
	return f.Kind == effectKinds[r.Effect] && f.isFor(r.Request) && hasError
}

func (f Fault) isFor(request kmsg.Key) bool {
	return f.Kind&requestFaults != 0 && (f.Request == "" || strings.EqualFold(f.Request, request.Name()))
}

// spares reports whether a fault leaves an instance alone, because that is still starting. If its first metadata
// comes late, librdkafka 2.16 may never join its group. Seeds would report that one race for each program on the
// library, so only a fault that counts from the start provokes it.
func (f Fault) spares(in *instance) bool {
	return f.holdsMetadataUp() && f.FromWork && !in.working
}

func (f Fault) holdsMetadataUp() bool {
	return f.Kind&(DelayAnswer|LoseAnswer) != 0 && f.isFor(kmsg.Metadata)
}

// checkRequest makes sure that the table has the answer that a fault names.
func (f Fault) checkRequest() error {
	if f.Kind&requestFaults == 0 {
		if f.Request != "" || f.Error != "" {
			return fmt.Errorf("%s takes no request and no error; these kinds do: %s", f.Kind.Text(), requestFaults.Text())
		}
		return nil
	}
	var requests, errors []string
	for _, key := range answers.Requests() {
		for _, r := range answers.Of(key) {
			switch {
			case f.gives(r):
				return nil
			case f.Kind != effectKinds[r.Effect]:
			case f.isFor(key):
				errors = append(errors, r.Error.Name)
			default:
				requests = append(requests, answers.Name(key))
			}
		}
	}
	slices.Sort(errors)
	switch {
	case len(errors) == 0:
		return fmt.Errorf("%s has no request %.40q; give one of %s",
			f.Kind.Text(), f.Request, strings.Join(slices.Compact(requests), ", "))
	case errors[0] == "":
		return fmt.Errorf("%s takes no error; refuse-request and fail-answer do", f.Kind.Text())
	}
	return fmt.Errorf("%s has no error %.40q for %s; give one of %s",
		f.Kind.Text(), f.Error, cmp.Or(f.Request, "any request"), strings.Join(slices.Compact(errors), ", "))
}

// wrongAnswer is a fault of requests that lasts.
type wrongAnswer struct {
	fault   Fault
	row     answers.Row
	process *process
	// resumes has a function for each connection whose answers wait for the end of the fault.
	resumes []func()
}

// chooseAnswer returns the row with which a fault answers a request, among the rows that fit. It lets a fault
// strike that has waited for such a request, unless another is hitting the request already.
func (j *injector) chooseAnswer(in *instance, request kmsg.Key, fits func(answers.Row) bool) (answers.Row, bool) {
	if w := j.wrongAnswerTo(in, request); w != nil {
		return w.row, fits(w.row) && !w.fault.spares(in)
	}
	var rows []answers.Row
	f, found := j.takeAim(in, func(a aim) bool {
		if !a.isFor(request) || j.run.since(a.since) < 0 || a.spares(in) {
			return false
		}
		rows = slices.DeleteFunc(answers.Of(request), func(r answers.Row) bool { return !a.gives(r) || !fits(r) })
		return len(rows) > 0
	})
	if !found {
		return answers.Row{}, false
	}
	w := &wrongAnswer{fault: f, row: pick(j.random(f), rows), process: in.process}
	j.strikeRequest(w)
	return w.row, true
}

func (j *injector) wrongAnswerTo(in *instance, request kmsg.Key) *wrongAnswer {
	for _, w := range j.wrongAnswers {
		if w.process == in.process && w.row.Request == request {
			return w
		}
	}
	return nil
}

func (j *injector) strikeRequest(w *wrongAnswer) {
	f := w.fault
	p := j.planned(f)
	words := strings.NewReplacer("{request}", answers.Name(w.row.Request), "{error}", w.row.Error.Name)
	p.Kind = plan.Kind(words.Replace(string(p.Kind)))
	j.wrongAnswers = append(j.wrongAnswers, w)
	j.note(f.Kind, p)
	j.run.LogFault(p, w.process.name, histories.Begin)
	j.keepLoad(f)
	j.last(f, p, w.process.name, effect{undo: func() {
		j.wrongAnswers = slices.DeleteFunc(j.wrongAnswers, func(other *wrongAnswer) bool { return other == w })
		for _, resume := range w.resumes {
			resume()
		}
	}})
}

// withoutUnmet returns the planned faults without those whose request has never come.
func (j *injector) withoutUnmet(planned []Fault) []Fault {
	left := slices.Clone(planned)
	for _, unmet := range j.unmet {
		at := slices.IndexFunc(left, func(f Fault) bool { return f.scheduled() == unmet })
		if at >= 0 {
			left = slices.Delete(left, at, at+1)
		}
	}
	return left
}

// hasSent reports whether a process has sent a request that a fault is for.
func (j *injector) hasSent(f Fault) bool { return slices.ContainsFunc(j.sent, f.isFor) }

// Watches implements answers.Faults.
func (o connOwner) Watches(request kmsg.Key) bool {
	j := &o.in.run.faults
	if o.in.process.name == bodyName || o.in.process.helper || request.Request() == nil {
		return false
	}
	if !slices.Contains(j.sent, request) {
		j.sent = append(j.sent, request)
	}
	awaited := slices.ContainsFunc(j.waiting, func(a aim) bool { return a.isFor(request) })
	return awaited || j.wrongAnswerTo(o.in, request) != nil
}

// Choose implements answers.Faults.
func (o connOwner) Choose(request kmsg.Key, fits func(answers.Row) bool) (answers.Row, bool) {
	return o.in.run.faults.chooseAnswer(o.in, request, fits)
}

// Delay implements answers.Faults.
func (o connOwner) Delay(row answers.Row, resume func()) {
	in := o.in
	w := in.run.faults.wrongAnswerTo(in, row.Request)
	w.resumes = append(w.resumes, func() {
		if !in.down.Load() {
			in.host.Do(func(env.Process) { resume() })
		}
	})
}

// NoteFewAcks implements answers.Faults.
func (o connOwner) NoteFewAcks() { o.in.process.fewAcks = true }
