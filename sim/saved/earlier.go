package saved

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// The patterns of this file describe files that exist, and not what the simulator writes now. So they
// never change.
var (
	earlierNote  = regexp.MustCompile(`\bevent (\d+)`)
	earlierFault = regexp.MustCompile(`^fault: (([\w-]*)(?:.*, strength (\d+))?.*)`)
	earlierCalls = map[string]recording.Call{
		"produce": {Request: recording.Produce}, "produce answered": {Request: recording.Produce, Response: true},
		"fetch": {Request: recording.Fetch}, "fetch answered": {Request: recording.Fetch, Response: true},
	}
)

// addFields restores the most important fields of a run that was saved with texts only: the proof of
// anomalies, the faults, the names of notes, and the path of records.
func addFields(r *sim.Result) {
	for i := range r.Report.Anomalies {
		a := &r.Report.Anomalies[i]
		for _, found := range earlierNote.FindAllStringSubmatch(a.Message, -1) {
			if n, err := strconv.Atoi(found[1]); err == nil && n < len(r.History.Events) {
				a.Notes = append(a.Notes, histories.Index(n))
			}
		}
	}
	for i := range r.Recording.Events {
		addEventFields(&r.Recording.Events[i])
	}
}

func addEventFields(e *recording.Event) {
	switch call, isCall := earlierCalls[e.Text]; {
	case e.Kind == recording.Sent && isCall:
		e.Call = &call
	case e.Kind != recording.Noted:
	case earlierFault.MatchString(e.Text):
		found := earlierFault.FindStringSubmatch(e.Text)
		strength, _ := strconv.ParseInt(found[3], 10, 64) // 0 if the fault has none
		e.Detail, e.Fault = found[1], &recording.Fault{Kind: plan.Kind(found[2]), Strength: strength}
	default:
		e.Name, e.Detail, _ = strings.Cut(e.Text, ": ")
	}
	for i := range e.Parts {
		if p := &e.Parts[i]; strings.HasPrefix(p.Text, "heartbeat") {
			p.Tags = []recording.Tag{recording.TagHeartbeat}
		}
	}
}
