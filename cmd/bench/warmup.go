package main

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
	"github.com/reprise-mq/reprise/cmd/bench/load"
	"github.com/reprise-mq/reprise/cmd/bench/table"
)

// warmUpTurn is how long one load of a warm-up lasts.
const warmUpTurn = 3 * time.Second

// warmUp puts load on a new cluster, so that one-time costs such as JIT compilation are not
// measured. It takes at most about the time of --warm-up.
func (s *session) warmUp(ctx context.Context, c column) error {
	servers, d := s.clusters.of(c), s.flags.warmUp
	if d == 0 {
		return nil
	}
	switch {
	case c.isKafka() && c.hardware.Delay > 0:
		return nil // settle is enough, because the cluster runs only one load
	case c.isKafka() && servers.HasOwnDisks():
		// These loads make many requests and few bytes. A stream would fill the images of the disks.
		return warmUpJVM(ctx, servers, []load.Load{load.Callers(16), load.Callers(256), load.Stream(12, 100)}, d)
	case c.isKafka() && c.hardware.TLS:
		return warmUpJVM(ctx, servers, []load.Load{load.Stream(6, 1<<10)}, d)
	case c.isKafka():
		return warmUpJVM(ctx, servers, jvmLoads(s.rows), d)
	}
	// A new Reprise node has work that it does only once, and that no measurement should include. The first large
	// batches make it change its journal's format. The first 512 MiB of small ones make it create the journal's files.
	target := load.Target{Cluster: servers, Duration: d}
	_, err := load.Fill(1, 256<<20).Measure(ctx, target)
	if err == nil && c.isReprise() {
		_, err = load.Fill(256, 512<<20).Measure(ctx, target)
	}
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
	end := time.Now().Add(d)
	for i := 0; time.Now().Before(end); i++ {
		target := load.Target{Cluster: servers, WarmUp: true, Synced: i%4 == 3, Duration: min(warmUpTurn, time.Until(end))}
		if _, err := loads[i%len(loads)].Measure(ctx, target); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) warmUpTarget(c column) load.Target {
	target := s.target(c)
	target.WarmUp = true
	target.Duration = min(target.Duration, warmUpTurn)
	return target
}

// settle repeats a row's load on Kafka until it gets no faster, because each load has code of its own
// to compile. If the time of --warm-up is not enough for that, the table says so.
func (s *session) settle(ctx context.Context, r row, c column) error {
	target := s.warmUpTarget(c)
	var p progress
	for end := time.Now().Add(s.flags.warmUp); !p.steady() && time.Now().Before(end); {
		figures, err := r.load.Measure(ctx, target)
		if err != nil {
			return err
		}
		s.logf("%s, %s warms up: %s", r.name, c.name, table.Line(figures))
		p.add(figures)
	}
	if !p.steady() {
		s.table.Note(r.name, c.name, "not steady")
	}
	return nil
}

// A system is steady after steadyTurns in a row in which no figure improves by the factor minGain.
const steadyTurns, minGain = 3, 1.05

// progress follows a warm-up. It also watches the CPU, because some loads have a fixed rate.
type progress struct {
	rate, efficiency float64 // as of the last gain of each, so that small gains add up
	flatTurns        int
}

func (p *progress) add(figures []table.Figure) {
	p.flatTurns++
	for _, f := range figures {
		switch {
		case (f.Name == load.Rate || f.Name == load.TransactionRate) && f.Value > p.rate*minGain:
			p.rate, p.flatTurns = f.Value, 0
		case f.Name == load.ServerCPU && 1/f.Value > p.efficiency*minGain:
			p.efficiency, p.flatTurns = 1/f.Value, 0
		}
	}
}

func (p *progress) steady() bool { return p.flatTurns >= steadyTurns }
