package clients

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// sparseShapes has a letter for each record of a batch: x survives compaction, and a dot does not.
var sparseShapes = []string{"..x..x.x..", "....", "x" + strings.Repeat(".", 200) + "x", "xx.xx"}

// sparseStarts has the group's offset in each partition: before the first survivor of a batch, between
// two, and after the last.
var sparseStarts = [partitions]int64{0, 3, 8}

// Clients read batches in which compaction has left gaps, start in a gap, and seek a removed record's time.
func TestSparseBatches(t *testing.T) {
	t.Parallel()
	codecs := []kgo.CompressionCodec{kgo.GzipCompression(), kgo.NoCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	t.Run("java", func(t *testing.T) { readSparse(t, newJava(t).driver("classic", "none"), codecs) })
	t.Run("kafkajs", func(t *testing.T) { readSparse(t, kafkaJS(t), codecs[:2]) }) // it has no other codecs
	t.Run("kcat", func(t *testing.T) { readSparse(t, kcat(t), codecs) })
	for _, name := range []string{"sarama", "sarama-idempotent", "franz-go", "kafka-go"} {
		t.Run(name, func(t *testing.T) { readSparse(t, libraryDriver(name), codecs) })
	}
}

func readSparse(t *testing.T, d driver, codecs []kgo.CompressionCodec) {
	t.Parallel()
	s := &scenario{Cluster: newCluster(t, processtest.Setup{}), driver: d}
	survivors := s.compactSparsely(codecs)
	member := startPrinter(t, "member", d.consume(s.Bootstrap()))
	end := survivors[0][len(survivors[0])-1].offset + 1
	s.await("the member commits the ends", func() error { return s.committed(func(_ int32, offset int64) bool { return offset == end }) })
	member.Terminate()
	for p, log := range survivors {
		got := slices.DeleteFunc(slices.Clone(member.records()), func(r record) bool { return int(r.partition) != p })
		want := slices.DeleteFunc(slices.Clone(log), func(r record) bool { return r.offset < sparseStarts[p] })
		if !slices.Equal(got, want) {
			t.Errorf("partition %d: got\n%v, want\n%v", p, got, want)
		}
	}
	s.checkSeek(survivors, survivors[0][0].timestamp+1)
}

// compactSparsely creates the topic and the group's offsets. It returns the records that survive.
func (s *scenario) compactSparsely(codecs []kgo.CompressionCodec) (survivors storedTopic) {
	s.Command("topic", "create", topic, "--partitions", fmt.Sprint(partitions), "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=1000")
	var cl *kgo.Client
	for _, codec := range codecs {
		var err error
		cl, err = kgo.NewClient(kgo.SeedBrokers(s.Addresses()...), kgo.ProducerBatchCompression(codec), kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		check(s.T, err)
		defer cl.Close()
		for _, shape := range sparseShapes {
			s.writeShape(cl, shape, &survivors)
		}
	}
	s.await("compaction", func() error {
		if stored := s.readTopic(); !slices.EqualFunc(stored[:], survivors[:], slices.Equal) {
			return fmt.Errorf("%d records are stored, want %d in each partition", len(slices.Concat(stored[:]...)), len(survivors[0]))
		}
		return nil
	})
	s.await("sparse batches in every codec", func() error { return s.servesSparse(cl, len(codecs)) })
	var starts kadm.Offsets
	for p, offset := range sparseStarts {
		starts.AddOffset(topic, int32(p), offset, -1)
	}
	check(s.T, kadm.NewClient(cl).CommitAllOffsets(s.T.Context(), group, starts))
	return survivors
}

// writeShape writes a batch to each partition. A dot has the key of the next survivor.
func (s *scenario) writeShape(cl *kgo.Client, shape string, survivors *storedTopic) {
	const firstTimestamp = 1_700_000_000_000
	results := kgo.AbortingFirstErrPromise(cl)
	for _, letter := range shape {
		r := newRecord(len(s.sent))
		r.offset, r.key = int64(len(s.sent)), fmt.Sprint("key-", len(survivors[0]))
		r.timestamp = firstTimestamp + r.offset
		s.sent = append(s.sent, r)
		for r.partition = range int32(partitions) {
			cl.Produce(s.T.Context(), &kgo.Record{
				Topic: topic, Partition: r.partition, Timestamp: time.UnixMilli(r.timestamp), Key: []byte(r.key), Value: []byte(r.value),
				Headers: []kgo.RecordHeader{{Key: headerKey, Value: []byte(headerValue)}},
			}, results.Promise())
			if letter == 'x' {
				survivors[r.partition] = append(survivors[r.partition], r)
			}
		}
	}
	check(s.T, cl.Flush(s.T.Context()), results.Err())
}

// servesSparse returns an error unless Kafka's fetches get batches with gaps, in the given number of codecs.
func (s *scenario) servesSparse(cl *kgo.Client, codecs int) error {
	const codecBits = 7
	leader, sparse := cl.Broker(int(s.Metadata(topic).Topics[0].Partitions[0].Leader)), map[int16]bool{}
	topics, err := kadm.NewClient(cl).ListTopics(s.T.Context(), topic)
	if err != nil {
		return err
	}
	for next := int64(0); next < int64(len(s.sent)); {
		q, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = next, 1<<20
		q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		answer, err := q.RequestWith(s.T.Context(), leader)
		if err != nil {
			return err
		}
		var b kmsg.RecordBatch
		if err := b.ReadFrom(answer.Topics[0].Partitions[0].RecordBatches); err != nil {
			return fmt.Errorf("the batch at %d: %w", next, err)
		}
		if b.NumRecords > 1 && b.NumRecords <= b.LastOffsetDelta {
			sparse[b.Attributes&codecBits] = true
		}
		next = max(next, b.FirstOffset+int64(b.LastOffsetDelta)) + 1
	}
	if len(sparse) != codecs {
		return fmt.Errorf("their codecs are %v", sparse)
	}
	return nil
}
