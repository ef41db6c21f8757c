package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A client that knows nothing of compaction reads a cleaned topic: to its end, from within a gap,
// and by time. The nodes are restarted first, so they read the cleaned records from their disks.
func TestOldClientReadsCompactedTopic(t *testing.T) {
	t.Parallel()
	need(t, second)
	c := newCluster(t, today, processtest.Setup{})
	fillPrices(c, second)
	compactPrices(c)
	c.restartAll()
	expectPrices(c, second)
	_, afterGap, _ := strings.Cut(cleanedPrices, ",")
	for flags, want := range map[string]string{"": cleanedPrices, "--from-time 1h": cleanedPrices, "--from 500": afterGap} {
		if got := readPrices(c, second, "--until-end "+flags); got != want {
			t.Errorf("consume %s prints %.200q, want %q", flags, got, want)
		}
	}
	if out := c.run(second, "consume", "--topic", "prices", "--until-end", "--format", "json"); !strings.Contains(out, `"key":"pear","value":null`) {
		t.Errorf("the tombstone is missing in\n%s", out)
	}
	if out := processtest.Run(t, c.CommandOf(second.reprise, "produce", "--topic", "prices", "keyless"), ""); out.Code == 0 || !strings.Contains(out.Errors, "has no key") {
		t.Errorf("a record without a key: %+v", out)
	}
	c.sameBytes()
}

// cleanedPrices is what fillPrices and compactPrices leave in the topic "prices".
const cleanedPrices = "0:=keyless,1000:apple=999,3000:plum=999,3001:pear=,3002:fig=1,"

// fillPrices creates a topic without compaction. It gets a record without a key, and 1,000 values for
// each of three keys.
func fillPrices(c *cluster, r *release) {
	c.T.Helper()
	c.run(r, "topic", "create", "prices", "--config", "segment.bytes=4096")
	c.run(r, "produce", "--topic", "prices", "keyless")
	var values strings.Builder
	for i := range 1000 {
		fmt.Fprintln(&values, i)
	}
	for i, key := range []string{"apple", "pear", "plum"} {
		c.feed(values.String(), r, "produce", "--topic", "prices", "--key", key, "--compression", []string{"none", "gzip", "zstd"}[i])
	}
}

// compactPrices deletes a key, adds another, and has the topic cleaned.
func compactPrices(c *cluster) {
	c.T.Helper()
	c.run(today, "produce", "--topic", "prices", "--key", "pear", "--tombstone")
	c.run(today, "produce", "--topic", "prices", "--key", "fig", "1")
	c.run(today, "topic", "config", "prices", "--set", "cleanup.policy=compact")
	c.AwaitCleaned("prices", 0, 3003)
	c.Await("the clean offset in 'topic describe'", func() error {
		if out := c.run(today, "topic", "describe", "prices", "--json"); !strings.Contains(out, `"clean_offset": 3003`) {
			return fmt.Errorf("it prints\n%s", out)
		}
		return nil
	})
}

// expectPrices reads the cleaned topic with a release, alone and in a group.
func expectPrices(c *cluster, r *release) {
	c.T.Helper()
	for _, flags := range []string{"--partition 0", "--group shoppers"} {
		if got := readPrices(c, r, "--from earliest --max 5 "+flags); got != cleanedPrices {
			c.T.Errorf("consume %s of the %s release prints %q, want %q", flags, r, got, cleanedPrices)
		}
	}
}

func readPrices(c *cluster, r *release, flags string) string {
	c.T.Helper()
	return c.run(r, strings.Fields("consume --topic prices --format %o:%k=%v, "+flags)...)
}
