package chaos

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// A node joins after the first records of a log were deleted. It gets its replica by a snapshot,
// has the same bytes as the others, and can lead.
func joinerBehindTheLogStart(t *testing.T) {
	const (
		topic        = "old"
		segmentBytes = 64 << 10
		records      = 400
		recordBytes  = 2 << 10
		kept         = 100
	)
	c := newCluster(t, 3, "--segment-bytes", strconv.Itoa(segmentBytes))
	c.Command("topic", "create", topic)
	cl := c.NewClient(client.Config{})
	produceValues(t, cl, topic, 0, records, recordBytes)
	group := c.Metadata(topic).Topics[0].Partitions[0].Group
	first := slices.Min(slices.Collect(maps.Keys(c.segments(c.Nodes[0], group))))
	if out := c.Command("topic", "delete-records", "--topic", topic, "--partition", "0", "--before", strconv.Itoa(records-kept)); out != fmt.Sprintf("log start %d\n", records-kept) {
		t.Errorf("delete-records printed %q", out)
	}
	for _, n := range c.Nodes {
		processtest.Await(t, fmt.Sprintf("the oldest segment file of node %d is gone", n.ID), func() error {
			if names := slices.Sorted(maps.Keys(c.segments(n, group))); slices.Contains(names, first) {
				return fmt.Errorf("there are %v", names)
			}
			return nil
		})
	}

	joiner, old := c.Join(), c.leader(topic, 0)
	begun := time.Now()
	c.Command("cluster", "move", "--topic", topic, "--partition", "0",
		"--from", strconv.FormatUint(old.ID, 10), "--to", strconv.FormatUint(joiner.ID, 10))
	t.Logf("the replica of leader %d moved to node %d in %v", old.ID, joiner.ID, time.Since(begun).Round(time.Millisecond))
	installed := fmt.Sprintf("msg=\"snapshot installed\" group=%d ", group)
	if !strings.Contains(joiner.Process.Printed(), installed) {
		t.Errorf("the joiner does not say %q", installed)
	}
	processtest.Await(t, "the moved replica's files are gone", func() error {
		if left := c.segments(old, group); len(left) > 0 {
			return fmt.Errorf("there are %d", len(left))
		}
		return nil
	})

	c.Command("cluster", "elect", "--topic", topic, "--partition", "0", "--node", strconv.FormatUint(joiner.ID, 10))
	produceValues(t, cl, topic, records, 2*records, recordBytes)
	if leader := c.leader(topic, 0); leader != joiner {
		t.Errorf("node %d leads, want the joiner, %d", leader.ID, joiner.ID)
	}
	log := processtest.ReadAll(t, cl, topic, 0)
	if len(log) != kept+records {
		t.Fatalf("%d records are there, want %d", len(log), kept+records)
	}
	for i, r := range log {
		if want := records - kept + i; r != (histories.Record{Offset: api.Offset(want), Value: histories.Value(want)}) {
			t.Fatalf("record %d is %+v, want offset and value %d", i, r, want)
		}
	}
	for _, n := range c.Nodes {
		if n != joiner && n != old {
			c.awaitSameSegments(joiner, n, group, 10)
		}
	}
}

// produceValues appends records whose values are their offsets.
func produceValues(t *testing.T, cl *client.Client, topic string, from, to, size int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), processtest.Patience)
	defer cancel()
	for i := from; i < to; i++ {
		offset, err := cl.Produce(ctx, topic, 0, client.Record{Value: histories.Payload(histories.Value(i), size)})
		if err != nil || offset != int64(i) {
			t.Fatalf("record %d: offset %d, %v", i, offset, err)
		}
	}
}
