package core_test

import (
	"math"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
)

// countingCodec counts the bytes that it decompresses.
type countingCodec struct {
	batch.Codec
	bytes int
}

func (c *countingCodec) Decompress(src []byte, limit int) ([]byte, error) {
	plain, err := c.Codec.Decompress(src, limit)
	c.bytes += len(plain)
	return plain, err
}

// The batches of a backlog have 10 records each, which compress to nearly nothing.
const (
	backlogPartitions = 16
	backlogRecords    = 80 // in each partition
	backlogBatchBytes = 10 * 3020
)

// newBacklog returns a scene with a backlog in topic "logs", and the codec of its client.
func newBacklog(t *testing.T) (*scene, *countingCodec) {
	codec := &countingCodec{Codec: batch.NewGzip()}
	s := newScene(t, core.Config{Codec: codec, Codecs: batch.NewCodecs(codec)})
	s.world.createTopic("logs", backlogPartitions)
	for p := range api.Partition(backlogPartitions) {
		s.putBatches("logs", p, backlogRecords/10, slices.Repeat([]batch.Record{{Value: make([]byte, 3000)}}, 10))
	}
	return s, codec
}

func (s *scene) putBatches(topic string, p api.Partition, count int, records []batch.Record) {
	for range count {
		s.succeeds(s.await(func(done func(core.Result)) {
			s.client.Produce(topic, p, slices.Clone(records), core.ProduceOptions{}, done)
		}))
	}
}

func (s *scene) poll(r *core.Reader, max int) (result core.ReadResult) {
	r.Poll(max, env.Second, func(got core.ReadResult) { result = got })
	s.run(2 * env.Second)
	return result
}

// Decompressed records that the application has not finished with stay within half of the buffer and
// a batch. No partition starves meanwhile. A Consumer has the same parts as a Reader.
func TestBacklogIsDecompressedAsItIsPolled(t *testing.T) {
	const buffer = 200_000
	for _, max := range []int{7, math.MaxInt} {
		s, codec := newBacklog(t)
		r := s.client.Read(core.ReadRequest{Topic: "logs", BufferedBytes: buffer})
		s.run(10 * env.Second)
		next := make([]api.Offset, backlogPartitions)
		for taken := 0; taken < backlogPartitions*backlogRecords; {
			result := s.poll(r, max)
			if held := codec.bytes - taken*backlogBatchBytes/10; held > buffer/2+backlogBatchBytes || len(result.Records) == 0 {
				t.Fatalf("%d bytes are decompressed for a poll of %d records: %v", held, len(result.Records), result.Err)
			}
			for _, record := range result.Records {
				if record.Offset != next[record.Partition] {
					t.Fatalf("partition %d has offset %d, want %d", record.Partition, record.Offset, next[record.Partition])
				}
				next[record.Partition]++
			}
			if taken += len(result.Records); slices.Max(next) == backlogRecords && slices.Min(next) == 0 {
				t.Fatalf("partitions starve: %v", next)
			}
		}
	}
}

// A fetch returns no more than MaxBytes unpacked, and soon asks for no more than that needs.
func TestFetchIsBoundedUnpacked(t *testing.T) {
	s, _ := newBacklog(t)
	s.putBatches("t", 0, 8, make([]batch.Record, 1000))
	for topic, want := range map[string]int{"logs": 20, "t": 2000} {
		const limit = 89_000 // nearly three batches, because the node's framing counts too
		var sent []int
		for range 2 {
			r := s.await(func(done func(core.Result)) { s.client.Fetch(topic, 0, 0, core.FetchOptions{MaxBytes: limit}, done) })
			if len(r.Records) != want {
				t.Errorf("%s: %d records, want %d: %v", topic, len(r.Records), want, r.Err)
			}
			sent = append(sent, len(r.Response.GetFetch().GetBatches()))
		}
		if sent[1] > sent[0]/2 {
			t.Errorf("%s: the node has sent %v bytes", topic, sent)
		}
	}
}

// Empty records and headers take memory too, so a poll returns a bounded number of them.
func TestPollOfEmptyRecordsIsBounded(t *testing.T) {
	s := newScene(t, core.Config{})
	s.putBatches("t", 0, 3, slices.Repeat([]batch.Record{{Headers: make([]batch.Header, 63)}}, 1000))
	r := s.client.Read(core.ReadRequest{Topic: "t"})
	s.run(env.Second)
	if first, second := len(s.poll(r, math.MaxInt).Records), len(s.poll(r, math.MaxInt).Records); first != 2048 || second != 3000-first {
		t.Errorf("polls of %d and %d records", first, second)
	}
}

// A batch that cannot be read is reported after the records before it, and is then fetched again.
func TestDamagedBatchInTheBuffer(t *testing.T) {
	s := newScene(t, core.Config{})
	s.put(0, "a", "b")
	damages := true
	s.script(func(id api.NodeID, q *api.Request) (*api.Response, bool) {
		if q.GetFetch() == nil || q.GetFetch().Partition != 0 || !damages {
			return nil, false
		}
		answer := s.world.answer(id, q)
		if data := answer.GetFetch().GetBatches(); len(data) > 0 {
			data[len(data)-1]++
			damages = false
		}
		return answer, true
	})
	r := s.client.Read(core.ReadRequest{Topic: "t"})
	s.expectRead(r, "a CORRUPT_BATCH")
	s.expectRead(r, "b")
}
