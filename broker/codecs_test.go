package broker_test

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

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
