package payments

import (
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/sim/simtest"
)

var topics = []simtest.Topic{{Name: "payments", Partitions: 2}}

func booksEachPaymentOnce(identity Identity) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		till, ledger := &Till{Payments: 40, CentsEach: 25, Logf: c.Logf}, NewLedger(identity)
		c.Go("till", till.Run)
		c.Go("ledger", ledger.Run)
		c.Wait("till")
		c.Settle()
		if got := ledger.Balance(); got != 1000 {
			c.Errorf("the balance is %d cents, want 1000", got)
		}
	}
}

func TestFix(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 3}, booksEachPaymentOnce(ByKey))
}

// To see the report: go test -run Bug -v
func TestBug(t *testing.T) {
	t.Parallel()
	failure := simtest.Find(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 100}, booksEachPaymentOnce(ByOffset))
	if failure == nil {
		t.Fatal("no seed finds the bug")
	}
	t.Log(failure.Report)
	if !strings.Contains(failure.Message, "the balance is") {
		t.Errorf("this is another failure: %s", failure.Message)
	}
	if n := len(failure.Faults); n < 1 || n > 3 || !failure.Repeated {
		t.Errorf("%d faults, repeated: %t; want 1 to 3, and true", n, failure.Repeated)
	}
}
