package simtest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// connector returns a body whose process writes its status, waits, and then copies 100 rows. It saves no position.
func connector(warmUp time.Duration) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("connector", func(ctx context.Context, k *client.Client) error {
			_, err := k.Produce(ctx, "status", 0, client.Record{Value: []byte("starting")})
			pause := warmUp
			for row := 0; row < 100 && err == nil; row++ {
				select {
				case <-time.After(pause):
				case <-ctx.Done():
				}
				_, err = k.Produce(ctx, "rows", 0, client.Record{Key: fmt.Append(nil, row)})
				pause = 50 * time.Millisecond
			}
			return err
		})
		c.Wait()
	}
}

func copying(faults ...simtest.Fault) simtest.Config {
	return simtest.Config{
		Nodes: 1, Seeds: 1, NoShrink: true, Schedule: faults,
		Topics: []simtest.Topic{{Name: "status"}, {Name: "rows"}}, Expect: []string{"rows: once"},
	}
}

func TestFaultsWaitForTheTopicsOfTheRules(t *testing.T) {
	t.Parallel()
	kill := simtest.Fault{Kind: simtest.Kill, FromWork: true, At: time.Second, For: time.Second}
	if f := simtest.Find(t, copying(kill), connector(40*time.Second)); f == nil || f.Name != "double-result" {
		t.Errorf("the kill has not hit the rows: %+v", f)
	}
}

// logged is a test whose log is kept.
type logged struct {
	*testing.T
	lines []string
}

func (l *logged) Logf(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

func (l *logged) Fatalf(format string, args ...any) { l.Logf("FATAL "+format, args...) }

func logOf(t *testing.T, config simtest.Config, body func(*simtest.Cluster)) string {
	l := &logged{T: t}
	simtest.Run(l, config, body)
	return strings.Join(l.lines, "\n")
}

func TestOnlyFaultsAmidTheWorkAreOccasions(t *testing.T) {
	t.Parallel()
	early := simtest.Fault{Kind: simtest.Kill, At: time.Second, For: time.Second}
	amid := simtest.Fault{Kind: simtest.Pause, FromWork: true, At: time.Second, For: time.Second}
	body := connector(10 * time.Second)
	mustContain(t, logOf(t, copying(early), body), "seed 1 is weak", "struck no work", "untested, 0 occasions")
	mustContain(t, logOf(t, copying(early, amid), body), "faults that struck: 2", "kept, 1 occasion")
	mustContain(t, logOf(t, copying(), body), "kept, 100 occasions")
}

func TestManySeedsWithoutAnOccasionFail(t *testing.T) {
	t.Parallel()
	config := copying()
	config.Faults, config.Seeds, config.FaultTime = simtest.SlowDisk, 10, time.Minute
	got := logOf(t, config, func(c *simtest.Cluster) {
		c.Go("writer", func(ctx context.Context, k *client.Client) error {
			_, err := k.Produce(ctx, "rows", 0, client.Record{Key: []byte("only")})
			return err
		})
		c.Settle()
	})
	mustContain(t, got, "FATAL simtest: no rule had an occasion to break in 10 seeds")
}

// view returns a body whose process publishes the latest status of each account, one update at a time.
func view(accounts int, commitsFirst bool) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("view", func(ctx context.Context, _ *client.Client) error {
			k := franz(ctx, c, kgo.ConsumerGroup("views"), kgo.ConsumeTopics("updates"), kgo.DisableAutoCommit())
			defer k.Close()
			for ctx.Err() == nil {
				for _, update := range k.PollRecords(ctx, 1).Records() {
					if commitsFirst {
						_ = k.CommitRecords(ctx, update) // the commit below makes up for a failure
					}
					status := &kgo.Record{Topic: "status", Key: update.Key, Value: update.Value}
					if err := k.ProduceSync(ctx, status).FirstErr(); err != nil {
						return err
					}
					if err := k.CommitRecords(ctx, update); err != nil {
						return err
					}
				}
			}
			return nil
		})
		var updates []simtest.FeedRecord
		random := rand.New(rand.NewPCG(1, 2))
		for i := range 200 {
			key := fmt.Append(nil, "account-", random.IntN(accounts))
			record := client.Record{Key: key, Value: fmt.Append(nil, "status-", i)}
			updates = append(updates, simtest.FeedRecord{Record: record})
		}
		c.Feed("updates", updates)
		c.Settle()
	}
}

func TestTheLastFaultMeetsLastUpdates(t *testing.T) {
	t.Parallel()
	kill := simtest.Fault{Kind: simtest.KillAfterCommit, FromWork: true, At: 5 * time.Second, For: time.Second}
	config := simtest.Config{
		Nodes: 1, Seed: 2, NoShrink: true, Topics: []simtest.Topic{{Name: "updates"}, {Name: "status"}},
		Schedule: []simtest.Fault{kill},
		Expect:   []string{"status: as without faults, last value"},
	}
	for _, accounts := range []int{1, 12, 60} {
		if f := simtest.Find(t, config, view(accounts, true)); f == nil || f.Name != "lost-result" {
			t.Errorf("with %d accounts, a lost update gives %+v", accounts, f)
		}
	}
	mustContain(t, logOf(t, config, view(10, false)), "seeds that passed: 1", "kept, 1 occasion")
	// The only key is written again after the faults of an odd seed.
	config.Seed = 1
	mustContain(t, logOf(t, config, view(1, true)), "untested, 0 occasions", "unchecked-last-values")
}
