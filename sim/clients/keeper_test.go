package clients

import (
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/keeper"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/internal/excuse/excusetest"
	"github.com/reprise-mq/reprise/sim/internal/promises"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
	"github.com/reprise-mq/reprise/sim/testcluster"
	"github.com/reprise-mq/reprise/sim/world"
)

// The permanent deletion of a subject has a tombstone for each version, and so can exceed a limit that the plan has lowered.
func TestOnlyALargeChangeMayBeRefused(t *testing.T) {
	excusetest.Bound(t, excuse.LargeChange, promises.WrongError, func(fits bool) excusetest.Judged {
		c := testcluster.New(t, 1, world.Unwatched{})
		c.Start("n1:1", func(cfg *broker.Config) { cfg.Init = true })
		c.Run(3 * env.Second)
		records := []registry.Record{{Key: make([]byte, 5_000)}}
		limit := changeBytes(records)
		if !fits {
			limit--
		}

		run := testbed.New(&plan.Plan{Thresholds: map[string]int64{plan.MaxBatchBytes: limit}}, c.World, c.Oracle)
		a := &keeperApp{Client: &Client{Host: run.ClientHost("g1")}, run: run}
		a.judgeRefusal(records, keeper.ErrTopic)
		return run
	})
}
