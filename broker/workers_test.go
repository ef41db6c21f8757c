package broker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

// codecTime is what each call of a codec costs. It is several election timeouts.
const codecTime = 4 * env.Second

// codecMeter charges jobs with their calls of codecs, and fails the test at any other call.
type codecMeter struct {
	t       *testing.T
	working bool
	calls   int
}

func (m *codecMeter) run(work func()) env.Time {
	before := m.calls
	m.working = true
	work()
	m.working = false
	return env.Time(m.calls-before) * codecTime
}

func (m *codecMeter) note() {
	if m.calls++; !m.working {
		m.t.Error("a codec runs in the loop")
	}
}

type meteredCodec struct {
	batch.Codec
	meter *codecMeter
}

func (c meteredCodec) Compress(dst, src []byte) []byte {
	c.meter.note()
	return c.Codec.Compress(dst, src)
}

func (c meteredCodec) Decompress(src []byte, limit int) ([]byte, error) {
	c.meter.note()
	return c.Codec.Decompress(src, limit)
}

// Every use of a codec takes seconds here. The leader keeps its term, and serves another client meanwhile.
func TestHardBatchesCauseNoElection(t *testing.T) {
	c, meter := newCluster(t, 1), &codecMeter{t: t}
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) {
			cfg.Init, cfg.Join, cfg.CleanRate = i == 0, three[:i], 0
			cfg.Codecs = batch.NewCodecs(meteredCodec{batch.NewGzip(), meter}, meteredCodec{batch.NewLZ4(), meter})
		})
		c.Hosts[name].Work = meter.run
	}
	c.Oracle.Codecs = batch.NewCodecs(batch.NewGzip(), batch.NewLZ4())
	c.prepareTopic(three...)
	c.elect(1, three...)
	hard := *c
	c.World.Host("hard", world.Config{Disk: disk.Normal, Client: true}).Start(func(p world.Place) env.Process {
		hard.client = &bare{network: p.Network, answers: make(map[uint64]*api.Response)}
		return hard.client
	})
	term, small := c.partition("n1:1").GetLeaderTerm(), encoded(t, batch.Plain{}, 0, batch.Record{Key: []byte("small")})
	beside := func(what string, done func() bool) {
		calls := meter.calls
		for left := 200; !done(); left-- {
			sent := c.World.Agenda.Now()
			if r := c.ask("n1:1", produce("t", 0, small)); r.GetProduce() == nil || c.World.Agenda.Now()-sent > env.Second || left == 0 {
				t.Fatalf("%s: small write %d gets %v after %v", what, 200-left, r, c.World.Agenda.Now()-sent)
			}
			c.Run(env.Second)
		}
		if now := c.partition("n1:1").GetLeaderTerm(); now != term || meter.calls == calls {
			t.Fatalf("%s: %d calls of codecs, and the term has gone from %d to %d", what, meter.calls-calls, term, now)
		}
	}
	ask := func(what string, q *api.Request) {
		hard.post("n1:1", q)
		beside(what, func() bool { return hard.client.answers[q.Id] != nil })
		if e := hard.client.answers[q.Id].Error; e != nil {
			t.Fatalf("%s: %v", what, e)
		}
	}
	tiny := batch.Record{Key: []byte("k"), Value: []byte{}}
	many, _ := batch.Encode(slices.Repeat([]batch.Record{tiny}, 5000), batch.NoProducer, batch.NewLZ4())
	bomb, _ := batch.Encode([]batch.Record{tiny, {Key: []byte("bomb"), Value: make([]byte, 5<<20), Timestamp: 7}}, batch.NoProducer, batch.NewLZ4())
	ask("a bomb", produce("t", 0, bomb))
	ask("tiny records", produce("t", 0, many))
	ask("an old reader", fetching(fetch("t", 0)))
	ask("a search", api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), Spec: api.OffsetSpec_AT_TIME, Time: 7}))
	c.alterAll("compression.type", "uncompressed")
	ask("a conversion", produce("t", 0, many))
	c.alterAll("max.compaction.lag.ms", "1000", "cleanup.policy", "compact")
	beside("compaction", func() bool { return c.Nodes["n1:1"].Partitions()[0].Compaction.GetCleanOffset() > 0 })
}

// A few hundred bytes become half a megabyte, which is more than the node allows itself.
func TestConversionWaitsForGrownBatches(t *testing.T) {
	c := newCluster(t, 1)
	c.Start("n1:1", func(cfg *broker.Config) { cfg.Init, cfg.MemoryBytes = true, 1<<20 })
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	c.alterAll("compression.type", "uncompressed")
	data, _ := batch.Encode([]batch.Record{{Value: make([]byte, 512<<10)}}, batch.NoProducer, batch.NewGzip())
	c.appendBatch(data)
	var stored []int64
	c.Hosts["n1:1"].Work = func(work func()) env.Time {
		work()
		stored = append(stored, int64(c.Nodes["n1:1"].Partitions()[0].LogEnd))
		return 0
	}
	c.post("n1:1", produce("t", 0, data))
	c.post("n1:1", produce("t", 0, data))
	if c.appendBatch(data); !slices.Equal(stored, []int64{1, 2, 3}) {
		t.Errorf("the conversions begin with %v records stored", stored)
	}
}

// The loop could check a small plain batch at once, but not while its client has an earlier one on a worker.
func TestSmallWriteWaitsForAnEarlierJob(t *testing.T) {
	c := newCluster(t, 1)
	for i, name := range three {
		c.Start(name, func(cfg *broker.Config) { cfg.Init, cfg.Join = i == 0, three[:i] })
	}
	c.prepareTopic(three...)
	c.elect(1, three...)
	c.Hosts["n1:1"].Work = func(work func()) env.Time { work(); return env.Second }
	packed := produce("t", 0, encoded(t, batch.NewGzip(), 0, batch.Record{}))
	c.post("n1:1", packed)
	second := c.ask("n1:1", produce("t", 0, encoded(t, batch.Plain{}, 0, batch.Record{}))).GetProduce()
	if first := c.client.answers[packed.Id].GetProduce(); first == nil || second.GetBaseOffset() != first.BaseOffset+1 {
		t.Fatalf("the first write gets %v, and the second %v", first, second)
	}
}
