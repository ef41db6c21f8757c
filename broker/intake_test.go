package broker_test

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
)

// intakeCluster starts one node with the topic t. configs are pairs of a name and a value.
func intakeCluster(t *testing.T, configs ...string) *cluster {
	c := newCluster(t, 1, "n1:1")
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	c.alterAll(configs...)
	return c
}

func (c *cluster) alterAll(configs ...string) {
	for pair := range slices.Chunk(configs, 2) {
		c.ok(func() *api.Request { return alter("t", pair[0], pair[1]) }, "n1:1")
	}
}

func (c *cluster) wallTime() api.Milliseconds {
	return api.Milliseconds(c.World.WallEpoch + int64(c.World.Agenda.Now()/env.Millisecond))
}

// timed returns the first batch of a producer, with a record for each timestamp. All but the first share a key.
func timed(producer api.ProducerID, times ...api.Milliseconds) []byte {
	var records []batch.Record
	for i, at := range times {
		records = append(records, batch.Record{Key: []byte{byte(min(i, 1))}, Value: []byte("v"), Timestamp: at})
	}
	data, _ := batch.Encode(records, batch.Producer{ID: producer}, batch.Plain{}) // they are small
	return data
}

func (c *cluster) appendBatch(data []byte) *api.ProduceResponse {
	return c.ok(func() *api.Request { return produce("t", 0, data) }, "n1:1").GetProduce()
}

// fetchAs reads a topic like today's client, or like the first release.
func (c *cluster) fetchAs(name string, today bool) []byte {
	return c.ok(func() *api.Request {
		return fetching(&api.FetchRequest{Topic: topic(name), Codecs: math.MaxUint8, ReadsSparse: today, ReadsAppendTime: today})
	}, "n1:1").GetFetch().GetBatches()
}

func (c *cluster) expectAppendTime(name string, want int64, count int) {
	c.t.Helper()
	for _, today := range []bool{true, false} {
		var times []int64
		for data, rest, err := batch.Next(c.fetchAs(name, today)); err == nil; data, rest, err = batch.Next(rest) {
			err := batch.Visit(data, batch.NewCodecs(batch.NewGzip()), func(_ api.Offset, r batch.Record) { times = append(times, int64(r.Timestamp)) })
			if err != nil || batch.HasAppendTime(data) != today {
				c.t.Errorf("today's client: %t, the mark: %t, %v", today, batch.HasAppendTime(data), err)
			}
		}
		if !slices.Equal(times, slices.Repeat([]int64{want}, count)) {
			c.t.Errorf("today's client: %t; it reads %v, want %d times %d", today, times, count, want)
		}
	}
}

func TestAppendTimeLasts(t *testing.T) {
	c := intakeCluster(t, "message.timestamp.type", "LogAppendTime", "compression.type", "gzip", "message.timestamp.difference.max.ms", "0")
	data, before := timed(1, 5, 1<<50, 7), int64(c.wallTime())
	stamp := c.appendBatch(data).AppendTime
	if stamp < before || stamp > int64(c.wallTime()) {
		t.Fatalf("the append time is %d, want %d to %d", stamp, before, c.wallTime())
	}
	c.expectAppendTime("t", stamp, 3)

	c.alterAll("message.timestamp.type", "CreateTime", "cleanup.policy", "compact", "max.compaction.lag.ms", "1")
	c.waitFor("compaction", func() bool { return batch.IsSparse(c.fetchAs("t", true)) })
	c.Hosts["n1:1"].Kill()
	c.startAgain("n1:1")
	c.expectAppendTime("t", stamp, 2)
	if again := c.appendBatch(data); again.BaseOffset != 0 || again.AppendTime != stamp {
		t.Errorf("the retry gets %v, want the time %d", again, stamp)
	}

	saved := c.fetchAs("t", true)
	c.ok(func() *api.Request { return createTopic("copy", 1) }, "n1:1")
	c.ok(func() *api.Request {
		return api.NewRequest(&api.RestoreRecordsRequest{Topic: topic("copy"), Source: 1, To: 3, Batches: saved})
	}, "n1:1")
	c.expectAppendTime("copy", stamp, 2)
}

func TestBoundsOnTimestamps(t *testing.T) {
	const before, after, both = "message.timestamp.before.max.ms", "message.timestamp.after.max.ms", "message.timestamp.difference.max.ms"
	const none = "9223372036854775807"
	for want, configs := range map[string][]string{
		"yyyyyyyy": {before, none},
		"ynnyyyyy": {before, "60000"},
		"yyyyyynn": {after, "60000"},
		"ynnyyynn": {both, "60000", after, none},
		"ynyyyynn": {both, "60000", before, "80000"},
	} {
		c, got := intakeCluster(t, configs...), ""
		now := c.wallTime()
		for i, at := range []api.Milliseconds{-1, math.MinInt64, now - 70_000, now - 50_000, now, now + 50_000, now + 70_000, math.MaxInt64} {
			got += map[api.Code]string{api.Code_OK: "y", api.Code_INVALID_TIMESTAMP: "n"}[c.produceCode(timed(api.ProducerID(i), now, at, now), false)]
		}
		if got != want {
			t.Errorf("%v: accepted %s, want %s", configs, got, want)
		}
	}
}

func TestBoundsHoldInTransactions(t *testing.T) {
	c := intakeCluster(t, "message.timestamp.difference.max.ms", "60000")
	for off, refused := range map[api.Milliseconds]bool{-70_000: true, 0: false, 70_000: true} {
		data, _ := batch.Encode([]batch.Record{{Timestamp: c.wallTime() + off}}, batch.Producer{ID: 1, Transactional: true}, batch.Plain{})
		c.appendBatch(timed(0, -1))
		q := produce("t", 0, data)
		q.GetProduce().Transactor = &api.Transactor{TransactionalId: "x", ProducerId: 1}
		if e := c.ask("n1:1", q).GetError(); (e.GetCode() == api.Code_INVALID_TIMESTAMP) != refused {
			t.Errorf("a timestamp %+d ms from now gets %v", off, e)
		}
	}
}

func TestStoredBatchPassesNewBound(t *testing.T) {
	c := intakeCluster(t)
	data := timed(1, 1<<50)
	c.appendBatch(data)
	c.alterAll("message.timestamp.after.max.ms", "0")
	if code := c.produceCode(data, false); code != api.Code_OK {
		t.Errorf("the retry gets %v", code)
	}
}

func TestBatchAgesWhileItIsSynced(t *testing.T) {
	c := intakeCluster(t, "message.timestamp.before.max.ms", "50")
	c.appendBatch(timed(0, -1))
	data := timed(1, c.wallTime())
	c.Hosts["n1:1"].Disk.Stall(c.World.Agenda.Now() + 200*env.Millisecond)
	c.post("n1:1", produce("t", 0, data))
	c.Run(100 * env.Millisecond)
	if r := c.ask("n1:1", produce("t", 0, data)); r.GetProduce().GetBaseOffset() != 1 {
		t.Errorf("the retry gets %v", r)
	}
}

func TestCompressionType(t *testing.T) {
	for _, row := range []struct {
		config string
		size   int
		code   api.Code
		stored batch.Compression
	}{
		{"producer", 1000, api.Code_OK, batch.LZ4},
		{"snappy", 2 << 20, api.Code_OK, batch.Snappy},
		{"gzip", 20 << 20, api.Code_OK, batch.Gzip},
		{"uncompressed", 1000, api.Code_OK, batch.None},
		{"uncompressed", 5 << 20, api.Code_BATCH_TOO_LARGE, batch.None},
	} {
		c := intakeCluster(t, "compression.type", row.config)
		code := c.produceCode(encoded(t, batch.NewLZ4(), 0, batch.Record{Value: make([]byte, row.size)}), false)
		if stored := batch.CompressionOf(c.fetchAs("t", true)); code != row.code || stored != row.stored {
			t.Errorf("%v: got %v and %v", row, code, stored)
		}
	}
}

func TestBurstOfConversionsKeepsItsOrder(t *testing.T) {
	c := intakeCluster(t, "compression.type", "snappy")
	c.appendBatch(timed(0, -1))
	data := encoded(t, batch.NewLZ4(), 0, batch.Record{Value: make([]byte, 3<<20)})
	for range 8 {
		c.post("n1:1", produce("t", 0, data))
	}
	if r := c.ask("n1:1", produce("t", 0, timed(0, -1))); r.GetProduce().GetBaseOffset() != 9 {
		t.Errorf("the last batch gets %v", r)
	}
}

func TestAppendTimeWaitsForItsLevel(t *testing.T) {
	c := newCluster(t, 1)
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init, cfg.Level = true, api.SettingsLevel-1 })
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	if r := c.ask("n1:1", alter("t", "message.timestamp.type", "LogAppendTime")); r.GetError().GetCode() != api.Code_INVALID_CONFIG {
		t.Errorf("the config gets %v", r)
	}
	saved := timed(0, 5)
	batch.SetAppendTime(saved, 9)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.RestoreRecordsRequest{Topic: topic("t"), Source: 1, To: 1, Batches: saved})
	}, "n1:1")
	if info, err := batch.Validate(c.fetchAs("t", true), batch.NewCodecs(), 1000); err != nil || info.MaxTimestamp != 9 {
		t.Errorf("the restored batch is %+v, %v", info, err)
	}
}
