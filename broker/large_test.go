package broker_test

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
)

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
