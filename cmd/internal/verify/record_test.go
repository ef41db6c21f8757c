package verify

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/histories"
)

// Each change is one that a broker makes by storing records in a simpler model than Kafka's. It has to show
// among the first records of a run, and only in records that it has changed.
func TestEveryChangeOfARecordIsFound(t *testing.T) {
	t.Parallel()
	type header = kgo.RecordHeader
	orEmpty := func(b []byte) []byte { return append([]byte{}, b...) }
	orNull := func(b []byte) []byte { return append([]byte(nil), b...) }
	eachHeader := func(change func([]byte) []byte) func(*kgo.Record) {
		return func(r *kgo.Record) {
			for i := range r.Headers {
				r.Headers[i].Value = change(r.Headers[i].Value)
			}
		}
	}
	ordinary := func(r *kgo.Record) []header { // all but the one with the payload
		if len(r.Value) == 0 {
			return r.Headers[:len(r.Headers)-1]
		}
		return r.Headers
	}
	var highest time.Time
	for name, c := range map[string]struct {
		change func(*kgo.Record)
		want   histories.Part
	}{
		"null key to empty":    {func(r *kgo.Record) { r.Key = orEmpty(r.Key) }, histories.KeyPart},
		"empty key to null":    {func(r *kgo.Record) { r.Key = orNull(r.Key) }, histories.KeyPart},
		"key as text":          {func(r *kgo.Record) { r.Key = replaceInvalid(r.Key) }, histories.KeyPart},
		"null value to empty":  {func(r *kgo.Record) { r.Value = orEmpty(r.Value) }, histories.ValuePart},
		"empty value to null":  {func(r *kgo.Record) { r.Value = orNull(r.Value) }, histories.ValuePart},
		"null header to empty": {eachHeader(orEmpty), histories.HeadersPart},
		"empty header to null": {eachHeader(orNull), histories.HeadersPart},
		"headers reversed":     {func(r *kgo.Record) { slices.Reverse(ordinary(r)) }, histories.HeadersPart},
		"one header for a key": {func(r *kgo.Record) {
			r.Headers = slices.CompactFunc(r.Headers, func(a, b header) bool { return a.Key == b.Key })
		}, histories.HeadersPart},
		"whole seconds": {func(r *kgo.Record) { r.Timestamp = r.Timestamp.Truncate(time.Second) }, histories.TimestampPart},
		"timestamps only grow": {func(r *kgo.Record) {
			if r.Timestamp.After(highest) {
				highest = r.Timestamp
			}
			r.Timestamp = highest
		}, histories.TimestampPart},
	} {
		r := &Run{Recording: NewRecording(), cluster: &cluster{}, config: Defaults()}
		p := r.addTopic("t", 1).partitions[0]
		p.skewed = true
		found := 0
		for range 200 {
			record := r.newRecord(p, &histories.Call{})
			if got := p.check(record); got.Corrupt || got.Changed != 0 {
				t.Fatalf("an unchanged record is %+v", got)
			}
			c.change(record)
			switch got := p.check(record); got.Changed {
			case c.want:
				found++
			case 0:
			default:
				t.Errorf("%s: found a change in the %v", name, got.Changed)
			}
		}
		if found == 0 {
			t.Errorf("%s: not found", name)
		}
	}
}

func replaceInvalid(b []byte) []byte {
	if len(b) == 0 {
		return b
	}
	return bytes.ToValidUTF8(b, []byte("?"))
}

func TestWholeRecords(t *testing.T) {
	t.Parallel()
	const changed = "corrupted-payload breaks intact"
	stamping := func(c *Config) { c.TopicConfigs = map[string]string{"message.timestamp.type": "LogAppendTime"} }
	showType := func(name string) edit {
		return on(func(r *kmsg.DescribeConfigsResponse) {
			r.Resources[0].Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "message.timestamp.type", Value: &name}}
		})
	}
	var reads atomic.Int64
	stampAtRead := onRecord(func(r *kgo.Record) { r.Timestamp = time.UnixMilli(reads.Add(1)) })
	noKey := func(r *kgo.Record) { r.Key = nil }
	noKeysInShares := onDelivery(func(p *shareFetched) { p.Records = slices.Concat(eachRecord(p.Records, noKey)...) })
	bootstrap := embed.Run(t, embed.Config{Nodes: 1}).Bootstrap()
	for name, c := range map[string]trial{
		"only unpacked":           {proxy: proxy{onRecord(func(*kgo.Record) {})}, want: "pass"},
		"no keys":                 {proxy: proxy{onRecord(noKey)}, want: changed},
		"no keys in shares":       {proxy: proxy{noKeysInShares}, workloads: []Workload{Shares}, want: changed},
		"append time":             {configure: stamping, want: "pass"},
		"append time, not shown":  {configure: stamping, proxy: proxy{showType("")}, want: "pass"},
		"append time, unasked":    {configure: stamping, proxy: proxy{showType("CreateTime")}, want: changed},
		"append time, ignored":    {proxy: proxy{showType("LogAppendTime")}, want: changed},
		"append time of the read": {configure: stamping, proxy: proxy{stampAtRead}, want: changed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.finish(t, c.start(t, bootstrap))
		})
	}
}

func TestBatchesVaryInCodecAndSize(t *testing.T) {
	t.Parallel()
	const allCodecs, large = 5, 6
	var mu sync.Mutex
	codecs := map[int16]bool{}
	var largest int32
	watch := on(func(q *kmsg.ProduceRequest) {
		var b kmsg.RecordBatch
		must(b.ReadFrom(q.Topics[0].Partitions[0].Records))
		mu.Lock()
		defer mu.Unlock()
		codecs[b.Attributes&7] = true
		largest = max(largest, b.NumRecords)
	})
	c := trial{proxy: proxy{watch}, want: "pass"}
	r := c.start(t, embed.Run(t, embed.Config{Nodes: 1}).Bootstrap())
	await(t, "all codecs, and a large batch", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return len(codecs) == allCodecs && largest >= large
	})
	c.finish(t, r)
}
