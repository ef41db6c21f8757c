package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/world"
)

func producersOf(name string, partition, most int32) *api.Request {
	return api.NewRequest(&api.DescribeProducersRequest{
		Topic: topic(name), Partition: partition, Max: most,
	})
}

// producersText returns a node's description of producers as text, without their idle times.
func producersText(r *api.DescribeProducersResponse) (words string) {
	for _, p := range r.GetProducers() {
		words += fmt.Sprintf("%d/%d at %d, offset %d; ", p.GetProducerId(), p.GetEpoch(), p.GetLastSequence(), p.GetLastOffset())
	}
	return words + fmt.Sprintf("%d known", r.GetKnown())
}

// DescribeProducers lists each producer's epoch, last sequence and last offset, the most recently
// used producer first. The list must be the same whichever node leads, and after all nodes restart.
func TestDescribeProducers(t *testing.T) {
	c := newCluster(t, 70, three...)
	c.prepareTopic(three...)
	describe := func(most int32) *api.DescribeProducersResponse {
		return c.ok(func() *api.Request { return producersOf("t", 0, most) }, three...).GetDescribeProducers()
	}
	if got := producersText(describe(0)); got != "0 known" {
		t.Errorf("of an empty partition: %s", got)
	}
	send := func(id api.ProducerID, epoch api.Epoch, sequence api.Sequence, values ...string) {
		data := records(t, batch.Producer{ID: id, Epoch: epoch, Sequence: sequence}, values...)
		c.ok(func() *api.Request { return produce("t", 0, data) }, three...)
	}
	send(7, 0, 0, "a", "b", "c")
	send(8, 2, 0, "d")
	c.askUntilFinal(func() *api.Request { return produce("t", 0, records(t, batch.NoProducer, "e")) }, three...)
	send(7, 0, 3, "f")
	c.Run(5 * env.Second)
	send(8, 2, 1, "g")
	send(7, 0, 3, "f") // a duplicate, which does not reset the producer's idle time
	const want = "8/2 at 1, offset 6; 7/0 at 3, offset 5; 2 known"
	if got := describe(0); producersText(got) != want || got.Producers[1].GetIdleMs() < 5000 || got.Producers[0].GetIdleMs() > 1000 {
		t.Errorf("told %v, want %s", got, want)
	}
	if got := producersText(describe(1)); got != "8/2 at 1, offset 6; 2 known" {
		t.Errorf("of one: %s", got)
	}
	for id := range uint64(3) {
		c.elect(id+1, three...)
		if got := producersText(describe(0)); got != want {
			t.Errorf("node %d tells %s, want %s", id+1, got, want)
		}
	}
	for _, name := range three {
		c.Hosts[name].Crash(disk.Crash{Lose: 100})
		c.Start(name, func(*broker.Config) {})
	}
	if got := producersText(describe(0)); got != want {
		t.Errorf("after a restart of all: %s, want %s", got, want)
	}
	c.expectFine()
}

// A leader that is cut off does not describe producers, because another node may lead.
func TestDescribeProducersIsLinearizable(t *testing.T) {
	c := newCluster(t, 71, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	first := records(t, batch.Producer{ID: 7}, "a")
	c.ok(func() *api.Request { return produce("t", 0, first) }, three...)
	c.World.StartFault(1, netsim.Fault{Sides: netsim.Isolate(string(three[0]), []string{string(three[1]), string(three[2])}), Cut: true})
	c.client.last++
	q := producersOf("t", 0, 0)
	q.Id = c.client.last
	c.client.network.Send(three[0], &api.Message{Body: &api.Message_Request{Request: q}})
	c.Run(20 * env.Millisecond)
	if r := c.client.answers[q.Id]; r != nil {
		t.Errorf("the leader answers before anybody has confirmed it: %v", r)
	}
	second := records(t, batch.Producer{ID: 7, Sequence: 1}, "b")
	c.ok(func() *api.Request { return produce("t", 0, second) }, three[1:]...)
	c.Run(5 * env.Second)
	if r := c.client.answers[q.Id]; r.GetError().GetCode() != api.Code_NOT_LEADER {
		t.Errorf("a leader that was replaced answers %v", r)
	}
	c.World.HealFault(1)
	if got := producersText(c.ok(func() *api.Request { return producersOf("t", 0, 0) }, three...).GetDescribeProducers()); got != "7/0 at 1, offset 1; 1 known" {
		t.Errorf("told %s", got)
	}
	c.expectFine()
}

// The leader answers repeated batches, and batches of an old epoch, without a log entry. So the log
// does not grow.
func TestPastBatchesTakeNoRoom(t *testing.T) {
	c := newCluster(t, 7, lone)
	c.askUntilFinal(func() *api.Request { return createTopic("t", 1) }, lone)
	now := records(t, batch.Producer{ID: 7, Epoch: 3}, "a")
	base := c.ok(func() *api.Request { return produce("t", 0, now) }, lone).GetProduce().GetBaseOffset()
	old := records(t, batch.Producer{ID: 7, Epoch: 1}, strings.Repeat("x", 8000))
	for range 20 {
		if code := c.ask(lone, produce("t", 0, old)).GetError().GetCode(); code != api.Code_PRODUCER_FENCED {
			t.Fatalf("an epoch that is over is answered %v", code)
		}
		if r := c.ask(lone, produce("t", 0, now)); r.GetError() != nil || r.GetProduce().GetBaseOffset() != base {
			t.Fatalf("a batch that is repeated is answered %v", r)
		}
	}
	bytes := 0
	for _, data := range c.segments(lone, 1) {
		bytes += len(data)
	}
	if bytes > 8000 {
		t.Errorf("the log has %d bytes", bytes)
	}
}

func creatingWith(name, config, value string) func() *api.Request {
	return func() *api.Request {
		q := createTopic(name, 1)
		q.GetCreateTopic().Configs = []*api.TopicConfig{{Name: config, Value: value}}
		return q
	}
}

func TestCeilingsWaitForTheirLevel(t *testing.T) {
	packed := encoded(t, batch.NewLZ4(), 0, batch.Record{Value: make([]byte, batch.MaxUnpackedBytes)})
	for _, level := range []api.Level{api.SettingsLevel - 1, api.SettingsLevel} {
		c, want := newCluster(t, 1), level == api.SettingsLevel
		c.Start("n1:1", func(cfg *broker.Config) { cfg.Init, cfg.Level = true, level })
		c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
		for _, config := range []string{"max.message.bytes", "segment.bytes", "max.decompressed.message.bytes"} {
			if e := c.askUntilFinal(creatingWith(config, config, "2000000000"), "n1:1").GetError(); (e == nil) != want {
				t.Errorf("%s at level %d: %v", config, level, e)
			}
		}
		if code := c.produceCode(packed, true); (code == api.Code_OK) != want {
			t.Errorf("a highly compressed batch at level %d: %v", level, code)
		}
	}
}

func TestLongCheckKeepsOrderAndOldReadersAreTold(t *testing.T) {
	c := newCluster(t, 1, "n1:1")
	c.ok(func() *api.Request { return createTopic("t", 1) }, "n1:1")
	small := records(t, batch.NoProducer, "small")
	c.produceCode(small, false)
	c.post("n1:1", produce("t", 0, encoded(t, batch.NewLZ4(), 0, batch.Record{Value: make([]byte, batch.MaxBytes)})))
	if r := c.ask("n1:1", produce("t", 0, small)); r.GetProduce().GetBaseOffset() != 2 {
		t.Errorf("the later batch gets %v", r)
	}
	if e := c.ask("n1:1", fetching(fetch("t", 1))).GetError(); e.GetCode() != api.Code_BATCH_TOO_LARGE {
		t.Errorf("an old reader gets %v", e)
	}
}

// A large entry reaches a follower in small messages, also if it has to be read from the disk. It causes
// no election, although it takes longer than any election timeout.
func TestLargeEntryTravelsInParts(t *testing.T) {
	c := newCluster(t, 1, three...)
	c.prepareTopic(three...)
	c.ok(func() *api.Request {
		return api.NewRequest(&api.AlterTopicRequest{Topic: topic("t"), Set: []*api.TopicConfig{{Name: "max.message.bytes", Value: "52428800"}}})
	}, three...)
	c.fill(1, three...)
	c.elect(1, three...)
	c.Hosts["n3:1"].Kill()
	c.sent = func(_, to env.Endpoint, m *api.Message) {
		if size := api.FrameSize(m); m.GetPeer() != nil && size > 1<<20 {
			t.Errorf("a message of %d bytes for %s", size, to)
		}
	}
	term := c.partition("n1:1").GetLeaderTerm()
	c.World.StartFault(1, netsim.Fault{Worse: netsim.Profile{BytesPerSecond: 16 << 20}})
	c.post("n1:1", produce("t", 0, encoded(t, batch.Plain{}, 0, batch.Record{Value: slices.Repeat([]byte("large"), 4<<20)})))
	c.Run(5 * env.Second)
	r := c.client.answers[c.client.last]
	if now := c.partition("n1:1").GetLeaderTerm(); r.GetProduce() == nil || now != term {
		t.Fatalf("the answer is %v, and the term has gone from %d to %d", r, term, now)
	}
	c.Start("n3:1", func(*broker.Config) {})
	c.waitFor("the entry on the follower", func() bool { return len(c.segments("n3:1", 1)) == len(c.segments("n1:1", 1)) })
	c.Hosts["n2:1"].Kill()
	c.fill(1, "n1:1", "n3:1")
}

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

// appendAt returns a conditional append of one record to t/0, for the term of the present leader.
func (c *cluster) appendAt(offset int64, waitedMs uint32) *api.Request {
	ends := c.ok(func() *api.Request {
		return api.NewRequest(&api.ListOffsetsRequest{Topic: topic("t"), WithTerm: true})
	}, three...)
	return api.NewRequest(&api.AppendAtRequest{
		Topic: topic("t"), Batch: records(c.t, batch.NoProducer, "a"),
		Offset: offset, LeaderTerm: ends.GetListOffsets().GetLeaderTerm(), WaitedMs: waitedMs,
	})
}

func (c *cluster) expectAppended(what string, r *api.Response, want bool) {
	c.t.Helper()
	if r.GetAppendAt() == nil || r.GetAppendAt().GetAppended() != want {
		c.t.Errorf("%s is answered with %v; want appended=%v", what, r, want)
	}
}

func TestAppendAt(t *testing.T) {
	c := newCluster(t, 71, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)

	first := c.appendAt(0, 0)
	c.expectAppended("an append beyond the end", c.ask("n1:1", c.appendAt(1, 0)), false)
	c.expectAppended("an append at the end", c.ask("n1:1", first), true)
	c.expectAppended("its repetition", c.ask("n1:1", first), false)

	// The applied log still ends at 1 when the conditional append arrives.
	behind := c.appendAt(1, 0)
	c.post("n1:1", produce("t", 0, records(t, batch.NoProducer, "b")))
	c.expectAppended("an append behind a proposal", c.ask("n1:1", behind), false)
	c.Run(env.Second)

	late := c.appendAt(2, 0)
	c.elect(2, three...)
	c.elect(1, three...)
	c.expectAppended("an append for an earlier term", c.ask("n1:1", late), false)
	c.expectAppended("an append for the new term", c.ask("n1:1", c.appendAt(2, 0)), true)

	idempotent := c.appendAt(3, 0)
	idempotent.GetAppendAt().Batch = records(t, batch.Producer{ID: 7}, "c")
	if e := c.ask("n1:1", idempotent).GetError(); e.GetCode() != api.Code_INVALID_REQUEST {
		t.Errorf("a batch with a producer id gets %v", e)
	}
	c.expectEnd(3, three...)
}

// A writer that has lost for a while gets the next turn, but holds the others up only for as long as it has waited.
func TestAppendAtReservesATurn(t *testing.T) {
	c := newCluster(t, 72, three...)
	c.prepareTopic(three...)
	c.elect(1, three...)
	loser := &cluster{Cluster: c.Cluster, t: t}
	c.World.Host("loser", world.Config{Disk: disk.Normal, Client: true}).Start(func(p world.Place) env.Process {
		loser.client = &bare{network: p.Network, answers: make(map[uint64]*api.Response)}
		return loser.client
	})

	c.expectAppended("a wrong offset", loser.ask("n1:1", c.appendAt(9, 500)), false)
	c.expectAppended("a newcomer", c.ask("n1:1", c.appendAt(0, 0)), false)
	c.expectAppended("the loser", loser.ask("n1:1", c.appendAt(0, 510)), true)
	c.expectAppended("the newcomer after it", c.ask("n1:1", c.appendAt(1, 0)), true)

	c.expectAppended("a wrong offset", loser.ask("n1:1", c.appendAt(9, 500)), false)
	c.expectAppended("one that has waited longer", c.ask("n1:1", c.appendAt(2, 900)), true)

	c.expectAppended("a wrong offset", loser.ask("n1:1", c.appendAt(9, 500)), false)
	c.Run(600 * env.Millisecond)
	c.expectAppended("a newcomer after the turn has lapsed", c.ask("n1:1", c.appendAt(3, 0)), true)
}
