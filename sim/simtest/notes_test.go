package simtest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// transcript is a test that keeps its log.
type transcript struct {
	*testing.T
	text strings.Builder
}

func (t *transcript) Logf(format string, args ...any) { fmt.Fprintf(&t.text, format+"\n", args...) }

// absentFor returns a worker that leaves its group after three seconds, and returns after a pause. Without one it exits.
func absentFor(pause time.Duration) func(context.Context, *client.Client) error {
	return func(ctx context.Context, k *client.Client) error {
		short, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		simtest.Logger(ctx).Info("the consumer has ended", "error", copyNatively(short, k, "ann"))
		if pause == 0 {
			return nil
		}
		select {
		case <-ctx.Done():
			simtest.Logger(ctx).Info("goodbye")
			return nil
		case <-time.After(pause):
			return copyNatively(ctx, k, "ann")
		}
	}
}

func TestAbsentConsumerIsNamed(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		pause       time.Duration
		peer        bool
		says, omits string
	}{
		{time.Hour, true, "consumer-gone: ann still runs", "no-successor"},
		{20 * time.Second, true, "passed: 1", "consumer-gone"},
		{0, true, "note: consumer-gone: ann ended", "warning"},
		{time.Second, false, "no-successor: ann was alone", "warning"},
		{time.Hour, false, "The last output of ann:\n    \"the consumer has ended", "goodbye"},
	} {
		log, config := &transcript{T: t}, withFault(simtest.SlowDisk, "")
		config.Expect = []string{"jobs -> results: at least once"}
		if f := simtest.Find(log, config, func(c *simtest.Cluster) {
			if c.Go("ann", absentFor(test.pause)); test.peer {
				c.Go("bob", func(ctx context.Context, k *client.Client) error { return copyNatively(ctx, k, "bob") })
			}
			c.Feed("jobs", feedOf(fedJobs))
			c.Sleep(10 * time.Second)
			c.Settle()
		}); f != nil {
			log.Logf("%s", f.Report)
		}
		if got := log.text.String(); !strings.Contains(got, test.says) || strings.Contains(got, test.omits) {
			t.Errorf("%+v:\n%s", test, got)
		}
	}
}

func TestReusedSequenceIsTheClientsBug(t *testing.T) {
	t.Parallel()
	sending := func(keys ...string) string {
		return judged(t, simtest.Slow, "", func(c *simtest.Cluster) {
			c.Go("writer", func(ctx context.Context, _ *client.Client) error {
				k := franz(ctx, c, kgo.MaxVersions(kversion.V4_0_0())) // its produces name their topics
				defer k.Close()
				id, _, err := k.ProducerID(ctx)
				for i := 0; i < len(keys) && err == nil; i++ {
					data, _ := batch.Encode([]batch.Record{{Key: []byte(keys[i]), Timestamp: api.Milliseconds(i + 1)}}, batch.Producer{ID: api.ProducerID(id)}, batch.Plain{})
					topic := kmsg.ProduceRequestTopic{Topic: "jobs", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: data}}}
					_, err = k.Request(ctx, &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{topic}})
				}
				return err
			})
			c.Wait()
		})
	}
	mustContain(t, sending("tea", "jam"), `reused-sequence: "jam"`, "never stored")
	if got := sending("tea", "tea"); got != "" {
		t.Error(got)
	}
}
