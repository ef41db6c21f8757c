package simtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

func tryInRealTime(t *testing.T, config simtest.Config, body func(*simtest.Cluster)) *simtest.Result {
	t.Helper()
	config.RealTime = true
	r, err := simtest.Try(t.Context(), config, simtest.Label{Name: "trial", Folder: t.TempDir(), Command: "try it again"}, body)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTheClusterHasTodaysDateAfterARestartAndAHeal(t *testing.T) {
	t.Parallel()
	topic := simtest.Topic{Name: "out", Configs: map[string]string{"message.timestamp.after.max.ms": "3600000"}}
	r := tryInRealTime(t, simtest.Config{Nodes: 1, Topics: []simtest.Topic{topic}}, func(c *simtest.Cluster) {
		c.Crash("n1", time.Millisecond)
		c.Settle()
		for ahead, fits := range map[time.Duration]bool{0: true, 2 * time.Hour: false} {
			record := client.Record{Timestamp: api.Milliseconds(time.Now().Add(ahead).UnixMilli())}
			if _, err := c.Client().Produce(c.Context(), "out", 0, record); (err == nil) != fits {
				c.Errorf("a record that is %v ahead: %v", ahead, err)
			}
		}
	})
	if r.Failure != nil || r.Struck != 1 {
		t.Errorf("%d faults struck; failure: %+v", r.Struck, r.Failure)
	}
}

func TestAFailureIsRepeatedAndShrunkLater(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	faults := []simtest.Fault{{Kind: simtest.Pause, At: 300 * ms, For: ms}, {Kind: simtest.Kill, At: 400 * ms, For: ms}, {Kind: simtest.CutOff, At: 350 * ms, For: ms}}
	for i := range faults {
		faults[i].FromWork = true
	}
	r := tryInRealTime(t, simtest.Config{Schedule: faults, Topics: []simtest.Topic{{Name: "out"}}}, func(c *simtest.Cluster) {
		working := make(chan context.Context, 2)
		c.Go("worker", func(ctx context.Context, k *client.Client) error {
			_, err := k.Produce(ctx, "out", 0, client.Record{})
			working <- ctx
			<-ctx.Done()
			return err
		})
		first := <-working
		if c.Sleep(1500 * ms); first.Err() != nil {
			c.Errorf("the worker has lost its memory")
		}
	})
	if f := r.Failure; f == nil || len(f.Faults) != 3 || f.Page == "" || !strings.Contains(f.Report, "try it again") {
		t.Fatalf("the first run: %+v", f)
	}
	if failed, runs := r.Repeat(t.Context(), 2, 2); failed != 3 || runs != 3 {
		t.Errorf("it failed in %d of %d runs", failed, runs)
	}
	if f := r.Shrink(t.Context(), 4); !slices.Equal(f.Faults, faults[1:2]) {
		t.Errorf("shrinking has left %v", f.Faults)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, runs := r.Repeat(ended, 2, 2); runs != 1 || r.Shrink(ended, 2) != r.Failure {
		t.Errorf("it has run again after its time was over")
	}
}

func TestARunWhoseFaultsMissIsWeak(t *testing.T) {
	t.Parallel()
	r := tryInRealTime(t, simtest.Config{Schedule: []simtest.Fault{{Kind: simtest.KillAfterCommit}}}, func(*simtest.Cluster) {})
	if !r.Weak || r.Failure != nil || len(r.Missed) != 1 {
		t.Errorf("weak: %v; missed: %q; failure: %+v", r.Weak, r.Missed, r.Failure)
	}
}

func TestTryRefusesVirtualTime(t *testing.T) {
	if _, err := simtest.Try(t.Context(), simtest.Config{}, simtest.Label{}, nil); err == nil || !strings.Contains(err.Error(), "RealTime") {
		t.Errorf("got %v", err)
	}
}

func TestATopicIsCreatedOnDemand(t *testing.T) {
	t.Parallel()
	r := tryInRealTime(t, simtest.Config{}, func(c *simtest.Cluster) {
		k := franz(c.Context(), c, kgo.AllowAutoTopicCreation())
		defer k.Close()
		if err := k.ProduceSync(c.Context(), &kgo.Record{Topic: "audit"}).FirstErr(); err != nil {
			c.Fatal(err)
		}
	})
	if r.Failure != nil {
		t.Error(r.Failure.Report)
	}
}
