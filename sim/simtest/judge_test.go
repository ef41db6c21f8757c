package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// judged runs a body with one fault and one rule. It returns the name and report of the failure, or "".
func judged(t *testing.T, kind simtest.Kind, rule string, body func(*simtest.Cluster)) string {
	t.Helper()
	config := withFault(kind, "")
	if rule != "" {
		config.Expect = []string{rule}
	}
	if f := simtest.Find(t, config, body); f != nil {
		return f.Name + "\n" + f.Report
	}
	return ""
}

func TestJudgeFollowsEachGroupProtocol(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"native", "classic", "consumer"} {
		body := func(c *simtest.Cluster) { (&office{Cluster: c, protocol: protocol}).settle() }
		for kind, cause := range map[simtest.Kind]string{simtest.KillBeforeCommit: "redelivery after a crash", simtest.PauseBeforeProduce: "zombie writer"} {
			mustContain(t, judged(t, kind, "jobs -> results: once", body), "double-result", cause)
			if got := judged(t, kind, "jobs -> results: at least once, in order", body); got != "" {
				t.Errorf("%s, %v: %s", protocol, kind, got)
			}
		}
	}
}

// producing returns a body in which franz-go writes 30 jobs, and ignores errors.
func producing(options ...kgo.Opt) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("writer", func(ctx context.Context, _ *client.Client) error {
			k := franz(ctx, c, options...)
			defer k.Close()
			for i := range 30 {
				k.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Key: fmt.Append(nil, i), Value: []byte(strings.Repeat("tea ", 100))})
				time.Sleep(100 * time.Millisecond)
			}
			return nil
		})
		c.Wait()
	}
}

func TestJudgeSeesDecodedRecords(t *testing.T) {
	t.Parallel()
	decoded := func(options ...kgo.Opt) string {
		return judged(t, simtest.LoseProduceAnswer, "jobs: once", func(c *simtest.Cluster) {
			c.Decode(func(data []byte) []byte { return append([]byte("decoded "), data...) })
			producing(options...)(c)
		})
	}
	mustContain(t, decoded(kgo.DisableIdempotentWrite()), "decoded tea", "retry without idempotence")
	if got := decoded(); got != "" {
		t.Errorf("an idempotent retry: %s", got)
	}
}

func TestJudgeFindsRetriesInEachCodec(t *testing.T) {
	t.Parallel()
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		body := producing(kgo.ProducerBatchCompression(codec), kgo.DisableIdempotentWrite())
		mustContain(t, judged(t, simtest.LoseProduceAnswer, "jobs: once", body), "double-result", `value "tea tea`, "enable.idempotence")
	}
	if got := judged(t, simtest.LoseProduceAnswer, "jobs: once, in order", producing()); got != "" {
		t.Error(got)
	}
}

func TestWarningsAccompanyAnAssertion(t *testing.T) {
	t.Parallel()
	mustContain(t, judged(t, simtest.LoseProduceAnswer, "", func(c *simtest.Cluster) {
		producing(kgo.DisableIdempotentWrite())(c)
		c.Fatalf("%d jobs", len(c.Records("jobs")))
	}), "31 jobs", "is stored again", "enable.idempotence")
}

// working returns a body in which a worker repeats a step on a feed of jobs.
func working(step func(context.Context, *client.Client, *client.Subscription) error) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("worker", func(ctx context.Context, k *client.Client) error {
			s, err := k.Subscribe(ctx, client.SubscribeOptions{Group: "g", Topics: []string{"jobs"}})
			if err != nil {
				return err
			}
			defer s.Close(context.WithoutCancel(ctx))
			for err == nil {
				err = step(ctx, k, s)
			}
			return err
		})
		c.Feed("jobs", feedOf(fedJobs))
		c.Settle()
	}
}

func TestJudgeFindsACommitBeforeTheWork(t *testing.T) {
	t.Parallel()
	body := working(func(ctx context.Context, k *client.Client, s *client.Subscription) error {
		records, err := s.Poll(ctx)
		s.Done()
		_ = s.Commit(ctx)
		for _, r := range records {
			_, err = k.Produce(ctx, "results", 0, client.Record{Key: r.Key})
		}
		return err
	})
	mustContain(t, judged(t, simtest.KillAfterCommit, "jobs -> results: once", body), "lost-result", "commit before the work")
	mustContain(t, judged(t, simtest.Slow, "jobs -> results: once", body), "early-commit", "commit before the work")
}

func TestJudgePassesTransactions(t *testing.T) {
	t.Parallel()
	config := withFault(simtest.KillBeforeCommit, "")
	config.Nodes, config.Seeds, config.Faults, config.Expect = 3, 2, simtest.AnyFaults, []string{"jobs -> results: once, in order"}
	simtest.Run(t, config, working(func(ctx context.Context, k *client.Client, s *client.Subscription) error {
		w, err := k.Transactor(ctx, "w")
		for err == nil {
			err = w.Transact(ctx, func(tx *client.Tx) error {
				records, err := tx.Poll(ctx, s)
				for _, r := range records {
					tx.Produce("results", client.Record{Key: r.Key})
				}
				return err
			})
		}
		return err
	}))
}

// A worker that names its member must not be advised to do so.
func TestJudgeTellsStaleStateFromAZombie(t *testing.T) {
	t.Parallel()
	for namesMember, cause := range map[bool]string{false: "zombie writer", true: "state kept across a rebalance"} {
		mustContain(t, judged(t, simtest.PauseBeforeProduce, "jobs -> results: once", func(c *simtest.Cluster) {
			for _, name := range []string{"ann", "bob"} {
				c.Go(name, func(ctx context.Context, _ *client.Client) (err error) {
					k := franz(ctx, c, kgo.WithContext(ctx), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("jobs"), kgo.TransactionalID(name))
					defer k.Close()
					for err == nil && ctx.Err() == nil {
						for _, r := range k.PollRecords(ctx, 1).Records() {
							err = errors.Join(k.BeginTransaction(), k.ProduceSync(ctx, &kgo.Record{Topic: "results", Key: r.Key}).FirstErr(),
								insistOnOffset(ctx, k, name, r, namesMember), k.EndTransaction(ctx, kgo.TryCommit))
						}
					}
					return err
				})
			}
			c.Feed("jobs", feedOf(20))
			c.Settle()
		}), "double-result", "Cause: "+cause)
	}
}

// insistOnOffset adds a record's offset to a transaction. It tries until the group accepts that.
func insistOnOffset(ctx context.Context, k *kgo.Client, transactionalID string, r *kgo.Record, namesMember bool) (err error) {
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID, q.Group = transactionalID, "g"
	q.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: r.Topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: r.Partition, Offset: r.Offset + 1}}}}
	if q.ProducerID, q.ProducerEpoch, err = k.ProducerID(ctx); err != nil {
		return err
	}
	for ; ; time.Sleep(100 * time.Millisecond) {
		if namesMember {
			q.MemberID, q.Generation = k.GroupMetadata()
		}
		if a, err := q.RequestWith(ctx, k); err != nil || a.Topics[0].Partitions[0].ErrorCode == 0 {
			return err
		}
	}
}

func TestJudgeNamesWrongSettings(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		kind    simtest.Kind
		says    string
		options []kgo.Opt
	}{
		{simtest.AbortedInput, "result-of-aborted-input", nil},
		{simtest.Crash, "acks=0", []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck())}},
		{simtest.Slow, "start at the latest offset", []kgo.Opt{kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())}},
	} {
		mustContain(t, judged(t, test.kind, "jobs -> results: at least once", func(c *simtest.Cluster) {
			if _, err := c.Client().Produce(c.Context(), "jobs", 0, client.Record{Key: []byte("early")}); err != nil {
				c.Fatal(err)
			}
			o := &office{Cluster: c, protocol: "classic", options: test.options}
			c.Go("ann", func(ctx context.Context, _ *client.Client) error { return o.copyWithFranz(ctx, "ann") })
			c.Feed("jobs", feedOf(fedJobs))
			c.Settle()
		}), test.says)
	}
}
