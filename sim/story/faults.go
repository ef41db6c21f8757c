package story

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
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

const faultPrefix = "fault: "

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

func isFault(e *recording.Event) bool { return strings.HasPrefix(e.Text, faultPrefix) }

// worth returns the relevance score of a fault. The score is high if the fault hit a node,
// partition or user involved in the failure, and drops with each second from fault to failure.
func (f *faults) worth(e *recording.Event) int {
	const perSecond = 3
	kind, worth := plan.Kind(faultText.FindStringSubmatch(e.Text)[1]), 0
	switch target := e.Host; {
	case kind == plan.Malformed && !f.about.names(rogue):
	case target == "", strings.Contains(target, " "): // such as "all links" and "3 nodes"
		worth = some
	case f.about.names(target), target == f.about.partition, target == f.about.user, kind == plan.RogueMember && f.about.members:
		worth = most
	case f.replicas.heldBy(target):
		worth = aLot
	case target == incarnation.ReplaceAllString(f.about.partition, ""):
		worth = (some + aLot) / 2
	case nodeName.MatchString(target) && (f.about.partition == "" || f.about.members):
		worth = some
	}
	return worth - perSecond*int((f.endTime()-e.At)/env.Second)
}

// faultText parses the description of a recorded fault. Its submatches are the kind, the duration,
// the triggering event, Fault.Strength, and the remaining text.
var faultText = regexp.MustCompile(`^` + faultPrefix + `([\w-]*)( for \d+ ms)?(?: \d+ us after (\w+))?(?:, strength (\d+))?(.*)`)

// fault says in words where a fault strikes, and what it does.
func fault(e *recording.Event) string {
	found := faultText.FindStringSubmatch(e.Text)
	kind, length, moment, strength, rest := plan.Kind(found[1]), found[2], found[3], cmp.Or(found[4], "0"), found[5]
	text := fmt.Sprintf("%s: %s%s%s", cmp.Or(e.Host, "the cluster"), kind, length, rest)
	if moment != "" {
		text += ", aimed at " + cmp.Or(moments[plan.Moment(moment)], moment)
	}
	if effect := cmp.Or(variants[variant{kind, strength}], effects[kind]); effect != "" {
		text += " (" + strings.ReplaceAll(effect, "#", strength) + ")"
	}
	return plain(text)
}
