package simtest_test

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

func TestMain(m *testing.M) {
	pages, err := os.MkdirTemp("", "pages")
	if err != nil {
		panic(err)
	}
	os.Setenv("SIMTEST_OUT", pages)
	if m.Run() == 0 {
		os.RemoveAll(pages)
	}
}

var jobs = []simtest.Topic{{Name: "jobs", Partitions: 2}}

// sender returns a process with several goroutines. Each sends n jobs at least once, five in a second.
func sender(goroutines, n int) func(context.Context, *client.Client) error {
	return func(ctx context.Context, k *client.Client) error {
		var all sync.WaitGroup
		for g := range goroutines {
			all.Go(func() { send(ctx, k, g*n, (g+1)*n) })
		}
		all.Wait()
		return nil
	}
}

func send(ctx context.Context, k *client.Client, id, end int) {
	for id < end && ctx.Err() == nil {
		try, cancel := context.WithTimeout(ctx, time.Second)
		if _, err := k.Produce(try, "jobs", client.AnyPartition, client.Record{Value: fmt.Append(nil, id)}); err == nil {
			id++
		}
		cancel()
		time.Sleep(200 * time.Millisecond)
	}
}

// worker counts how often it has handled each job.
type worker struct {
	commitsFirst bool
	mu           sync.Mutex
	handled      []string
}

func (w *worker) run(ctx context.Context, k *client.Client) error {
	s, err := k.Subscribe(ctx, client.SubscribeOptions{Group: "workers", Topics: []string{"jobs"}})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		records, err := s.Poll(ctx)
		if err != nil {
			return err
		}
		if !w.commitsFirst {
			w.handle(ctx, records)
		}
		s.Done()
		if err := s.Commit(ctx); err != nil {
			return err
		}
		if w.commitsFirst {
			w.handle(ctx, records)
		}
	}
}

func (w *worker) handle(ctx context.Context, records []client.GroupRecord) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range records {
		w.handled = append(w.handled, string(r.Value))
		simtest.Logger(ctx).Info("handled", "job", string(r.Value))
	}
}

func (w *worker) counts() (all, distinct int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := map[string]bool{}
	for _, job := range w.handled {
		seen[job] = true
	}
	return len(w.handled), len(seen)
}

// everyJob returns a body that checks that no job is lost.
func everyJob(goroutines, n int, commitsFirst bool) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		w := &worker{commitsFirst: commitsFirst}
		c.Go("sender", sender(goroutines, n))
		c.Go("worker-1", w.run)
		c.Go("worker-2", w.run)
		c.Settle()
		if _, got := w.counts(); got != goroutines*n {
			c.Errorf("%d jobs were handled, want %d", got, goroutines*n)
		}
	}
}

func mustContain(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestCorrectProgramPasses(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: jobs, Faults: simtest.AnyFaults, Seeds: 4}, everyJob(1, 100, false))
}

func TestFailureIsRepeatedShrunkAndTold(t *testing.T) {
	t.Parallel()
	body := everyJob(1, 30, true)
	f := simtest.Find(t, simtest.Config{Topics: jobs, Faults: simtest.KillAfterCommit | simtest.Isolate, FaultTime: 6 * time.Second}, body)
	if f == nil || !f.Repeated || len(f.Faults) != 1 || f.Faults[0].Kind != simtest.KillAfterCommit {
		t.Fatalf("%+v", f)
	}
	command := fmt.Sprintf("sim/simtest -run '^%s$' -simtest.seed=%d", t.Name(), f.Seed)
	mustContain(t, f.Report, command, f.Page, "repeated exactly", "simtest_test.go:", "killed just after a commit", "logs: handled job=")
	mustContain(t, f.Report, "has committed offset", "the test fails: simtest_test.go")
	if _, err := os.Stat(f.Page); err != nil {
		t.Error(err)
	}
	if kept := simtest.Find(t, simtest.Config{Topics: jobs, Seed: f.Seed, Schedule: f.Faults, NoShrink: true}, body); kept == nil || kept.Message != f.Message {
		t.Errorf("the shrunk faults give %+v", kept)
	}
}

func TestAimedKillsRepeatJobs(t *testing.T) {
	t.Parallel()
	for _, kind := range (simtest.KillBeforeCommit | simtest.KillAfterProduce).Kinds() {
		simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
			w := &worker{}
			c.Go("worker", w.run)
			c.Sleep(5 * time.Second)
			c.Inject(simtest.Fault{Kind: kind})
			c.Go("sender", sender(1, 1))
			c.Settle()
			if all, distinct := w.counts(); all != 2 || distinct != 1 {
				c.Errorf("%v: %d jobs were handled, %d of them distinct", kind, all, distinct)
			}
		})
	}
}

func TestFaultsDelayAProcess(t *testing.T) {
	// These need another node, a group, a feed or a Kafka client, or take no time.
	const others = simtest.Isolate | simtest.KillBeforeCommit | simtest.KillAfterCommit | simtest.PauseBeforeCommit |
		simtest.ExpireSession | simtest.Rebalance | simtest.LoseProduceAnswer | simtest.LoseCommitAnswer |
		simtest.RefuseCommit | simtest.AbortTransaction | simtest.Backlog | simtest.HeavyLoad | simtest.SingleInstance |
		simtest.RefuseRequest | simtest.FailAnswer | simtest.DelayAnswer | simtest.LoseAnswer
	t.Parallel()
	for _, kind := range (simtest.AnyFaults &^ others &^ simtest.ServiceFaults).Kinds() {
		simtest.Run(t, simtest.Config{Nodes: 1, Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
			begun := time.Now()
			c.Go("sender", sender(1, 10))
			c.Inject(simtest.Fault{Kind: kind, For: 3 * time.Second})
			if c.Wait(); time.Since(begun) < 2300*time.Millisecond {
				c.Errorf("%v had no effect", kind)
			}
		})
	}
}

func TestIsolatedLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
		old := c.Leader("jobs", 0)
		c.Isolate("jobs/0", 0)
		c.Await("a new leader", 5*time.Second, func() bool { return c.Leader("jobs", 0) != old })
	})
}

// The goroutines start one after the other, because Go promises nothing about the ids of goroutines that
// start together.
func TestGoroutinesOnOneClientRepeat(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	traces := map[string]bool{}
	for _, processors := range []int{1, 2} {
		runtime.GOMAXPROCS(processors)
		config := simtest.Config{Topics: jobs, Faults: simtest.AnyFaults, FaultTime: 5 * time.Second, Seed: 3, NoShrink: true}
		f := simtest.Find(t, config, func(c *simtest.Cluster) {
			c.Go("worker", new(worker).run)
			for g := range 4 {
				go send(c.Context(), c.Client(), g*100, g*100+100)
				c.Sleep(0)
			}
			c.Sleep(8 * time.Second)
			c.FailNow()
		})
		if traces[f.Trace] = true; !f.Repeated || len(traces) > 1 {
			t.Fatal(traces, f.Report)
		}
	}
}

func TestRapidDrawsFaults(t *testing.T) {
	t.Parallel()
	check := rapid.MakeFuzz(func(t *rapid.T) {
		fault := simtest.Fault{Kind: rapid.SampledFrom(simtest.AnyFaults.Kinds()).Draw(t, "kind"), For: time.Second}
		runs := 0
		simtest.Run(t, simtest.Config{Topics: jobs, Schedule: []simtest.Fault{fault}}, func(c *simtest.Cluster) {
			runs++
			everyJob(1, 5, false)(c)
		})
		if runs != 1 {
			t.Fatalf("%d runs", runs)
		}
	})
	check(t, make([]byte, 64))
}

// The checker must raise no alarm about equal and empty records, or about what an operator does.
func TestUnusualProgramsPassTheChecker(t *testing.T) {
	t.Parallel()
	config := simtest.Config{Topics: jobs, Faults: simtest.AnyFaults, Seeds: 3, Client: func(process string, c *client.Config) {
		c.Compression, c.Timeout = client.Compression(process[0]-'0'), time.Second
	}}
	simtest.Run(t, config, func(c *simtest.Cluster) {
		for i := range 5 {
			c.Go(fmt.Sprint(i), func(ctx context.Context, k *client.Client) error {
				for n := i; ctx.Err() == nil; n++ {
					mode := []client.Mode{client.Idempotent, client.Plain, client.Unacknowledged}[n%3]
					k.ProduceMode(ctx, mode, "jobs", int32(n%2), client.Record{Timestamp: 1}, client.Record{Timestamp: 1, Value: make([]byte, 200)})
					k.Fetch(ctx, "jobs", int32(n%3), int64(n%30-1), client.FetchOptions{})
					time.Sleep(300 * time.Millisecond)
				}
				return nil
			})
		}
		ctx, k := c.Context(), c.Client()
		for n := range int32(3) {
			c.Sleep(3 * time.Second)
			k.DeleteRecords(ctx, "jobs", 0, -1)
			c.Sleep(3 * time.Second)
			k.DeleteTopic(ctx, "jobs")
			k.CreateTopic(ctx, "jobs", client.TopicOptions{Partitions: n + 1})
		}
	})
}

func TestLargeRecords(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: jobs, Seed: 1}, func(c *simtest.Cluster) {
		for range 3 {
			if _, err := c.Client().Produce(c.Context(), "jobs", 1, client.Record{Value: make([]byte, 1_000_000)}); err != nil {
				c.Fatal(err)
			}
		}
		if got := len(c.Records("jobs")); got != 3 {
			c.Errorf("%d records", got)
		}
	})
}

// BenchmarkMinute runs a producer and a consumer for 60 virtual seconds, under faults.
func BenchmarkMinute(b *testing.B) {
	simtest.Run(b, simtest.Config{Topics: jobs, Faults: simtest.AnyFaults, Seeds: b.N}, func(c *simtest.Cluster) {
		c.Go("sender", sender(1, 300))
		c.Go("worker", new(worker).run)
		c.Sleep(time.Minute)
	})
}
