package nodetest

import (
	"bytes"
	"maps"
	"math"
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

func encoded(t *testing.T, codec batch.Codec, offset api.Offset, r batch.Record) []byte {
	t.Helper()
	data, err := batch.Encode([]batch.Record{r}, batch.NoProducer, codec)
	if err != nil {
		t.Fatal(err)
	}
	batch.SetBaseOffset(data, offset)
	return data
}

func (c *cluster) produceCode(data []byte, kafkaRules bool) api.Code {
	return c.askUntilFinal(func() *api.Request {
		return api.NewRequest(&api.ProduceRequest{Topic: topic("t"), Batch: data, KafkaRules: kafkaRules})
	}, "n1:1").GetError().GetCode()
}

func TestFetchGetsOnlyCodecsThatItKnows(t *testing.T) {
	c := newCluster(t, 1, "n1:1")
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	record := batch.Record{Value: make([]byte, 10_000)}
	var sent, plain [3][]byte
	for i, codec := range []batch.Codec{batch.NewSnappy(), batch.NewGzip(), batch.NewLZ4()} {
		sent[i], plain[i] = encoded(t, codec, api.Offset(i), record), encoded(t, batch.Plain{}, api.Offset(i), record)
		c.produceCode(sent[i], false)
	}
	for _, row := range []struct {
		codecs   uint32
		maxBytes int32
		want     []byte
	}{
		{1<<batch.Snappy | 1<<batch.LZ4, 0, slices.Concat(sent[:]...)},
		{1 << batch.Snappy, 0, slices.Concat(sent[0], sent[1], plain[2])},
		{0, 0, slices.Concat(plain[0], sent[1], plain[2])},
		{0, 15_000, slices.Concat(plain[0], sent[1])},
		{0, 5_000, plain[0]},
	} {
		r := c.ask("n1:1", fetching(&api.FetchRequest{Topic: topic("t"), Codecs: row.codecs, MaxBytes: row.maxBytes}))
		if got := r.GetFetch().GetBatches(); !bytes.Equal(got, row.want) {
			t.Errorf("codecs %b, at most %d: got %d bytes, %v; want %d", row.codecs, row.maxBytes, len(got), r.GetError(), len(row.want))
		}
	}
}

func TestNewCodecsWaitForTheirLevel(t *testing.T) {
	c := newCluster(t, 1)
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init, cfg.Level = true, api.KafkaLevel-1 })
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	data := encoded(t, batch.NewSnappy(), 0, batch.Record{})
	if code := c.produceCode(data, false); code != api.Code_UNSUPPORTED_COMPRESSION {
		t.Errorf("below the level: %v", code)
	}
	c.Hosts["n1:1"].Kill()
	c.Start("n1:1", func(*broker.Config) {})
	c.waitFor("the level", func() bool { return c.metadata("n1:1").GetLevel() >= uint64(api.KafkaLevel) })
	if code := c.produceCode(data, false); code != api.Code_OK {
		t.Errorf("at the level: %v", code)
	}
}

func TestCodesWithAndWithoutKafkaRules(t *testing.T) {
	c := newCluster(t, 1, "n1:1")
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	sized := func(codec batch.Codec, n int) []byte {
		return encoded(t, codec, 0, batch.Record{Value: make([]byte, n)})
	}
	const largest = 1048588 - batch.Overhead - 11
	small := sized(batch.Plain{}, 1)
	for _, row := range []struct {
		name       string
		data       []byte
		own, kafka api.Code
	}{
		{"Kafka's largest", sized(batch.Plain{}, largest), api.Code_BATCH_TOO_LARGE, api.Code_OK},
		{"a byte more", sized(batch.Plain{}, largest+1), api.Code_BATCH_TOO_LARGE, api.Code_BATCH_TOO_LARGE},
		{"larger when unpacked", sized(batch.NewLZ4(), 3<<20), api.Code_OK, api.Code_OK},
		{"cut short", small[:len(small)-1], api.Code_CORRUPT_BATCH, api.Code_CORRUPT_BATCH},
		{"two", slices.Concat(small, small), api.Code_CORRUPT_BATCH, api.Code_INVALID_RECORD},
		{"from the future", encoded(t, batch.NewSnappy(), 0, batch.Record{Timestamp: math.MaxInt64}), api.Code_OK, api.Code_INVALID_TIMESTAMP},
	} {
		if own, kafka := c.produceCode(row.data, false), c.produceCode(row.data, true); own != row.own || kafka != row.kafka {
			t.Errorf("%s: %v, and with Kafka's rules %v", row.name, own, kafka)
		}
	}
}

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
