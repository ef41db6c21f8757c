package simtest_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

type program = func(context.Context, *client.Client) error

// The programs below misbehave during this fault, or must bear it.
var maintenance = simtest.Fault{
	Kind: simtest.Shutdown, Target: "n3", FromWork: true, At: 2 * time.Second, For: time.Minute,
}

// habit says how a copier treats its jobs.
type habit struct {
	// before is called with the time since the start, ahead of each job.
	before func(elapsed time.Duration)
	// commitEvery is the least time between two commits.
	commitEvery time.Duration
	// silent: it writes no results.
	silent bool
}

func (h habit) copy(ctx context.Context, k *client.Client) error {
	s, err := k.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"jobs"}})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	begun := time.Now()
	committed := begun
	for {
		records, err := s.Poll(ctx)
		for _, r := range records {
			if h.before != nil {
				h.before(time.Since(begun))
			}
			if !h.silent && err == nil {
				_, err = k.Produce(ctx, "results", int32(r.Partition), client.Record{Key: r.Key})
			}
		}
		if err != nil {
			return err
		}
		if time.Since(committed) >= h.commitEvery {
			s.Done()
			_ = s.Commit(ctx) // if it fails, the records come again
			committed = time.Now()
		}
	}
}

// hangsFor returns a function that blocks once, three seconds after the start.
func hangsFor(d time.Duration) func(time.Duration) {
	return func(elapsed time.Duration) {
		if elapsed > 3*time.Second && elapsed < d {
			time.Sleep(d)
		}
	}
}

// pausing copies with a Kafka client, which does not fetch the first partition for a while.
func pausing(c *simtest.Cluster, pause time.Duration, options ...kgo.Opt) program {
	return func(ctx context.Context, _ *client.Client) error {
		k := franz(ctx, c, append(options, kgo.WithContext(ctx), kgo.ConsumeTopics("jobs"))...)
		defer k.CloseAllowingRebalance()
		first := map[string][]int32{"jobs": {0}}
		for begun := time.Now(); ctx.Err() == nil; k.AllowRebalance() {
			if elapsed := time.Since(begun); elapsed > 3*time.Second && elapsed < pause {
				k.PauseFetchPartitions(first)
			} else {
				k.ResumeFetchPartitions(first)
			}
			records := k.PollFetches(ctx).Records()
			for _, r := range records {
				k.ProduceSync(ctx, &kgo.Record{Topic: "results", Key: r.Key})
			}
			_ = k.CommitRecords(ctx, records...) // it fails outside a group
		}
		return nil
	}
}

// writer writes ten records a second for some time, with a pause. Then it idles.
func writer(length, pause time.Duration) program {
	return func(ctx context.Context, k *client.Client) (err error) {
		before := hangsFor(pause)
		for begun := time.Now(); time.Since(begun) < length && err == nil; time.Sleep(100 * time.Millisecond) {
			before(time.Since(begun))
			_, err = k.Produce(ctx, "results", 0, client.Record{})
		}
		<-ctx.Done()
		return nil
	}
}

func TestStandstills(t *testing.T) {
	t.Parallel()
	during := func(kind simtest.Kind, target string) simtest.Fault {
		f := maintenance
		f.Kind, f.Target = kind, target
		return f
	}
	hangs := habit{before: hangsFor(50 * time.Second)}.copy
	for _, test := range []struct {
		name  string
		main  program
		fault simtest.Fault
		nodes int
		quiet time.Duration
		// says is empty if there must be no warning.
		says []string
	}{
		{name: "hangs", main: hangs, says: []string{
			"stood-still: ann stood still for 4", "FAULT n3: shutdown", "waits for ann", "ann goes on",
			"Its last requests", "Produce at",
		}},
		{name: "hangs briefly", main: habit{before: hangsFor(25 * time.Second)}.copy},
		{name: "may pause", main: hangs, quiet: 25 * time.Second},
		{name: "hangs without a majority", main: hangs, nodes: 2, fault: during(simtest.Shutdown, "n2")},
		{name: "hangs while a node is silent", main: hangs, fault: during(simtest.PauseNode, "n3")},
		{name: "waits an outage out", main: habit{}.copy, fault: during(simtest.Outage, "")},
		{name: "is slow", main: habit{before: func(time.Duration) { time.Sleep(3 * time.Second) }}.copy},
		{name: "commits rarely", main: habit{commitEvery: 50 * time.Second, silent: true}.copy},
		{name: "stops writing", main: writer(70*time.Second, 50*time.Second), says: []string{"ann wrote nothing for 50 s"}},
		{name: "has written all", main: writer(3*time.Second, 0)},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			config := withFault(0, "")
			config.Nodes = test.nodes
			config.QuietTime = test.quiet
			config.Schedule[0] = cmp.Or(test.fault, maintenance)
			requireStandstill(t, config, func(*simtest.Cluster) program { return test.main }, test.says...)
		})
	}
}

func TestStandstillOfOnePartition(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.Slow, "")
	inGroup := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll()}
	for _, options := range [][]kgo.Opt{nil, inGroup} {
		const says = "ann left jobs/0 alone for"
		requireStandstill(t, config, func(c *simtest.Cluster) program { return pausing(c, time.Minute, options...) }, says)
		requireStandstill(t, config, func(c *simtest.Cluster) program { return pausing(c, 25*time.Second, options...) })
	}
}

// Ann stops first, and then waits in a rebalance for as long as Bob hangs.
func TestStandstillNamesWhoHoldsUpARebalance(t *testing.T) {
	t.Parallel()
	member := func(c *simtest.Cluster, from, pause time.Duration) program {
		return func(ctx context.Context, _ *client.Client) error {
			k := franz(ctx, c, kgo.WithContext(ctx), kgo.ConsumeTopics("jobs"), kgo.ConsumerGroup("g"),
				kgo.Balancers(kgo.RangeBalancer()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())
			defer k.CloseAllowingRebalance()
			paused := false
			for begun := time.Now(); ctx.Err() == nil; k.AllowRebalance() {
				records := k.PollFetches(ctx).Records()
				if time.Since(begun) > from && !paused {
					paused = true
					time.Sleep(pause)
					k.ForceRebalance()
					k.AllowRebalance()
					time.Sleep(time.Second) // the rebalance begins before the next commit
					continue
				}
				_ = k.CommitRecords(ctx, records...) // if it fails, the records come again
			}
			return nil
		}
	}
	requireStandstill(t, withFault(simtest.Slow, ""), func(c *simtest.Cluster) program {
		c.Go("bob", member(c, 14*time.Second, 45*time.Second))
		return member(c, 10*time.Second, 8*time.Second)
	}, "stood-still: bob stood still")
}

// requireStandstill gives a program a job each second. Without any parts, it must get no warning of a standstill.
func requireStandstill(t *testing.T, config simtest.Config, main func(*simtest.Cluster) program, parts ...string) {
	t.Helper()
	log := &transcript{T: t}
	f := simtest.Find(log, config, func(c *simtest.Cluster) {
		c.Go("ann", main(c))
		for i := range int32(70) {
			_, err := c.Client().Produce(c.Context(), "jobs", i%2, client.Record{Key: fmt.Append(nil, i)})
			if err != nil {
				c.Logf("%v", err)
			}
			c.Sleep(time.Second)
		}
		c.Settle()
	})
	if f != nil {
		t.Fatal(f.Report)
	}
	got := log.text.String()
	mustContain(t, got, parts...)
	if parts == nil && strings.Contains(got, "stood-still") {
		t.Error(got)
	}
}
