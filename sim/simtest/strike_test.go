package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

const fedJobs = 80

// office has two workers, ann and bob, who copy a feed of jobs to results. Each signs with the result's value.
type office struct {
	*simtest.Cluster
	protocol string
	options  []kgo.Opt

	mu                    sync.Mutex
	starts, failedCommits int
}

// withFault returns a configuration with a single fault, a second into the work.
func withFault(kind simtest.Kind, target string) simtest.Config {
	return simtest.Config{
		Nodes: 1, Seed: 1, NoShrink: true, Topics: []simtest.Topic{jobs[0], {Name: "results", Partitions: 2}},
		Schedule: []simtest.Fault{{Kind: kind, Target: target, FromWork: true, At: time.Second, For: time.Second}},
	}
}

func feedOf(n int) (records []simtest.FeedRecord) {
	for i := range n {
		records = append(records, simtest.FeedRecord{Key: fmt.Append(nil, i)})
	}
	return records
}

// settle runs the office. It returns who has signed the results of each job, and how many jobs have several.
func (o *office) settle() (signers map[string][]string, doubles int) {
	for _, name := range []string{"ann", "bob"} {
		o.Go(name, func(ctx context.Context, k *client.Client) error {
			if o.count(&o.starts); o.protocol == "native" {
				return copyNatively(ctx, k, name)
			}
			return o.copyWithFranz(ctx, name)
		})
	}
	o.Feed("jobs", feedOf(fedJobs))
	o.Settle()
	signers = map[string][]string{}
	for _, r := range o.Records("results") {
		if signers[string(r.Key)] = append(signers[string(r.Key)], string(r.Value)); len(signers[string(r.Key)]) == 2 {
			doubles++
		}
	}
	if len(signers) != fedJobs {
		o.Fatalf("after Settle %d of %d jobs have results", len(signers), fedJobs)
	}
	return signers, doubles
}

func (o *office) count(n *int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	*n++
}

func copyNatively(ctx context.Context, k *client.Client, name string) error {
	s, err := k.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"jobs"}})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		records, err := s.Poll(ctx)
		for _, r := range records {
			_, failed := k.Produce(ctx, "results", int32(r.Partition), client.Record{Key: r.Key, Value: []byte(name)})
			err = errors.Join(err, failed)
		}
		if err != nil {
			return err
		}
		s.Done()
		_ = s.Commit(ctx) // if it fails, the records come again
	}
}

// copyWithFranz blocks rebalances while it commits, because franz-go would wait for a mutex otherwise.
func (o *office) copyWithFranz(ctx context.Context, name string) error {
	options := []kgo.Opt{kgo.WithContext(ctx), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("jobs"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll()}
	if o.protocol == "classic" {
		options = append(options, kgo.Balancers(kgo.RoundRobinBalancer()))
	} else {
		options = append(options, kgo.ServerSideBalancer())
	}
	k := franz(ctx, o.Cluster, append(options, o.options...)...)
	defer k.CloseAllowingRebalance()
	for ; ctx.Err() == nil; k.AllowRebalance() {
		records := k.PollFetches(ctx).Records()
		for _, r := range records {
			if err := k.ProduceSync(ctx, &kgo.Record{Topic: "results", Key: r.Key, Value: []byte(name)}).FirstErr(); err != nil {
				return err
			}
		}
		if len(records) > 0 && k.CommitRecords(ctx, records...) != nil {
			o.count(&o.failedCommits)
		}
	}
	return nil
}

// inEachProtocol runs a body with a fault of ann, for each protocol of groups.
func inEachProtocol(t *testing.T, kind simtest.Kind, body func(*office)) {
	for _, protocol := range []string{"native", "classic", "KIP-848"} {
		t.Run(kind.String()+" "+protocol, func(t *testing.T) {
			t.Parallel()
			simtest.Run(t, withFault(kind, "ann"), func(c *simtest.Cluster) { body(&office{Cluster: c, protocol: protocol}) })
		})
	}
}

func TestPausesMakeZombies(t *testing.T) {
	for kind, want := range map[simtest.Kind][]string{simtest.PauseBeforeProduce: {"bob", "ann"}, simtest.PauseBeforeCommit: {"ann", "bob"}} {
		inEachProtocol(t, kind, func(o *office) {
			signers, _ := o.settle()
			for _, names := range signers {
				if slices.Equal(names, want) {
					return
				}
			}
			o.Errorf("no job has results by %v, in this order: %v", want, signers)
		})
	}
}

func TestPartitionsMoveAwayAndBack(t *testing.T) {
	for _, kind := range (simtest.Rebalance | simtest.ExpireSession).Kinds() {
		inEachProtocol(t, kind, func(o *office) {
			o.settle()
			var turns [2][]string
			for _, r := range o.Records("results") {
				turns[r.Partition] = slices.Compact(append(turns[r.Partition], string(r.Value)))
			}
			annIsBack := func(names []string) bool { return len(names) > 1 && names[len(names)-1] == "ann" }
			if !slices.Contains(turns[0], "bob") || !slices.Contains(turns[1], "bob") || !slices.ContainsFunc(turns[:], annIsBack) || o.starts != 2 {
				o.Errorf("the partitions were with %v, and there were %d starts", turns, o.starts)
			}
		})
	}
}

func TestLongSessionExpires(t *testing.T) {
	t.Parallel()
	simtest.Run(t, withFault(simtest.PauseBeforeCommit, ""), func(c *simtest.Cluster) {
		o := office{Cluster: c, protocol: "classic", options: []kgo.Opt{kgo.SessionTimeout(30 * time.Minute)}}
		if _, doubles := o.settle(); doubles == 0 {
			c.Errorf("no successor has repeated the uncommitted work")
		}
	})
}

func TestSettleOutlastsADeadMember(t *testing.T) {
	inEachProtocol(t, simtest.KillBeforeProduce, func(o *office) {
		if o.settle(); o.starts != 3 {
			o.Errorf("%d starts, want 3", o.starts)
		}
	})
}

func TestKillBeforeProduceLosesIt(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.KillBeforeProduce, "")
	config.Schedule[0].At = 0
	simtest.Run(t, config, func(c *simtest.Cluster) {
		starts := 0
		c.Go("sender", func(ctx context.Context, k *client.Client) error {
			starts++
			return sender(1, 1)(ctx, k)
		})
		if c.Settle(); starts != 2 || len(c.Records("jobs")) != 1 {
			c.Errorf("%d starts have written %v", starts, c.Records("jobs"))
		}
	})
}

func TestLostProduceAnswerNeedsIdempotence(t *testing.T) {
	t.Parallel()
	for _, options := range [][]kgo.Opt{nil, {kgo.DisableIdempotentWrite()}} {
		simtest.Run(t, withFault(simtest.LoseProduceAnswer, ""), func(c *simtest.Cluster) {
			o := office{Cluster: c, protocol: "classic", options: options}
			if _, doubles := o.settle(); doubles != len(options) {
				c.Errorf("%d jobs have two results, want %d", doubles, len(options))
			}
		})
	}
}

func TestLostCommitAnswerFailsACommitThatCounts(t *testing.T) {
	t.Parallel()
	simtest.Run(t, withFault(simtest.LoseCommitAnswer, ""), func(c *simtest.Cluster) {
		o := office{Cluster: c, protocol: "classic", options: []kgo.Opt{kgo.RequestRetries(0)}}
		if _, doubles := o.settle(); doubles != 0 || o.failedCommits != 1 {
			c.Errorf("%d double results and %d failed commits, want 0 and 1", doubles, o.failedCommits)
		}
	})
}

func TestDeployRestartsWhateverIsReturned(t *testing.T) {
	t.Parallel()
	for _, result := range []error{nil, context.Canceled} {
		simtest.Run(t, withFault(simtest.Deploy, ""), func(c *simtest.Cluster) {
			c.Go("app", func(ctx context.Context, k *client.Client) error {
				send(ctx, k, 0, 1)
				<-ctx.Done()
				send(context.WithoutCancel(ctx), k, 1, 2)
				return result
			})
			if c.Settle(); len(c.Records("jobs")) != 3 {
				c.Errorf("got %v, want a record of each start and one of the stop", c.Records("jobs"))
			}
		})
	}
}

func TestAbortedInputReachesUncommittedReaders(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		target string
		level  kgo.IsolationLevel
		want   int
	}{{"jobs", kgo.ReadUncommitted(), 5}, {"", kgo.ReadCommitted(), 0}, {"@transactional", kgo.ReadUncommitted(), 0}} {
		simtest.Run(t, withFault(simtest.AbortedInput, test.target), func(c *simtest.Cluster) {
			o := office{Cluster: c, protocol: "classic", options: []kgo.Opt{kgo.FetchIsolationLevel(test.level)}}
			c.Go("bystander", func(ctx context.Context, k *client.Client) error {
				_, err := k.Transactor(ctx, "reads-no-jobs")
				return err
			})
			if _, doubles := o.settle(); doubles != test.want || len(c.Records("jobs")) != fedJobs {
				c.Errorf("%+v: %d double results of %d committed jobs", test, doubles, len(c.Records("jobs")))
			}
		})
	}
}

func TestFeedWaitsForASlowReaderAtTheEnd(t *testing.T) {
	t.Parallel()
	simtest.Run(t, withFault(simtest.Pause, ""), func(c *simtest.Cluster) {
		var times []time.Time
		c.Go("reader", func(ctx context.Context, _ *client.Client) error {
			time.Sleep(40 * time.Second)
			k := franz(ctx, c, kgo.ConsumeTopics("jobs"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
			defer k.Close()
			for ctx.Err() == nil {
				k.PollFetches(ctx).EachRecord(func(r *kgo.Record) { times = append(times, r.Timestamp) })
			}
			return nil
		})
		c.Feed("jobs", feedOf(fedJobs))
		c.Settle()
		if c.Stop("reader"); len(times) != fedJobs || times[fedJobs-1].Sub(times[0]) < time.Second {
			c.Errorf("the %d records should be from before and after the fault: %v", fedJobs, times)
		}
	})
}

func TestBadFeedsAreRefused(t *testing.T) {
	for says, body := range map[string]func(*simtest.Cluster){
		"no such topic":               func(c *simtest.Cluster) { c.Feed("x", nil) },
		"record 1 is for partition 2": func(c *simtest.Cluster) { c.Feed("jobs", []simtest.FeedRecord{{Partition: new(int32(2))}}) },
		`record 2, with key "" and a value of 2097152 bytes`: func(c *simtest.Cluster) {
			c.Feed("jobs", []simtest.FeedRecord{{}, {Value: make([]byte, 2<<20)}})
			c.Settle()
		},
	} {
		mustContain(t, (&fakeT{TB: t}).run(withFault(simtest.Pause, ""), body), "FATAL", says)
	}
}

// The session is longer than Config.TimeLimit, so the jobs get done only if the dead member is removed.
func TestRealTimeEndsADeadSessionEarly(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.KillBeforeCommit, "")
	config.RealTime = true
	simtest.Run(t, config, func(c *simtest.Cluster) {
		o := office{Cluster: c, protocol: "classic", options: []kgo.Opt{kgo.SessionTimeout(30 * time.Minute), kgo.HeartbeatInterval(200 * time.Millisecond)}}
		if _, doubles := o.settle(); doubles == 0 {
			c.Errorf("no successor has repeated the uncommitted work")
		}
	})
}

func TestSettleOutlastsADeadTransaction(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{false, true} {
		const timeout = 3 * time.Minute
		config := withFault(simtest.KillBeforeCommit, "")
		config.Schedule[0].At, config.FullTimeouts = 0, full
		simtest.Run(t, config, func(c *simtest.Cluster) {
			begun := time.Now()
			c.Go("app", func(ctx context.Context, k *client.Client) error {
				// With a new id, a restart does not abort the former transaction.
				w, err := k.TransactorWith(ctx, client.TransactorOptions{ID: time.Now().String(), Timeout: timeout})
				if err != nil {
					return err
				}
				return w.Transact(ctx, func(tx *client.Tx) error { tx.ProduceTo("jobs", 0, client.Record{}); return nil })
			})
			c.Settle()
			if took, n := time.Since(begun), len(c.Records("jobs")); n != 1 || took > timeout != full {
				c.Errorf("FullTimeouts %t: %d records are readable after %v", full, n, took)
			}
		})
	}
}
