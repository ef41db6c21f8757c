package load

import (
	"bufio"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

func TestFollowJava(t *testing.T) {
	const begin = `40 records sent, 800.0 records/sec (0.78 MB/sec), 9.0 ms avg latency, 9.0 ms max latency.
In steady state.
10 records sent, 200.0 records/sec (0.20 MB/sec), 2.0 ms avg latency, 3.0 ms max latency.
`
	const end = `90 records sent, 1.0 records/sec, 8 ms 50th, 9 ms 95th, 9 ms 99th, 9 ms 99.9th.
50 steady state records sent, 1.0 records/sec, 12 ms 50th, 13 ms 95th, 14 ms 99th, 15 ms 99.9th.`
	run := &trial{Target: Target{Cluster: new(cluster.Cluster)}}
	follow := func(output string) error {
		return run.followJava(t.Context(), bufio.NewScanner(strings.NewReader(output)), func() {}, nil)
	}
	if err := follow(begin + "OutOfMemoryError"); err == nil || !strings.Contains(err.Error(), "OutOfMemoryError") {
		t.Errorf("the error does not quote the tool: %v", err)
	}
	want := []table.Figure{{Name: medianLatency, Value: 12}, {Name: p99Latency, Value: 14}}
	if err := follow(begin + end); err != nil || !slices.Equal(run.figures[2:4], want) {
		t.Errorf("the figures are %v, %v", run.figures, err)
	}
}
