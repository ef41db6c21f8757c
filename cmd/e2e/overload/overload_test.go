// Package overload floods real nodes whose links have a rate, while one of them returns from an outage;
// see docs/design/overload.md. It runs only with -mbits.
package overload

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

var (
	rates      = flag.String("mbits", "", "the rates of the links in Mbit/s, such as 100,1000; each gets a run")
	length     = flag.Duration("time", 3*time.Minute, "how long the load of a run lasts")
	partitions = flag.Int("partitions", 500, "the partitions of the flooded topic")
	out        = flag.String("out", "", "the folder for the nodes' logs; by default that of -artifacts")
)

// shortestRun leaves time for a failover within the outage.
const shortestRun = 12 * time.Second

func TestMain(m *testing.M) {
	if flag.Parse(); *rates != "" && !isIsolated() {
		os.Exit(rerunIsolated())
	}
	os.Exit(processtest.Main(m))
}

func TestOverload(t *testing.T) {
	if *rates == "" {
		t.Skip("make overload runs this test")
	}
	if *length < shortestRun || *partitions < 1 {
		t.Fatalf("the time must be at least %v, and the partitions at least 1", shortestRun)
	}
	var all []int
	for text := range strings.SplitSeq(*rates, ",") {
		mbits, err := strconv.Atoi(text)
		if err != nil || mbits < 1 || mbits > 100_000 {
			t.Fatalf("the rate %q is no number of Mbit/s from 1 to 100000", text)
		}
		all = append(all, mbits)
	}
	for _, mbits := range all {
		name := fmt.Sprint(mbits, "mbit")
		t.Run(name, func(t *testing.T) { overload(t, mbits, filepath.Join(cmp.Or(*out, t.ArtifactDir()), name)) })
	}
}

// overload is one run. The last node is down during the second sixth of the load.
func overload(t *testing.T, mbits int, logs string) {
	c, linkRate := newCluster(t, logs), float64(mbits)*1e6/8
	defer c.reportMemory()
	c.Command("topic", "create", floodTopic, "--partitions", strconv.Itoa(*partitions))
	c.Command("topic", "create", quietTopic, "--partitions", strconv.Itoa(nodes))
	leaders, away := awaitLeaders(c, 1+*partitions+nodes), c.Nodes[nodes-1]
	for _, h := range c.hosts {
		must(t, h.Limit(1000*mbits))
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	l := startLoad(ctx, c, 2*linkRate)
	phase := func(name string, sixths time.Duration) {
		begun, before := time.Now(), l.progress()
		leaders.watch(*length * sixths / 6)
		t.Logf("%s: %s", name, l.describeSince(before, time.Since(begun), linkRate))
	}
	begun := time.Now()
	phase("before the outage", 1)
	leaders.judge("before the outage", nil)
	c.kill(away)
	phase("during the outage", 1)
	c.serve(away)
	phase("after the return", 4)
	t.Logf("in all: %s", l.describeSince(progress{}, time.Since(begun), linkRate))
	t.Logf("when the load ends, the returned node has %d %% of the bytes of the first", 100*c.logBytes(away)/max(c.logBytes(c.Nodes[0]), 1))
	leaders.judge("during the load", away)
	stop()
	l.finish()

	for _, h := range c.hosts {
		must(t, h.Unlimit())
	}
	l.verify()
	c.AwaitCaughtUp(away)
}
