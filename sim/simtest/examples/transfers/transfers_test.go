package transfers

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

var topics = []simtest.Topic{{Name: "transfers", Partitions: 2}, {Name: "debits"}, {Name: "credits"}}

func booksEachTransferOnce(creditsOutside bool) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		c.Go("bank", bank)
		for _, id := range []string{"clerk-1", "clerk-2"} {
			c.Go(id, Clerk{ID: id, CreditsOutside: creditsOutside}.Run)
		}
		c.Wait("bank")
		c.Settle()
		want := sortedValues(c.Records("transfers"))
		for _, topic := range []string{"debits", "credits"} {
			if got := sortedValues(c.Records(topic)); !slices.Equal(got, want) {
				c.Fatalf("the %d %s do not match the %d transfers", len(got), topic, len(want))
			}
		}
	}
}

// bank orders transfers for 25 seconds.
func bank(ctx context.Context, c *client.Client) error {
	for i := range int32(50) {
		if _, err := c.Produce(ctx, "transfers", i%2, client.Record{Value: fmt.Append(nil, "transfer-", i)}); err != nil {
			return err
		}
		time.Sleep(500 * time.Millisecond)
	}
	return nil
}

func sortedValues(records []client.GroupRecord) (values []string) {
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	slices.Sort(values)
	return values
}

func TestFix(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 3}, booksEachTransferOnce(false))
}

// To see the report: go test -run Bug -v
func TestBug(t *testing.T) {
	t.Parallel()
	failure := simtest.Find(t, simtest.Config{Topics: topics, Faults: simtest.KillBeforeCommit, Seeds: 100}, booksEachTransferOnce(true))
	if failure == nil {
		t.Fatal("no seed finds the bug")
	}
	t.Log(failure.Report)
	if !strings.Contains(failure.Message, "credits do not match") {
		t.Errorf("this is another failure: %s", failure.Message)
	}
	if n := len(failure.Faults); n != 1 || !failure.Repeated {
		t.Errorf("%d faults, repeated: %t; want 1, and true", n, failure.Repeated)
	}
}
