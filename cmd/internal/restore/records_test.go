package restore

import (
	"context"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/backupdir"
)

// The partition refuses the first range, and each that arrives before its predecessor is appended. A
// refused range is appended only when the pipeline waits for it, as after the client's pause.
func TestOneRefusalDelaysOnlyItsRound(t *testing.T) {
	const ranges = 100
	var cut, appended api.Offset
	refused := 0
	s := &stream{topic: &topic{Partitions: []backupdir.Partition{{End: ranges}}, logs: make([]*api.RestoreRecordsResponse, 1)}}
	s.next = func() (offsetRange, bool) {
		cut++
		return offsetRange{from: cut - 1, to: cut}, cut <= ranges
	}
	p := &pipeline{run: &run{Options: quiet()}, streams: []*stream{s}}
	p.start = func(_ context.Context, q *api.RestoreRecordsRequest) answer {
		if q.From > 0 && api.Offset(q.From) == appended {
			appended++
		} else {
			refused++
		}
		return func() (*api.RestoreRecordsResponse, error) {
			appended = max(appended, api.Offset(q.To))
			return nil, nil
		}
	}
	check(t, p.runWhile(t.Context(), func() bool { return len(p.streams)+len(p.flights) > 0 }))
	if appended != ranges || refused > roundRanges {
		t.Errorf("%d of %d ranges were refused", refused, appended)
	}
}
