package broker_test

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/broker/segment"
)

const restoredStart = 1 << 40

func restoring(from, to int64, batches []byte) func() *api.Request {
	return func() *api.Request {
		return api.NewRequest(&api.RestoreRecordsRequest{Topic: topic("t"), From: from, To: to, Batches: batches, LogStart: restoredStart})
	}
}

// batchesAt returns a batch with one record of 2 KiB for each offset.
func batchesAt(t *testing.T, producer batch.Producer, offsets ...int64) (all []byte) {
	for _, offset := range offsets {
		data, err := batch.Encode([]batch.Record{{Value: make([]byte, 2048)}}, producer, batch.Plain{})
		if err != nil {
			t.Fatal(err)
		}
		batch.SetBaseOffset(data, api.Offset(offset))
		all = append(all, data...)
	}
	return all
}

// A log with long gaps reaches a new replica by snapshot, and is repaired there. A reader that advances
// only by batches, as Kafka's clients and our older ones do, gets from its start to its end.
func TestRestoredGaps(t *testing.T) {
	c := newCluster(t, 3, three...)
	c.prepareTopic(three...)
	c.ok(restoring(0, restoredStart, nil), three...)
	c.waitFor("end of the first segment", func() bool { return c.segments(three[1], 1)["00000000000000000001.seg"] == nil })
	var want []int64
	end := int64(restoredStart)
	for range 12 {
		c.ok(restoring(end, end+1e9, batchesAt(t, batch.Producer{ID: 5}, end+3, end+1e9-1)), three...)
		c.ok(restoring(end+1e9, end+1e9+7*segment.LeapOffsets, nil), three...)
		want, end = append(want, end+3, end+1e9-1), end+1e9+7*segment.LeapOffsets
	}
	const joiner = "n4:1"
	c.Start(joiner, func(cfg *broker.Config) { cfg.Join = three })
	c.waitFor("fourth node", func() bool { return len(c.metadata(three...).GetNodes()) == 4 })
	four := append(slices.Clone(three), joiner)
	c.move(1, c.nodeAt(joiner, four...), four...)
	c.Run(env.Second)
	c.Hosts[joiner].Kill()
	files := slices.DeleteFunc(slices.Clone(c.Hosts[joiner].Disk.Names()), func(name string) bool { return !strings.HasPrefix(name, "groups/1/") })
	if !c.Hosts[joiner].Disk.LoseFile(slices.Min(files)) {
		t.Fatalf("the oldest of %v cannot be lost", files)
	}
	c.startAgain(joiner)
	c.waitFor("equal files", func() bool { return maps.EqualFunc(c.segments(joiner, 1), c.segments(three[1], 1), bytes.Equal) })
	c.elect(c.nodeAt(joiner, four...), four...)
	for i, latest := range []int64{slices.Max(want) + 1, end, end} {
		if got := c.offsetsByBatches(joiner, api.Isolation(i), latest); !slices.Equal(got, want) {
			t.Errorf("%v reads %v, want %v", api.Isolation(i), got, want)
		}
	}
	c.expectFine()
}

// offsetsByBatches reads one batch at a time, and returns the offsets of all but markers.
func (c *cluster) offsetsByBatches(node env.Endpoint, i api.Isolation, latest int64) (offsets []int64) {
	for at := int64(restoredStart); at != latest; {
		q := &api.FetchRequest{Topic: topic("t"), Offset: at, MaxBytes: 1, Isolation: i}
		info, err := batch.Parse(c.ok(func() *api.Request { return fetching(q) }, node).GetFetch().GetBatches())
		if err != nil || int64(info.BaseOffset) < at || !info.Control && info.Producer != 0 {
			c.t.Fatalf("%v at offset %d: %+v, %v", i, at, info, err)
		}
		if at = int64(info.BaseOffset) + 1; !info.Control {
			offsets = append(offsets, at-1)
		}
	}
	return offsets
}

func TestMalformedRanges(t *testing.T) {
	c := newCluster(t, 4, three...)
	c.prepareTopic(three...)
	plain := func(offsets ...int64) []byte { return batchesAt(t, batch.NoProducer, offsets...) }
	badRecord := plain(0)
	badRecord[batch.Overhead]++
	batch.ClearProducer(badRecord) // this corrects the CRC
	half, err := batch.Encode([]batch.Record{{Value: make([]byte, batch.MaxUnpackedBytes/2)}}, batch.NoProducer, batch.NewGzip())
	if err != nil {
		t.Fatal(err)
	}
	tooLarge := slices.Concat(half, half)
	batch.SetBaseOffset(tooLarge[len(half):], 1)
	for i, q := range []func() *api.Request{
		restoring(-1, 0, nil), restoring(5, 2, nil), restoring(0, 1<<62, nil), restoring(0, 1<<31+1, nil),
		restoring(0, 1<<31, plain(1<<31-1)), restoring(0, 0, plain(0)), restoring(0, 9, plain(0)), restoring(0, 2, plain(1, 1)),
		restoring(0, 1, plain(0)[:99]), restoring(0, 1, badRecord), restoring(0, 1, partition.Filler(1)),
		restoring(0, 1, batchesAt(t, batch.Producer{ID: 5, Transactional: true}, 0)),
		restoring(0, 2, tooLarge),
	} {
		if got := c.askUntilFinal(q, three...); got.GetError().GetCode() != api.Code_INVALID_REQUEST {
			t.Errorf("case %d: %v", i, got)
		}
	}
	c.ok(restoring(0, 1, plain(0)), three...)
	c.expectFine()
}

func TestRestoreNeedsItsLevel(t *testing.T) {
	c := newClusterWithSecret(t, api.OperationsLevel-1)
	if e := c.askUntilFinal(restoring(0, 1, nil), three...).GetError(); !strings.Contains(e.GetMessage(), "needs cluster level 7") {
		t.Errorf("got %v", e)
	}
}
