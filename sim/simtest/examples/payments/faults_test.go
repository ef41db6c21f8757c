package payments

import (
	"flag"
	"log"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// TestMain lowers rapid's default of 100 cases. The flag -rapid.checks still overrides it.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", "3"); err != nil {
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
