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

const faultPrefix = "fault: "

// maxFaults is the maximum number of faults in a story, unless shrinking has shown that the failure
// needs every fault. A plan that was not shrunk has dozens.
const maxFaults = 6

// faults returns a heading and one line for each of the most relevant faults before the failure.
// The heading says whether all are known to be necessary to reproduce it. Call faults after
// v.choose.
func (v *valuer) faults(p *plan.Plan) (title string, lines []Line) {
	r, limit := v.recording, maxFaults
	if p.Minimal {
		limit = len(v.struck)
	}
	for _, c := range best(v.struck, limit) {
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
	if len(lines) < len(v.struck) {
		title += fmt.Sprintf(" (the %d of %d that are closest to the failure)", len(lines), len(v.struck))
	}
	return title + ":", lines
}

func isFault(e *recording.Event) bool { return strings.HasPrefix(e.Text, faultPrefix) }

// ofFault returns the relevance score of a fault. The score is high if the fault hit a node,
// partition or user involved in the failure, and drops with each second from fault to failure.
func (v *valuer) ofFault(e *recording.Event) int {
	const perSecond = 3
	kind, worth := plan.Kind(faultText.FindStringSubmatch(e.Text)[1]), 0
	switch target := e.Host; {
	case kind == plan.Malformed && !v.about.names(rogue):
	case target == "", strings.Contains(target, " "): // such as "all links" and "3 nodes"
		worth = some
	case v.about.names(target), target == v.story.Partition, target == v.about.user, kind == plan.RogueMember && v.about.members:
		worth = most
	case v.holders[target]:
		worth = aLot
	case target == incarnation.ReplaceAllString(v.story.Partition, ""):
		worth = (some + aLot) / 2
	case nodeName.MatchString(target) && (v.story.Partition == "" || v.about.members):
		worth = some
	}
	return worth - perSecond*int((v.recording.Events[v.end-1].At-e.At)/env.Second)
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
