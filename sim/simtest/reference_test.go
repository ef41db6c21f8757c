package simtest_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

// filtering returns a body whose worker writes two results, with a time and a random id, for about each second job.
func filtering(commitsFirst bool) func(*simtest.Cluster) {
	return working(func(ctx context.Context, k *client.Client, s *client.Subscription) error {
		records, err := s.Poll(ctx)
		commit := func() { s.Done(); _ = s.Commit(ctx) }
		if commitsFirst {
			commit()
		}
		for _, r := range records {
			for part := 0; part < 2 && r.Key[len(r.Key)-1]%4 != 0 && err == nil; part++ {
				value := fmt.Appendf(nil, `{"job":%q,"part":%d,"at":%d,"id":%d}`, r.Key, part, time.Now().Unix(), rand.Int())
				_, err = k.Produce(ctx, "results", 0, client.Record{Value: value})
			}
		}
		if !commitsFirst && err == nil {
			commit()
		}
		return err
	})
}

func TestAsWithoutFaults(t *testing.T) {
	t.Parallel()
	const exactly, atLeast = "results: as without faults", "results: as without faults, at least once"
	mustContain(t, judged(t, simtest.KillAfterCommit, atLeast, filtering(true)), "lost-result", "commit before the work")
	mustContain(t, judged(t, simtest.KillAfterProduce, exactly, filtering(false)), "double-result", "redelivery after a crash")
	if got := judged(t, simtest.KillAfterProduce, atLeast, filtering(false)); got != "" {
		t.Error(got)
	}
}

// writing returns a body whose process writes a value at each start, and then waits.
func writing(value func(*simtest.Cluster) string, meanwhile func(*simtest.Cluster)) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("writer", func(ctx context.Context, k *client.Client) error {
			_, err := k.Produce(ctx, "results", 0, client.Record{Value: []byte(value(c))})
			<-ctx.Done()
			return err
		})
		c.Sleep(time.Second)
		meanwhile(c)
		c.Settle()
	}
}

func TestReferenceFollowsTheSeedAndHasNoScriptedFault(t *testing.T) {
	t.Parallel()
	config := simtest.Config{Nodes: 1, Seeds: 2, Topics: []simtest.Topic{{Name: "results"}}, Expect: []string{"results: as without faults"}}
	seed := func(c *simtest.Cluster) string { return fmt.Sprint(c.Seed()) }
	simtest.Run(t, config, writing(seed, func(*simtest.Cluster) {}))
	kill := func(c *simtest.Cluster) {
		c.Inject(simtest.Fault{Kind: simtest.Kill, Target: "writer", For: time.Second})
	}
	if f := simtest.Find(t, config, writing(seed, kill)); f == nil || f.Name != "double-result" {
		t.Errorf("a restart repeats a record, and the failure is %+v", f)
	}
}

func TestReferenceCannotSwitchRulesOff(t *testing.T) {
	t.Parallel()
	config := simtest.Config{RealTime: true, Nodes: 1, Expect: []string{"results: once"}, Reference: &simtest.Reference{}}
	_, err := simtest.Try(t.Context(), config, simtest.Label{}, func(*simtest.Cluster) {})
	mustContain(t, fmt.Sprint(err), "Config.Reference is for other rules")
}
