package main_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// Retention deletes a topic's records by size and by age. The test also covers max.message.bytes
// and the search for records by timestamp.
func TestRealRetention(t *testing.T) {
	command, must := oneNode(t)
	for range 10 {
		must(strings.Repeat("x", 1000)+"\n", "produce", "--topic", "t")
	}
	ends := func() (start, end int64) {
		var topic struct{ Partitions []struct{ Start, End int64 } }
		if err := json.Unmarshal([]byte(must("", "topic", "describe", "t", "--json")), &topic); err != nil || len(topic.Partitions) == 0 {
			t.Fatalf("%v: %+v", err, topic)
		}
		return topic.Partitions[0].Start, topic.Partitions[0].End
	}
	if start, end := ends(); start != 0 || end != 10 {
		t.Errorf("the log has %d to %d", start, end)
	}

	// Retention by size deletes old records, but keeps at least retention.bytes.
	must("", "topic", "config", "t", "--set", "retention.bytes=2000", "--set", "max.message.bytes=2048")
	await(t, settleTime, "a smaller log", func() error {
		if start, end := ends(); start == 0 || start >= end {
			return fmt.Errorf("%d to %d", start, end)
		}
		return nil
	})
	wantRefused(t, command(strings.Repeat("y", 3000)+"\n", "produce", "--topic", "t"), "a long record", failed, "max.message.bytes")
	must("", "topic", "config", "t", "--set", "max.message.bytes=4194304")
	must("", "topic", "config", "t", "--unset", "retention.bytes")
	cl, err := client.New(client.Config{Bootstrap: []string{os.Getenv("BOOTSTRAP")}})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(t.Context())
	if offset, err := cl.Produce(t.Context(), "t", 0, client.Record{Value: make([]byte, 3_000_000)}); err != nil || offset != 10 {
		t.Errorf("3 MB at offset %d: %v", offset, err)
	}
	if _, _, found, err := cl.OffsetAtTime(t.Context(), "t", 0, time.Now().Add(time.Hour).UnixMilli()); err != nil || found {
		t.Errorf("a record of the future is found: %t, %v", found, err)
	}

	// A consume can start at a timestamp.
	if out := must("", "consume", "--topic", "t", "--from-time", "1h", "--max", "1", "--format", `%o\n`); strings.TrimSpace(out) == "0" || out == "" {
		t.Errorf("the first record of the last hour is %q", out)
	}
	wantRefused(t, command("", "consume", "--topic", "t", "--from-time", "soon"), "a time that is none", usage, "--from-time")

	// After 500 ms without a new record, retention by time has deleted all records, even the newest.
	must("", "topic", "config", "t", "--set", "retention.ms=500")
	await(t, settleTime, "an empty log", func() error {
		if start, end := ends(); start != end || end != 11 {
			return fmt.Errorf("%d to %d", start, end)
		}
		return nil
	})
}

// A topic's configs are shown, changed or refused, and partitions can be added.
func TestRealConfigs(t *testing.T) {
	command, must := oneNode(t)
	wantRefused(t, command("", "topic", "config", "t", "--set", "retention.ms=never"), "retention.ms=never", failed, "-1 for no limit")
	wantRefused(t, command("", "topic", "config", "t", "--unset", "cleanup.policy"), "an unknown config", failed, "retention.bytes")
	must("", "topic", "config", "t", "--dry-run", "--set", "retention.ms=-1")
	if out := must("", "topic", "config", "t", "--json"); !strings.Contains(strings.ReplaceAll(out, " ", ""), `"value":"600000"`) {
		t.Errorf("after a dry run: %s", out)
	}
	// A retention of 0 empties a topic, which still accepts records.
	must("old\n", "produce", "--topic", "t", "--partition", "0")
	must("", "topic", "config", "t", "--set", "retention.ms=0")
	await(t, 60*time.Second, "an empty log", func() error {
		if out := must("", "topic", "describe", "t"); !strings.Contains(strings.Join(strings.Fields(out), " "), "1 1 1 1") {
			return errors.New(out)
		}
		return nil
	})
	must("", "topic", "config", "t", "--unset", "retention.ms")
	must("kept\n", "produce", "--topic", "t", "--partition", "0")
	if out := must("", "consume", "--topic", "t", "--partition", "0", "--from", "earliest", "--max", "1"); out != "kept\n" {
		t.Errorf("after a retention of 0 the topic has %q", out)
	}
	must("", "topic", "add-partitions", "t", "--partitions", "3")
	must("new\n", "produce", "--topic", "t", "--partition", "2")
	wantRefused(t, command("", "topic", "add-partitions", "t", "--partitions", "2"), "fewer partitions", failed, "only be more")
}

// oneNode starts a one-node cluster with a topic t. It returns two functions that run a command
// there. The second one also fails the test if the command fails.
func oneNode(t *testing.T) (command func(input string, args ...string) outcome, must func(input string, args ...string) string) {
	folder, listen := t.TempDir(), freeAddress(t)
	start(t, filepath.Join(folder, "log"), "serve", "--data", filepath.Join(folder, "data"), "--listen", listen, "--init")
	t.Setenv("BOOTSTRAP", listen)
	command = func(input string, args ...string) outcome {
		return run(t, input, slices.Concat(args, []string{"--bootstrap", listen, "--timeout", "60s"})...)
	}
	must = func(input string, args ...string) string {
		t.Helper()
		out := command(input, args...)
		if out.code != 0 {
			t.Fatalf("%v: %s%s", args, out.output, out.errors)
		}
		return out.output
	}
	await(t, settleTime, "a topic", func() error {
		out := command("", "topic", "create", "t", "--config", "retention.ms=600000", "--config", "segment.bytes=4096")
		// An earlier attempt may have created the topic, although its answer came too late.
		if out.code != 0 && !strings.Contains(out.errors, "TOPIC_ALREADY_EXISTS") {
			return fmt.Errorf("%s%s", out.output, out.errors)
		}
		return nil
	})
	return command, must
}
