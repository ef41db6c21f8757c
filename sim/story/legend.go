package story

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// legend returns a sentence that translates the numbers of a finding into the names that the story
// uses, such as "group 7 is orders/2". It returns "" if there is nothing to translate.
func legend(r *sim.Result, f sim.Finding, about subject) string {
	var all []string
	for _, group := range about.Groups {
		if name := r.Recording.Names[group]; name != "" {
			all = append(all, fmt.Sprintf("group %d is %s", group, name))
		}
	}
	for _, id := range about.Members {
		if host := hostOfMember(r, id); host != "" {
			all = append(all, fmt.Sprintf("member %d is %s", id, host))
		}
	}
	if about.Has(oracle.Addresses) {
		all = append(all, nodeNames(r.Recording, slices.Sorted(maps.Keys(r.Recording.Nodes)))...)
	}
	if f.Anomaly != nil {
		all = append(all, anomalyLegend(r, f)...)
	}
	if len(all) == 0 {
		return ""
	}
	return "Here " + strings.Join(all, ", ") + "."
}

// clientLegend names the transactions of a failure, and the protocols of the clients in its story.
func clientLegend(p *plan.Plan, f *facts, lines []Line) string {
	if f.history == nil {
		return ""
	}
	blame := Blame{Value: f.about.record, Partition: f.about.partition, Offset: f.about.offset}
	if a := f.about.anomaly; a != nil {
		blame.Txn = a.Txn
	} else if f.about.Offset != nil {
		blame.Offset = *f.about.Offset
	}
	text, hosts := blame.Transactions(f.recording, f.history, recording.RecordName)
	for _, line := range lines {
		hosts = append(hosts, f.recording.Events[line.Event].Host, f.recording.Events[line.Event].Peer)
	}
	return strings.TrimSpace(text + " " + protocols(p, f.recording, append(hosts, f.about.hosts...)))
}

// anomalyLegend gives the times of the notes in the proof of an anomaly.
func anomalyLegend(r *sim.Result, f sim.Finding) (all []string) {
	for _, i := range f.Anomaly.Notes {
		all = append(all, fmt.Sprintf("event %d is at %s", i, millis(int64(env.Time(r.History.Events[i].Time)/env.Microsecond))))
	}
	return all
}

// nodeNames says on which host each of some nodes runs.
func nodeNames(r *recording.Recording, ids []api.NodeID) (all []string) {
	for _, id := range ids {
		if host := r.Nodes[id]; host != "" {
			all = append(all, fmt.Sprintf("node %d is %s", id, host))
		}
	}
	return all
}
