package simtest_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

const eachJob = "jobs -> results: at least once"

// queue has two members of a share group, who copy a feed of jobs to results.
type queue struct {
	acceptFirst bool
	// seventh, if it is set, is the acknowledgement for job 7. That job then gets no result.
	seventh kgo.AckStatus
	latest  bool
}

func (q queue) run(c *simtest.Cluster) {
	if q.latest {
		k := franz(c.Context(), c)
		if _, err := k.Request(c.Context(), &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("latest")}},
		}}}); err != nil {
			c.Fatalf("%v", err)
		}
		k.Close()
	}
	for _, name := range []string{"ann", "bob"} {
		c.Go(name, func(ctx context.Context, _ *client.Client) error {
			time.Sleep(time.Second) // a backlog comes first
			k := franz(ctx, c, kgo.WithContext(ctx), kgo.ShareGroup("g"), kgo.ConsumeTopics("jobs"))
			defer k.Close()
			for ctx.Err() == nil {
				k.PollFetches(ctx).EachRecord(func(job *kgo.Record) { q.handle(ctx, k, job) })
			}
			return nil
		})
	}
	c.Feed("jobs", feedOf(fedJobs))
	c.Settle()
}

func (q queue) handle(ctx context.Context, k *kgo.Client, job *kgo.Record) {
	if q.acceptFirst {
		job.Ack(kgo.AckAccept)
		_ = k.FlushAcks(ctx) // if it fails, the job comes again
	}
	if q.seventh != 0 && string(job.Key) == "7" {
		job.Ack(q.seventh)
	} else if k.ProduceSync(ctx, &kgo.Record{Topic: "results", Key: job.Key}).FirstErr() != nil {
		job.Ack(kgo.AckRelease)
	}
}

func TestShareConsumersPass(t *testing.T) {
	t.Parallel()
	const kinds = simtest.Backlog | simtest.KillAfterCommit | simtest.LoseCommitAnswer | simtest.RefuseCommit | simtest.PauseBeforeProduce
	for _, kind := range kinds.Kinds() {
		if got := judged(t, kind, eachJob, queue{}.run); got != "" {
			t.Errorf("%v: %s", kind, got)
		}
	}
	if got := judged(t, simtest.Slow, eachJob, queue{latest: true}.run); got != "" {
		t.Errorf("from the latest offset: %s", got)
	}
}

func TestShareSessionEndsEarly(t *testing.T) {
	t.Parallel()
	simtest.Run(t, withFault(simtest.Rebalance, "ann"), func(c *simtest.Cluster) {
		const session = 45 * time.Second // of virtual time
		begun := time.Now()
		if (queue{}).run(c); time.Since(begun) > session {
			c.Errorf("the run took %v", time.Since(begun))
		}
	})
}

func TestShareConsumersFail(t *testing.T) {
	t.Parallel()
	mustContain(t, judged(t, simtest.Slow, eachJob, queue{acceptFirst: true}.run), "early-commit", "accept before the work")
	mustContain(t, judged(t, simtest.KillAfterCommit, eachJob, queue{acceptFirst: true}.run), "lost-result", "accept before the work", "has accepted")
	mustContain(t, judged(t, simtest.Slow, eachJob, queue{seventh: kgo.AckReject}.run), "rejected-input", `has rejected "7"`)
	mustContain(t, judged(t, simtest.Slow, eachJob, queue{seventh: kgo.AckRelease}.run), "out-of-deliveries", `last delivery of "7"`)
	mustContain(t, judged(t, simtest.Backlog, eachJob, queue{latest: true}.run), "lost-result", "share.auto.offset.reset")
	mustContain(t, judged(t, simtest.KillAfterProduce, "jobs -> results: once", queue{}.run), "double-result", "redelivery in a share group")
}
