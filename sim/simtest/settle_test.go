package simtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

func expectingResults() simtest.Config {
	config := withFault(simtest.Slow, "")
	config.Expect = []string{"jobs -> results: once"}
	return config
}

// slowCopier is in no group, and takes its time for each job.
func slowCopier(each time.Duration) func(context.Context, *client.Client) error {
	return func(ctx context.Context, k *client.Client) error {
		for r, err := range k.Read(ctx, "jobs", client.ReadOptions{}) {
			if time.Sleep(each); err == nil {
				_, err = k.Produce(ctx, "results", 0, client.Record{Key: r.Key})
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
}

func TestSettleWaitsForASlowWorker(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		jobs        int
		each, quiet time.Duration
	}{{30, 10 * time.Second, 0}, {3, 80 * time.Second, 90 * time.Second}} {
		config := expectingResults()
		config.QuietTime = test.quiet
		simtest.Run(t, config, func(c *simtest.Cluster) {
			c.Go("worker", slowCopier(test.each))
			c.Feed("jobs", feedOf(test.jobs))
			c.Settle()
		})
	}
}

func TestTheLastRecordsOfAnEndlessSourceGetResults(t *testing.T) {
	t.Parallel()
	simtest.Run(t, expectingResults(), func(c *simtest.Cluster) {
		c.Go("worker", slowCopier(6*time.Second))
		c.Go("source", func(ctx context.Context, k *client.Client) (err error) {
			for i := 0; err == nil; i++ {
				time.Sleep(5 * time.Second)
				_, err = k.Produce(ctx, "jobs", 0, client.Record{Key: fmt.Append(nil, i)})
			}
			return err
		})
		c.Settle()
	})
}

// The exit may fall between any two looks that Settle takes.
func TestSettleWaitsForTheRestartAfterAnError(t *testing.T) {
	t.Parallel()
	for phase := time.Duration(0); phase < time.Second; phase += 20 * time.Millisecond {
		simtest.Run(t, expectingResults(), func(c *simtest.Cluster) {
			starts := 0
			c.Go("worker", func(ctx context.Context, k *client.Client) error {
				if starts++; starts > 1 {
					return slowCopier(0)(ctx, k)
				}
				for range k.Read(ctx, "jobs", client.ReadOptions{}) {
					break
				}
				time.Sleep(35*time.Second + phase)
				return context.DeadlineExceeded
			})
			c.Feed("jobs", feedOf(3))
			c.Sleep(50 * time.Millisecond)
			c.Settle()
		})
	}
}

// After its restart the process has nothing to do, for which Settle would wait 70 s.
func TestSettleKeepsAShortTimeLimit(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.Kill, "")
	config.TimeLimit = 30 * time.Second
	simtest.Run(t, config, func(c *simtest.Cluster) {
		starts := 0
		c.Go("app", func(ctx context.Context, k *client.Client) error {
			if starts++; starts == 1 {
				send(ctx, k, 0, 1)
			}
			<-ctx.Done()
			return nil
		})
		if c.Settle(); starts != 2 {
			c.Errorf("%d starts, want 2", starts)
		}
	})
}
