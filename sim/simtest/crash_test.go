//go:build unix

package simtest_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/sim/simtest"
)

func writeOnce(ctx context.Context) error {
	return childClient().ProduceSync(ctx, kgo.StringRecord("tea")).FirstErr()
}

func writeOrPanic(ctx context.Context) error {
	if err := writeOnce(ctx); err != nil {
		panic(err)
	}
	return nil
}

func TestAnEndAtARefusedProduceIsReported(t *testing.T) {
	for _, test := range []struct{ role, says, omits string }{
		{"panics", "warning: crashed: worker crashed", "error-exit"},
		{"exits", "note: error-exit: worker exited with an error", "warning"},
	} {
		log := &transcript{T: t}
		config := realTime
		config.Seed = 1
		f := simtest.Find(log, config, func(c *simtest.Cluster) {
			c.Inject(simtest.Fault{Kind: simtest.RefuseProduce, For: 100 * time.Millisecond})
			c.Exec("worker", inRole(test.role))
			c.Wait()
		})
		if f != nil {
			t.Fatal(f.Report)
		}
		got := log.text.String()
		mustContain(t, got, test.says, "FAULT worker: TOPIC_AUTHORIZATION_FAILED")
		mustContain(t, got, "The last output of worker", "Not authorized")
		if strings.Contains(got, test.omits) {
			t.Error(got)
		}
	}
}
