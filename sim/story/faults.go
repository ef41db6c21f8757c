package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/faultkind"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// faults collects the injected faults, which a story prints in a list of their own.
type faults struct {
	*facts
	replicas *replicas
	// injected lists the faults among the events seen so far.
	injected []candidate
}

func newFaults(f *facts, r *replicas) *faults { return &faults{facts: f, replicas: r} }

// add describes and scores the fault in event i.
func (f *faults) add(i int) {
	e := &f.recording.Events[i]
	f.injected = append(f.injected, candidate{event: i, text: fault(e), worth: f.worth(e)})
}

// maxFaults is the maximum number of faults in a story, unless shrinking has shown that the failure
// needs every fault. A plan that was not shrunk has dozens.
const maxFaults = 6

// lines returns a heading and one line for each of the most relevant faults before the failure. The
// heading says whether all are known to be necessary to reproduce it. All faults must have been
// passed to f.add before.
func (f *faults) lines(p *plan.Plan) (title string, lines []Line) {
	r, limit := f.recording, maxFaults
	if p.Minimal {
		limit = len(f.injected)
	}
	for _, c := range best(f.injected, limit) {
		lines = append(lines, Line{Micros: r.Micros(&r.Events[c.event]), Text: c.text, Event: c.event})
	}
	switch {
	case len(p.Faults) == 0:
		return "No fault is needed.", nil
	case len(lines) == 0:
		return "No fault had struck yet.", nil
	case p.Minimal:
		title = "Faults that are needed"
	default:
		title = "Faults, of which shrinking may remove some"
	}
	if len(lines) < len(f.injected) {
		title += fmt.Sprintf(" (the %d of %d that are closest to the failure)", len(lines), len(f.injected))
	}
	return title + ":", lines
}

// worth returns the relevance score of a fault. The score is high if the fault hit a node,
// partition or user involved in the failure, and drops with each second from fault to failure.
func (f *faults) worth(e *recording.Event) int {
	const perSecond = 3
	kind, worth := e.Fault.Kind, 0
	switch target := e.Host; {
	case kind == plan.Malformed && !f.about.names(rogue):
	case f.about.Path != "" && f.about.names(target):
		worth = 2 * most // files keep the effect of a fault for long
	case target == "":
		worth = some
	case f.about.names(target), target == f.about.partition, target == f.about.User, kind == plan.RogueMember && f.about.Has(oracle.Consumers):
		worth = most
	case f.replicas.heldBy(target):
		worth = aLot
	case recording.OfTopic(f.about.partition, target):
		worth = (some + aLot) / 2
	case recording.IsNode(target) && (f.about.partition == "" || f.about.Has(oracle.Consumers)):
		worth = some
	case kind != plan.Permit && kind != plan.RogueMember && !f.isSingle(target):
		worth = some
	}
	return worth - perSecond*int((f.endTime()-e.At)/env.Second)
}

// isSingle reports whether the target of a fault is one host, partition or topic, and not many, such
// as all links.
func (f *faults) isSingle(target string) bool {
	for _, partition := range slices.Sorted(maps.Values(f.recording.Names)) {
		if partition == target || recording.OfTopic(partition, target) {
			return true
		}
	}
	return slices.ContainsFunc(f.recording.Events, func(e recording.Event) bool { return e.Kind == recording.Started && e.Host == target })
}

// fault says in words where a fault strikes, and what it does.
func fault(e *recording.Event) string {
	text, f := cmp.Or(e.Host, "the cluster")+": "+e.Detail, e.Fault
	if effect := faultkind.Of(f.Kind).Describe(f.Strength); effect != "" {
		text += " (" + effect + ")"
	}
	return text
}
