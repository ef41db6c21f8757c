package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var passes = flag.Int("passes", 0, "how many passes TestCostOfCompaction measures")

// This is a benchmark on real nodes. It measures produces to one topic, alternately without and with
// a pass over another. Every produce must succeed.
func TestCostOfCompaction(t *testing.T) {
	if *passes <= 0 {
		t.Skip("-passes N runs this measurement")
	}
	c := newCluster(t, today, processtest.Setup{})
	c.Command("topic", "create", "other", "--partitions", fmt.Sprint(len(c.Nodes)))
	var without, with produces
	for i := range *passes {
		topic := fmt.Sprint("table", i)
		end := fillTable(c, topic)
		produceDuring(c, func() { time.Sleep(time.Second) }) // until the disks have settled
		idle := produceDuring(c, func() { time.Sleep(2 * time.Second) })
		c.Command("topic", "config", topic, "--set", "cleanup.policy=compact")
		busy := produceDuring(c, func() { c.AwaitCleaned(topic, 0, end) })
		t.Logf("without: %v; with a pass: %v", idle, busy)
		without, with = without.plus(idle), with.plus(busy)
	}
	t.Logf("with a pass the rate is %.2f times that without, and p99 %.2f times", with.rate()/without.rate(), float64(with.p99())/float64(without.p99()))
}

// fillTable creates a topic with 500,000 values of 100 bytes for 250,000 keys. It returns the end
// of the log.
func fillTable(c *cluster, topic string) (end int64) {
	c.Command("topic", "create", topic, "--config", "segment.bytes=8388608")
	random, value := rand.New(rand.NewPCG(1, 2)), make([]byte, 100)
	for range 100 {
		records := make([]client.Record, 5000)
		for i := range records {
			records[i] = client.Record{Key: fmt.Append(nil, random.IntN(250_000)), Value: value}
		}
		end += int64(len(records))
		if _, err := c.Client.ProduceMode(c.T.Context(), client.Idempotent, topic, 0, records...); err != nil {
			c.T.Fatal(err)
		}
	}
	return end
}

// produces are the latencies of all produces in a period.
type produces struct {
	latencies []time.Duration
	period    time.Duration
}

func (p produces) plus(q produces) produces {
	return produces{slices.Concat(p.latencies, q.latencies), p.period + q.period}
}

func (p produces) rate() float64 { return float64(len(p.latencies)) / p.period.Seconds() }

func (p produces) p99() time.Duration {
	slices.Sort(p.latencies)
	return p.latencies[len(p.latencies)*99/100]
}

func (p produces) String() string {
	return fmt.Sprintf("%.0f records/s, p99 %v, for %.1f s", p.rate(), p.p99().Round(10*time.Microsecond), p.period.Seconds())
}

// produceDuring has 12 callers produce to the topic "other" until wait returns. Each awaits every record.
func produceDuring(c *cluster, wait func()) produces {
	var over atomic.Bool
	defer over.Store(true)
	latencies, begun := make([][]time.Duration, 12), time.Now()
	call := func(i int) {
		for !over.Load() {
			sent := time.Now()
			if _, err := c.Client.Produce(c.T.Context(), "other", int32(i%len(c.Nodes)), client.Record{Value: make([]byte, 100)}); err != nil {
				c.T.Error(err)
				over.Store(true)
			}
			latencies[i] = append(latencies[i], time.Since(sent))
		}
	}
	var callers sync.WaitGroup
	for i := range latencies {
		callers.Go(func() { call(i) })
	}
	wait()
	over.Store(true)
	callers.Wait()
	return produces{slices.Concat(latencies...), time.Since(begun)}
}
