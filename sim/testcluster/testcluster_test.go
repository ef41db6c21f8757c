package testcluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/world"
)

func found(cfg *broker.Config) { cfg.Init = true }

// recorder is a test whose failures are expected.
type recorder struct {
	failures string
	end      func()
}

func (r *recorder) Errorf(format string, args ...any) { r.failures += fmt.Sprintf(format, args...) }
func (r *recorder) Cleanup(f func())                  { r.end = f }

// Two founders write different logs. Only a test that opts out beforehand passes.
func TestOracleFailsTheTest(t *testing.T) {
	for stopAfter, fails := range []bool{false, true, true} {
		r := &recorder{}
		c := New(r, 1, world.Unwatched{})
		for i, name := range []env.Endpoint{"a:1", "b:1"} {
			c.Start(name, found)
			if c.Run(env.Second); i == stopAfter {
				c.StopOracle("two clusters")
			}
		}
		if r.end(); strings.Contains(r.failures, "the oracle finds") != fails {
			t.Errorf("case %d: the failures are %q", stopAfter, r.failures)
		}
	}
}

func TestIntercept(t *testing.T) {
	const delay, timeout = 200 * env.Millisecond, env.Second
	for _, test := range []struct {
		name  string
		hook  func(*Answer)
		code  api.Code
		after env.Time
	}{
		{"pass", func(*Answer) {}, api.Code_OK, 0},
		{"delay", func(a *Answer) { a.Delay = delay }, api.Code_OK, delay},
		{"drop", func(a *Answer) { a.Response = nil }, api.Code_TIMED_OUT, timeout},
		{"replace", func(a *Answer) { a.Response = &api.Response{Error: &api.Error{Code: api.Code_CORRUPT_BATCH}} }, api.Code_CORRUPT_BATCH, 0},
	} {
		c := New(t, 1, world.Unwatched{})
		c.Start("a:1", found)
		c.Run(env.Second)
		c.Intercept = test.hook
		begun, took, code := c.World.Agenda.Now(), env.Time(-1), api.Code_OK
		c.StartClient(func(p world.Place) env.Process {
			client := core.New(core.Config{Bootstrap: []env.Endpoint{"a:1"}}, p.Clock, p.Network, p.Random)
			client.Metadata(&api.MetadataRequest{}, timeout, func(r core.Result) { took, code = c.World.Agenda.Now()-begun, r.Err.GetCode() })
			return client
		})
		if c.Run(test.after + delay/2); code != test.code || took < test.after {
			t.Errorf("%s: %v after %d ns", test.name, code, took)
		}
	}
}
