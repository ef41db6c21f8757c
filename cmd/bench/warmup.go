package main

import (
	"context"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/load"
)

// warmUp puts load on a new cluster, so that one-time costs such as JIT compilation are not
// measured. It takes at most about d.
func warmUp(ctx context.Context, c column, servers *cluster.Cluster, d time.Duration) error {
	if d == 0 {
		return nil
	}
	if c.isKafka() {
		return warmUpJVM(ctx, servers, d)
	}
	// A Reprise node zero-fills its 512 MiB of journal files on first use. Produce more than that,
	// so that no zero-filling is left for the measurements.
	const fillBytes = 640 << 20
	_, err := load.Fill(fillBytes).Measure(ctx, load.Target{Cluster: servers, Duration: d})
	return err
}

// warmUpJVM runs all kinds of loads in turn, because a JVM compiles only the code that it has run
// often. Every fourth load syncs its writes. Each load has a new topic, so that the nodes take
// turns as the leader.
func warmUpJVM(ctx context.Context, servers *cluster.Cluster, d time.Duration) error {
	const turn = 3 * time.Second
	loads := []load.Load{load.Stream(6, 1<<10), load.Callers(1), load.Callers(64), load.Stream(6, 100), load.Callers(16)}
	end := time.Now().Add(d)
	for i := 0; time.Now().Before(end); i++ {
		target := load.Target{Cluster: servers, Synced: i%4 == 3, Duration: min(turn, time.Until(end))}
		if _, err := loads[i%len(loads)].Measure(ctx, target); err != nil {
			return err
		}
	}
	return nil
}
