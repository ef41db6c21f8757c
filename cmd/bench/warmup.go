package main

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/load"
)

// warmUp puts load on a new cluster, so that one-time costs such as JIT compilation are not
// measured. It takes at most about the time of --warm-up.
func (s *session) warmUp(ctx context.Context, c column) error {
	servers, d := s.clusters.of(c), s.flags.warmUp
	if d == 0 {
		return nil
	}
	if c.isKafka() {
		return warmUpJVM(ctx, servers, jvmLoads(s.rows), d)
	}
	// A Reprise node zero-fills its 512 MiB of journal files on first use. Produce more than that,
	// so that no zero-filling is left for the measurements.
	const fillBytes = 640 << 20
	_, err := load.Fill(fillBytes).Measure(ctx, load.Target{Cluster: servers, Duration: d})
	return err
}

// jvmLoads returns loads of the kinds that the rows measure, because a JVM compiles only the code that
// it has run often.
func jvmLoads(rows []row) (loads []load.Load) {
	if slices.ContainsFunc(rows, func(r row) bool { return !r.load.Transactional() }) {
		loads = append(loads, load.Stream(6, 1<<10), load.Callers(1), load.Callers(64), load.Stream(6, 100), load.Callers(16))
	}
	if slices.ContainsFunc(rows, func(r row) bool { return r.load.Transactional() }) {
		loads = append(loads, load.Transactions(16), load.CommitLatency())
	}
	return loads
}

// warmUpJVM runs the loads in turn. Every fourth load syncs its writes. Each load has a new topic, so
// that the nodes take turns as the leader.
func warmUpJVM(ctx context.Context, servers *cluster.Cluster, loads []load.Load, d time.Duration) error {
	const turn = 3 * time.Second
	end := time.Now().Add(d)
	for i := 0; time.Now().Before(end); i++ {
		target := load.Target{Cluster: servers, Synced: i%4 == 3, Duration: min(turn, time.Until(end))}
		if _, err := loads[i%len(loads)].Measure(ctx, target); err != nil {
			return err
		}
	}
	return nil
}
