package checker_test

import (
	"reflect"
	"sync"
	"testing"

	"github.com/reprise-mq/reprise/checker"
)

func allAtOnce(n int, do func(int)) {
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { do(i) })
	}
	calls.Wait()
}

// The report is the same whether partitions are judged one by one or concurrently. The test alters
// some fetched values, so that there are anomalies, including values from other partitions.
func TestReportDoesNotDependOnEach(t *testing.T) {
	for seed := range uint64(10) {
		h, _ := generate(seed, shape{clients: 4, steps: 2000, partitions: 4, batch: 2, most: 5, final: true})
		for i, e := range h.Events {
			if e.Answer != nil && len(e.Answer.Records) > 0 && i%3 == 0 {
				e.Answer.Records[0].Value += 3
			}
		}
		want, got := checker.Check(h, nil, checker.Options{}), checker.Check(h, nil, checker.Options{Each: allAtOnce})
		if want.Verdict != checker.Fail || !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: %v with %d anomalies in order, %d at once", seed, want.Verdict, len(want.Anomalies), len(got.Anomalies))
		}
	}
}
