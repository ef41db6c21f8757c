package verify

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/checker"
)

func TestEachPromiseHasACause(t *testing.T) {
	for _, p := range checker.Promises() {
		if detailed(p).Cause == "" {
			t.Errorf("%s has no row in details", p.Name)
		}
	}
	if cause := PromiseOf(&checker.Anomaly{Name: checker.Stuck}).Cause; !strings.Contains(cause, "hanging") {
		t.Errorf("the cause of a stuck stable offset is %q", cause)
	}
}

// Only what the user has named must be tested. A test that is missing leaves the other promises kept.
func TestUntestedPromiseWeakensOnlyIfAskedFor(t *testing.T) {
	for name, c := range map[string]struct {
		demands  []string
		workload Workload
		want     checker.Verdict
	}{
		"nothing is named":                {workload: Log, want: checker.Pass},
		"a tested promise":                {demands: []string{Intact}, want: checker.Pass},
		"an untested promise":             {demands: []string{Unique}, want: checker.Weak},
		"a workload with a tested one":    {workload: Shares, want: checker.Pass},
		"a workload without a tested one": {workload: Groups, want: checker.Weak},
	} {
		r := &Run{Recording: NewRecording(), cluster: &cluster{}}
		r.config = Config{Workloads: []Workload{Groups, Shares}, Demands: c.demands}
		r.log = r.addTopic("log", 1)
		r.log.partitions[0].acknowledged.Add(1)
		r.Occasion(Intact, "tests")
		r.Occasion(Queued, "tests")
		result := &Result{Promises: r.promises(), History: r.End()}
		result.Report = checker.Check(result.History, nil, checker.Options{})
		r.judgePromises(result)
		result.RequireTested(c.workload)
		if got := result.Report.Verdict; got != c.want || result.Promises[0].State != checker.Kept {
			t.Errorf("%s: got %s with %+v, want %s: %q", name, got, result.Promises[0], c.want, result.Report.Reasons)
		}
	}
}
