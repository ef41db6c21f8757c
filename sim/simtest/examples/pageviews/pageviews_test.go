package pageviews

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

var topics = []simtest.Topic{{Name: "views", Partitions: 2}}

func countsEveryView(counter Counter) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		counter.Store, counter.Logf = NewStore(), c.Logf
		c.Go("counter-a", counter.Run)
		c.Go("counter-b", counter.Run)
		browse(c)
		c.Settle()
		if got, want := counter.Store.Views(), len(c.Records("views")); got != want {
			c.Errorf("%d views are counted, want %d", got, want)
		}
	}
}

// browse reports page views for 30 seconds. Like a browser, it does not wait for an answer.
func browse(c *simtest.Cluster) {
	for i := range int32(60) {
		c.Client().ProduceAsync(c.Context(), client.Idempotent, "views", i%2, client.Record{Value: []byte("/home")})
		c.Sleep(500 * time.Millisecond)
	}
}

func TestFix(t *testing.T) {
	t.Parallel()
	simtest.Run(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 3}, countsEveryView(Counter{}))
}

// To see the report: go test -run Bug -v
func TestBug(t *testing.T) {
	t.Parallel()
	failure := simtest.Find(t, simtest.Config{Topics: topics, Faults: simtest.AnyFaults, Seeds: 100}, countsEveryView(Counter{KeepCache: true}))
	if failure == nil {
		t.Fatal("no seed finds the bug")
	}
	t.Log(failure.Report)
	if !strings.Contains(failure.Message, "views are counted") {
		t.Errorf("this is another failure: %s", failure.Message)
	}
	if n := len(failure.Faults); n < 1 || n > 3 || !failure.Repeated {
		t.Errorf("%d faults, repeated: %t; want 1 to 3, and true", n, failure.Repeated)
	}
}
