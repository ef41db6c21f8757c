//go:build linux

package main_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Retention deletes a topic's records by size and by age. The test also covers max.message.bytes
// and the search for records by timestamp.
func TestRealRetention(t *testing.T) {
	t.Parallel()
	c := oneNode(t)
	for range 10 {
		processtest.Must(t, c.CommandOf(reprise, "produce", "--topic", "t"), strings.Repeat("x", 1000)+"\n")
	}
	ends := func() (start, end int64) {
		var topic struct{ Partitions []struct{ Start, End int64 } }
		if err := json.Unmarshal([]byte(c.Command("topic", "describe", "t", "--json")), &topic); err != nil || len(topic.Partitions) == 0 {
			t.Fatalf("%v: %+v", err, topic)
		}
		return topic.Partitions[0].Start, topic.Partitions[0].End
	}
	if start, end := ends(); start != 0 || end != 10 {
		t.Errorf("the log has %d to %d", start, end)
	}

	// Retention by size deletes old records, but keeps at least retention.bytes.
	c.Command("topic", "config", "t", "--set", "retention.bytes=2000", "--set", "max.message.bytes=2048")
	processtest.Await(t, "a smaller log", func() error {
		if start, end := ends(); start == 0 || start >= end {
			return fmt.Errorf("%d to %d", start, end)
		}
		return nil
	})
	wantRefused(t, c.Attempt("produce", "--topic", "t", strings.Repeat("y", 3000)), "a long record", failed, "max.message.bytes")
	c.Command("topic", "config", "t", "--set", "max.message.bytes=4194304")
	c.Command("topic", "config", "t", "--unset", "retention.bytes")
	cl := c.Client
	if offset, err := cl.Produce(t.Context(), "t", 0, client.Record{Value: make([]byte, 3_000_000)}); err != nil || offset != 10 {
		t.Errorf("3 MB at offset %d: %v", offset, err)
	}
	if _, _, found, err := cl.OffsetAtTime(t.Context(), "t", 0, time.Now().Add(time.Hour).UnixMilli()); err != nil || found {
		t.Errorf("a record of the future is found: %t, %v", found, err)
	}

	// A consume can start at a timestamp.
	if out := c.Command("consume", "--topic", "t", "--from-time", "1h", "--max", "1", "--format", `%o\n`); strings.TrimSpace(out) == "0" || out == "" {
		t.Errorf("the first record of the last hour is %q", out)
	}
	wantRefused(t, c.Attempt("consume", "--topic", "t", "--from-time", "soon"), "a time that is none", usage, "--from-time")

	// After 500 ms without a new record, retention by time has deleted all records, even the newest.
	c.Command("topic", "config", "t", "--set", "retention.ms=500")
	processtest.Await(t, "an empty log", func() error {
		if start, end := ends(); start != end || end != 11 {
			return fmt.Errorf("%d to %d", start, end)
		}
		return nil
	})
}

// A topic's configs are shown, changed or refused, and partitions can be added.
func TestRealConfigs(t *testing.T) {
	t.Parallel()
	c := oneNode(t)
	wantRefused(t, c.Attempt("topic", "config", "t", "--set", "retention.ms=never"), "retention.ms=never", failed, "-1 for no limit")
	wantRefused(t, c.Attempt("topic", "config", "t", "--unset", "retention.hours"), "an unknown config", failed, "retention.bytes")
	c.Command("topic", "config", "t", "--dry-run", "--set", "retention.ms=-1")
	if out := c.Command("topic", "config", "t", "--json"); !strings.Contains(strings.ReplaceAll(out, " ", ""), `"value":"600000"`) {
		t.Errorf("after a dry run: %s", out)
	}
	// A retention of 0 empties a topic, which still accepts records.
	processtest.Must(t, c.CommandOf(reprise, "produce", "--topic", "t", "--partition", "0"), "old\n")
	c.Command("topic", "config", "t", "--set", "retention.ms=0")
	processtest.Await(t, "an empty log", func() error {
		if out := c.Command("topic", "describe", "t"); !strings.Contains(strings.Join(strings.Fields(out), " "), "1 1 1 1") {
			return errors.New(out)
		}
		return nil
	})
	c.Command("topic", "config", "t", "--unset", "retention.ms")
	processtest.Must(t, c.CommandOf(reprise, "produce", "--topic", "t", "--partition", "0"), "kept\n")
	if out := c.Command("consume", "--topic", "t", "--partition", "0", "--from", "earliest", "--max", "1"); out != "kept\n" {
		t.Errorf("after a retention of 0 the topic has %q", out)
	}
	c.Command("topic", "add-partitions", "t", "--partitions", "3")
	processtest.Must(t, c.CommandOf(reprise, "produce", "--topic", "t", "--partition", "2"), "new\n")
	wantRefused(t, c.Attempt("topic", "add-partitions", "t", "--partitions", "2"), "fewer partitions", failed, "only be more")
}

// oneNode starts a one-node cluster with a topic t.
func oneNode(t *testing.T) *processtest.Cluster {
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t", "--config", "retention.ms=600000", "--config", "segment.bytes=4096")
	return c
}
