package simtest_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// transactThrice commits a job, aborts one, and commits one.
func transactThrice(ctx context.Context, k *client.Client) error {
	t, err := k.Transactor(ctx, "w")
	if err != nil {
		return err
	}
	for _, result := range []error{nil, errors.ErrUnsupported, nil} {
		if err := t.Transact(ctx, func(tx *client.Tx) error {
			_, err := tx.Produce("jobs", client.Record{}).Wait(ctx)
			return errors.Join(err, result)
		}); !errors.Is(err, result) {
			return err
		}
	}
	return nil
}

// franzThrice is transactThrice on franz-go.
func franzThrice(c *simtest.Cluster, versions *kversion.Versions) func(context.Context, *client.Client) error {
	return func(ctx context.Context, _ *client.Client) error {
		k := franz(ctx, c, kgo.WithContext(ctx), kgo.TransactionalID("w"), kgo.MaxVersions(versions))
		defer k.Close()
		for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
			if err := errors.Join(k.BeginTransaction(), k.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr(), k.EndTransaction(ctx, end)); err != nil {
				return err
			}
		}
		return nil
	}
}

// The first commit is hit, and the process starts again. The run's history must pass with readers of
// both protocols and isolation levels.
func TestKillsAroundTransactions(t *testing.T) {
	t.Parallel()
	for protocol := range 3 {
		for kind, want := range map[simtest.Kind]int{simtest.KillBeforeCommit: 2, simtest.KillAfterCommit: 3} {
			simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
				c.Inject(simtest.Fault{Kind: kind, For: time.Second})
				c.Go("writer", []func(context.Context, *client.Client) error{
					transactThrice, franzThrice(c, kversion.V3_7_0()), franzThrice(c, kversion.Stable()),
				}[protocol])
				c.Wait()
				got := [3]int{len(c.Records("jobs")), countJobs(c, kgo.ReadCommitted()), countJobs(c, kgo.ReadUncommitted())}
				if got != [3]int{want, want, 4} {
					c.Errorf("writer %d, %v: the readers get %v records, want %d committed of 4", protocol, kind, got, want)
				}
			})
		}
	}
}

func countJobs(c *simtest.Cluster, level kgo.IsolationLevel) (n int) {
	ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
	defer cancel()
	k := franz(ctx, c, kgo.ConsumeTopics("jobs"), kgo.FetchIsolationLevel(level), kgo.FetchMaxWait(500*time.Millisecond))
	defer k.Close()
	for ctx.Err() == nil {
		n += k.PollFetches(ctx).NumRecords()
	}
	return n
}

// The simulator orders the calls of one instant by goroutine, so the commit could come first.
func TestTransactionWaitsForOtherGoroutines(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
		w, err := c.Client().Transactor(c.Context(), "w")
		if err != nil {
			c.Fatalf("%v", err)
		}
		err = w.Transact(c.Context(), func(tx *client.Tx) error {
			var all sync.WaitGroup
			for range 4 {
				all.Go(func() { tx.ProduceTo("jobs", 0, client.Record{}) })
			}
			all.Wait()
			return nil
		})
		if n := len(c.Records("jobs")); err != nil || n != 4 {
			c.Errorf("%d of 4 records, %v", n, err)
		}
	})
}

func TestTransactionWithUnknownOutcome(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Nodes: 1, Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
		w, err := c.Client().Transactor(c.Context(), "w")
		if err != nil {
			c.Fatalf("%v", err)
		}
		err = w.Transact(c.Context(), func(tx *client.Tx) error {
			_, err := tx.Produce("jobs", client.Record{}).Wait(c.Context())
			c.Crash("n1", 40*time.Second)
			return err
		})
		var e *client.Error
		if !errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, client.ErrAborted) || !errors.As(err, &e) || e.Definite || !client.IsTransient(err) {
			c.Errorf("got %v", err)
		}
		if err := w.Transact(c.Context(), func(*client.Tx) error { return nil }); err != nil {
			c.Errorf("after the restart: %v", err)
		}
	})
}
