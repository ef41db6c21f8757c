package payments

import (
	"errors"
	"flag"
	"log"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// TestMain lowers rapid's default of 100 cases, and fixes its seed. Rapid's flags still override both.
func TestMain(m *testing.M) {
	if err := errors.Join(flag.Set("rapid.checks", "3"), flag.Set("rapid.seed", "1")); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

func TestScriptedFaults(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Seeds: 2}, func(c *simtest.Cluster) {
		till, ledger := &Till{Payments: 40, CentsEach: 25, Logf: c.Logf}, NewLedger(ByKey)
		c.Go("till", till.Run)
		c.Go("ledger", ledger.Run)
		c.Sleep(5 * time.Second)
		c.Isolate(c.Leader("payments", 0), 10*time.Second)
		c.Inject(simtest.Fault{Kind: simtest.KillBeforeCommit, Target: "ledger", For: time.Second})
		c.Await("all payments are booked", time.Minute, func() bool { return ledger.Balance() == 1000 })
	})
}

// The killed ledger keeps its partition for a session after each change of the coordinator. Settle
// has to wait that out.
func TestKilledMemberOutlivesItsCoordinator(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Seed: 5, Schedule: []simtest.Fault{
		{Kind: simtest.KillAfterCommit, At: 2505 * time.Millisecond, For: 9 * time.Second},
		{Kind: simtest.KillBeforeCommit, At: 3 * time.Millisecond, For: time.Second},
		{Kind: simtest.CrashAll, At: 19024 * time.Millisecond, For: 3 * time.Second},
	}}, booksEachPaymentOnce(ByKey))
}

func TestFaultsByRapid(t *testing.T) {
	t.Parallel()
	fault := rapid.Custom(func(t *rapid.T) simtest.Fault {
		return simtest.Fault{
			Kind: rapid.SampledFrom(simtest.AnyFaults.Kinds()).Draw(t, "kind"),
			At:   time.Duration(rapid.IntRange(0, 20_000).Draw(t, "at")) * time.Millisecond,
			For:  time.Duration(rapid.IntRange(1, 10).Draw(t, "for")) * time.Second,
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		simtest.Run(t, simtest.Config{
			Topics:   topics,
			Seed:     rapid.Uint64Min(1).Draw(t, "seed"),
			Schedule: rapid.SliceOfN(fault, 0, 5).Draw(t, "faults"),
		}, booksEachPaymentOnce(ByKey))
	})
}
