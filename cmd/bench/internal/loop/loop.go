// Package loop measures the event loops of Reprise's nodes from outside, by their profiles and metrics.
package loop

import (
	"context"
	"time"
)

// Node has the addresses of a node's --monitor and --pprof.
type Node struct{ Monitor, Pprof string }

// Usage is what the event loops of a cluster did during a piece of work.
type Usage struct {
	// Samples counts the samples in the nodes' CPU profiles, and InLoop those of the loops. A loop that
	// waits for a core gets none.
	Samples, InLoop int64
	// LongestStep is elapsed time, rounded up to a bound of the nodes' histogram.
	LongestStep time.Duration
}

// During calls work, and measures the loops meanwhile. That slows the nodes a little.
func During(ctx context.Context, nodes []Node, work func() error) (u Usage, err error) {
	before, err := scrapeSteps(ctx, nodes)
	if err != nil {
		return u, err
	}
	var profilers []profiler
	for _, node := range nodes {
		p, err := startProfiler(ctx, node.Pprof)
		if err != nil {
			return u, err
		}
		defer p.conn.Close()
		profilers = append(profilers, p)
	}
	if err := work(); err != nil {
		return u, err
	}
	if err := u.addProfiles(profilers); err != nil {
		return u, err
	}
	after, err := scrapeSteps(ctx, nodes)
	u.LongestStep = after.longestSince(before)
	return u, err
}
