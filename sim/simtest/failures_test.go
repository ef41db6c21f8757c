package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

var small = simtest.Config{Nodes: 1, Seed: 1, TimeLimit: 30 * time.Second}

// running returns a body that runs a process for a second.
func running(main func(context.Context, *client.Client) error) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("app", main)
		c.Sleep(time.Second)
	}
}

func sleepForever(context.Context, *client.Client) error {
	for {
		time.Sleep(time.Second)
	}
}

func retryForever(ctx context.Context, k *client.Client) error {
	for {
		k.Metadata(ctx)
	}
}

func TestBadProgramsFailClearly(t *testing.T) {
	for _, test := range []struct {
		name, says string
		body       func(*simtest.Cluster)
	}{
		{"assertion", `red \x1b[31m`, func(c *simtest.Cluster) { c.Fatal("red \x1b[31m") }},
		{"assertion", "still waiting after 1s: rain", func(c *simtest.Cluster) { c.Await("rain", time.Second, func() bool { return false }) }},
		{"program-panic", "test panicked: oh", func(*simtest.Cluster) { panic("oh") }},
		{"program-panic", "failures_test.go", running(func(context.Context, *client.Client) error { panic("oh") })},
		{"process-error", "app returned an error: oh", running(func(context.Context, *client.Client) error { return errors.New("oh") })},
		{"time-limit", "failures_test.go", func(*simtest.Cluster) { select {} }},
		{"ignored-context", "sleepForever", running(sleepForever)},
		{"ignored-context", "retryForever", running(retryForever)},
		{"goroutine-leak", "sleepForever", func(c *simtest.Cluster) { go sleepForever(c.Context(), nil) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			f := simtest.Find(t, small, test.body)
			if f == nil || f.Name != test.name || !f.Repeated {
				t.Fatalf("%+v", f)
			}
			mustContain(t, f.Report, test.says)
		})
	}
}

func TestKilledProcessCannotFailTheRun(t *testing.T) {
	simtest.Run(t, small, func(c *simtest.Cluster) {
		c.Go("app", func(ctx context.Context, _ *client.Client) error {
			<-ctx.Done()
			c.Errorf("too late")
			panic("too late")
		})
		c.Kill("app", 0)
	})
}

func TestReportAdmitsThatAFailureDidNotRepeat(t *testing.T) {
	runs := 0
	f := simtest.Find(t, small, func(c *simtest.Cluster) {
		if runs++; runs == 1 {
			c.Logf("only once")
			c.FailNow()
		}
	})
	if f == nil || f.Repeated {
		t.Fatalf("%+v", f)
	}
	mustContain(t, f.Report, "did not repeat", "test logs: only once")
}

func TestShrinkingKeepsTheAssertion(t *testing.T) {
	config := small
	config.Schedule = []simtest.Fault{{Kind: simtest.SlowDisk}, {Kind: simtest.Kill}}
	f := simtest.Find(t, config, func(c *simtest.Cluster) {
		killed := false
		running(func(ctx context.Context, _ *client.Client) error {
			<-ctx.Done()
			killed = true
			return nil
		})(c)
		if killed {
			c.Fatal("killed")
		}
		c.Fatal("not killed")
	})
	if f == nil || !slices.Equal(f.Faults, config.Schedule[1:]) {
		t.Fatalf("%+v", f)
	}
}

// fakeT collects what Run tells a test.
type fakeT struct {
	testing.TB
	output strings.Builder
	failed bool
}

func (f *fakeT) Failed() bool                    { return f.failed }
func (f *fakeT) Logf(format string, args ...any) { fmt.Fprintf(&f.output, format+"\n", args...) }

func (f *fakeT) Fatalf(format string, args ...any) {
	f.Logf("FATAL "+format, args...)
	f.failed = true
	runtime.Goexit()
}

func (f *fakeT) run(config simtest.Config, body func(*simtest.Cluster)) string {
	done := make(chan struct{})
	go func() {
		defer close(done)
		simtest.Run(f, config, body)
	}()
	<-done
	return f.output.String()
}

func TestOuterFailureNamesItsSeed(t *testing.T) {
	outer := &fakeT{TB: t}
	mustContain(t, outer.run(small, func(*simtest.Cluster) { outer.Fatalf("oh") }), "c.Errorf", "-simtest.seed=1")
}

func TestPassNamesFaultsThatNeverStruck(t *testing.T) {
	output := (&fakeT{TB: t}).run(small, func(c *simtest.Cluster) {
		c.Crash("n1", time.Second)
		c.Inject(simtest.Fault{Kind: simtest.KillAfterCommit})
	})
	mustContain(t, output, "faults that struck: 1", "never struck: KillAfterCommit")
}

func TestMisuseIsRefused(t *testing.T) {
	for says, config := range map[string]simtest.Config{
		"Config.Nodes":       {Nodes: -1},
		"a topic of the run": {Topics: []simtest.Topic{{Name: "a b"}}},
		"give one of":        {Schedule: []simtest.Fault{{Kind: simtest.AnyFaults}}},
		"from 1ms":           {Schedule: []simtest.Fault{{Kind: simtest.Crash, At: 5}}},
		`no process "x"`:     {Schedule: []simtest.Fault{{Kind: simtest.Kill, Target: "x"}}},
		"no fault struck":    {Faults: simtest.AnyFaults, Nodes: 1},
	} {
		mustContain(t, (&fakeT{TB: t}).run(config, func(*simtest.Cluster) {}), "FATAL", says)
	}
	for says, body := range map[string]func(*simtest.Cluster){
		`"n2" is none`:   func(c *simtest.Cluster) { c.Crash("n2", 0) },
		"no partition 0": func(c *simtest.Cluster) { c.Leader("x", 0) },
		`no process "x"`: func(c *simtest.Cluster) { c.Stop("x") },
		"choose another": func(c *simtest.Cluster) { c.Go("n1", sleepForever) },
		"has not ended":  func(c *simtest.Cluster) { c.Go("a", sleepForever); c.Go("a", sleepForever) },
		"after Settle":   func(c *simtest.Cluster) { c.Settle(); c.Crash("n1", 0) },
	} {
		mustContain(t, (&fakeT{TB: t}).run(small, body), "FATAL", says)
	}
}

func TestVariablesChooseSeeds(t *testing.T) {
	t.Setenv("SIMTEST_SEED", "7")
	t.Setenv("SIMTEST_SEEDS", "2")
	var seeds []uint64
	simtest.Run(t, small, func(c *simtest.Cluster) { seeds = append(seeds, c.Seed()) })
	if !slices.Equal(seeds, []uint64{7, 8}) {
		t.Error(seeds)
	}
	t.Setenv("SIMTEST_SEED", "seven")
	mustContain(t, (&fakeT{TB: t}).run(small, nil), "FATAL", `"seven"`)
}
