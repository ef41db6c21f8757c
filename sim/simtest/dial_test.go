package simtest_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

func franz(ctx context.Context, c *simtest.Cluster, options ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(simtest.Dialer(ctx)))...)
	if err != nil {
		c.Fatalf("%v", err)
	}
	return k
}

// A fault of a process delays the writes of its Kafka client, and not those of another process.
func TestFaultsHitDialedConnections(t *testing.T) {
	t.Parallel()
	for _, kind := range []simtest.Kind{simtest.CutOff, simtest.Pause, simtest.Slow} {
		simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
			var hit, spared time.Duration
			c.Go("hit", timedWriter(c, &hit))
			c.Go("spared", timedWriter(c, &spared))
			c.Inject(simtest.Fault{Kind: kind, Target: "hit", For: 5 * time.Second})
			if c.Wait(); hit < 3*spared {
				c.Errorf("%v: the write took %v, and %v without the fault", kind, hit, spared)
			}
		})
	}
}

func timedWriter(c *simtest.Cluster, took *time.Duration) func(context.Context, *client.Client) error {
	return func(ctx context.Context, _ *client.Client) error {
		time.Sleep(time.Second)
		k, begun := franz(ctx, c), time.Now()
		defer k.Close()
		err := k.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr()
		*took = time.Since(begun)
		return err
	}
}

func TestKillsAroundKafkaCommits(t *testing.T) {
	t.Parallel()
	for kind, want := range map[simtest.Kind]int{simtest.KillBeforeCommit: 2, simtest.KillAfterCommit: 1} {
		simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
			starts, handled := 0, 0
			c.Go("worker", func(ctx context.Context, _ *client.Client) error {
				k := franz(ctx, c, kgo.WithContext(ctx), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("jobs"), kgo.DisableAutoCommit(), kgo.SessionTimeout(6*time.Second))
				defer k.Close()
				starts++
				handled += k.PollFetches(ctx).NumRecords()
				return k.CommitUncommittedOffsets(ctx)
			})
			c.Inject(simtest.Fault{Kind: kind, Target: "worker", For: time.Second})
			c.Go("sender", sender(1, 1))
			c.Sleep(30 * time.Second)
			if c.Stop("worker"); starts != 2 || handled != want {
				c.Errorf("%v: %d starts handled the job %d times, want 2 and %d", kind, starts, handled, want)
			}
		})
	}
}

// franz-go never gives up an idempotent write that may have arrived, even after its context has ended.
func TestKilledKafkaClientIsNoLeak(t *testing.T) {
	t.Parallel()
	kill := simtest.Fault{Kind: simtest.KillAfterProduce, For: time.Second}
	simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1, Schedule: []simtest.Fault{kill}}, func(c *simtest.Cluster) {
		c.Go("writer", timedWriter(c, new(time.Duration)))
		c.Wait()
		if n := len(c.Records("jobs")); n != 2 {
			c.Errorf("%d records, want one from each start", n)
		}
	})
}

func TestFrozenRunNamesTheGoroutine(t *testing.T) {
	t.Parallel()
	failure := simtest.Find(t, simtest.Config{Topics: jobs, FreezeLimit: 500 * time.Millisecond}, func(c *simtest.Cluster) {
		var mutex sync.Mutex
		locked := func(ctx context.Context, k *client.Client) error {
			mutex.Lock()
			defer mutex.Unlock()
			return sender(1, 1)(ctx, k)
		}
		c.Go("first", locked)
		c.Go("second", locked)
		c.Wait()
	})
	if failure == nil || failure.Name != "frozen" || !strings.Contains(failure.Report, "waits for a mutex") || !strings.Contains(failure.Report, "dial_test.go") {
		t.Fatalf("got %+v", failure)
	}
}
