package story

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

const faultPrefix = "fault: "

// maxFaults is the maximum number of faults in a story, unless shrinking has shown that the failure
// needs every fault. A plan that was not shrunk has dozens.
const maxFaults = 6

// effects explains the kinds of faults whose names leave open what happens.
var effects = map[plan.Kind]string{
	plan.Crash:         "it loses power, and with it what was not synced",
	plan.Kill:          "its process ends, and its disk keeps all writes",
	plan.Pause:         "its process stands still, and then goes on",
	plan.Freeze:        "its clock stands still",
	plan.Isolate:       "it is cut off from the other nodes, but not from clients",
	plan.CutOff:        "it is cut off from nodes and clients",
	plan.OneWay:        "its links to the other nodes work in one direction only",
	plan.Flap:          "its links to the other nodes break again and again",
	plan.Bridge:        "it alone reaches both halves of the other nodes",
	plan.Ring:          "each node reaches only its neighbours",
	plan.Weather:       "messages are delayed, lost or doubled",
	plan.Misdirect:     "a write to a segment goes to a wrong place",
	plan.StaleRead:     "reads of segments miss a write",
	plan.JournalRot:    "it is killed, and a bit of its journal flips",
	plan.OldImage:      "a removed node starts on its old disk",
	plan.SecondCluster: "it loses its disk, and founds another cluster at its old address",
	plan.RogueProducer: "the client raw breaks the rules of sequences and epochs",
	plan.RogueMember:   "the client raw joins the group, and breaks its rules",
	plan.Move:          "an operator moves a replica to another node",
	plan.Leave:         "its replicas move away, and it leaves the cluster",
	plan.RetainTime:    "the topic keeps records for so many ms",
	plan.RetainBytes:   "the topic keeps so many bytes",
	plan.Permit:        "an operator changes users and ACLs",
}

// faults returns the latest faults that struck until a time, and a title that says whether the
// failure needs them.
func faults(p *plan.Plan, r *recording.Recording, until env.Time) (title string, lines []Line) {
	for i := range r.Events {
		if e := &r.Events[i]; e.At <= until && isFault(e) {
			lines = append(lines, Line{Micros: r.Micros(e), Text: fault(e), Event: i})
		}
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
	if len(lines) > maxFaults && !p.Minimal {
		return fmt.Sprintf("%s (the last %d of %d):", title, maxFaults, len(lines)), lines[len(lines)-maxFaults:]
	}
	return title + ":", lines
}

func isFault(e *recording.Event) bool { return strings.HasPrefix(e.Text, faultPrefix) }

// fault says in words where a fault strikes, and what it does.
func fault(e *recording.Event) string {
	target, text := cmp.Or(e.Host, "the cluster"), strings.TrimPrefix(e.Text, faultPrefix)
	if target == "1 nodes" {
		target = "1 node" // corrected here, because the original text is in the trace hash
	}
	kind, _, _ := strings.Cut(text, " ")
	if effect := effects[plan.Kind(strings.TrimSuffix(kind, ","))]; effect != "" {
		return fmt.Sprintf("%s: %s (%s)", target, text, effect)
	}
	return target + ": " + text
}
