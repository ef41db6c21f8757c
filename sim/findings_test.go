package sim

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
)

// Result.Findings lists the oracle's violation first, unless the clients' history shows an earlier
// anomaly. In this test, the violation has the message "inside" and happens at 3 seconds, and event
// i of the history happens at i seconds.
func TestOrderOfFindings(t *testing.T) {
	h := &histories.History{}
	for i := range 4 {
		h.Events = append(h.Events, histories.Event{Index: histories.Index(i), Time: histories.Time(env.Time(i) * env.Second)})
	}
	late := checker.Anomaly{Name: "seen", Message: "late", Witness: []histories.Index{2}}
	for name, c := range map[string]struct {
		seen []checker.Anomaly
		want []string
	}{
		"the same moment":    {[]checker.Anomaly{late}, []string{"inside", "late"}},
		"the earlier of two": {[]checker.Anomaly{late, {Name: "seen", Message: "early", Witness: []histories.Index{0}}}, []string{"early", "inside"}},
		"a note":             {[]checker.Anomaly{{Name: "seen", Message: "noted", Notes: []histories.Index{1}}}, []string{"noted", "inside"}},
		"no time":            {[]checker.Anomaly{{Name: "seen", Message: "timeless"}}, []string{"inside", "timeless"}},
	} {
		r := Result{History: h, Violation: &oracle.Violation{Message: "inside", At: 3 * env.Second}, Report: checker.Report{Anomalies: c.seen}}
		var got []string
		for _, f := range r.Findings() {
			got = append(got, f.Message)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
