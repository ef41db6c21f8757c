//go:build failing

// Package failing has tests that fail in seed 3.
package failing

import (
	"context"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/sim/simtest"
)

func inSeed3(t *testing.T, fail func(*simtest.Cluster)) {
	simtest.Run(t, simtest.Config{Nodes: 1}, func(c *simtest.Cluster) {
		_, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		if c.Seed() == 3 {
			go fail(c)
		}
		c.Sleep(time.Second)
	})
}

func TestAssertion(t *testing.T) {
	t.Run("it's $odd", func(t *testing.T) { inSeed3(t, func(c *simtest.Cluster) { c.Errorf("a rare bug") }) })
}

func TestPanic(t *testing.T) { inSeed3(t, func(*simtest.Cluster) { panic("a rare bug") }) }
