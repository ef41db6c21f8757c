package e2e

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const (
	// largeValueBytes leaves room for the headers in a batch of 50 MiB.
	largeValueBytes = 50<<20 - 200
	largeConfig     = "max.message.bytes=52428800"
	// largeMemoryBytes is the bound of docs/guides/sizing.md. The cap also counts what is mapped and not in use.
	largeMemoryBytes, largeCapBytes = (160 + 7*64 + 6*50) << 20, 2 << 30
	largePatience                   = 5 * time.Minute
)

// Twenty clients, half of them Kafka's, write a batch of 50 MiB at the same moment, and then read it. A node
// that was down catches up meanwhile. Another client writes small records all the time.
func TestTwentyClientsWithLargeBatches(t *testing.T) {
	const clients = 20
	c := newCluster(t, today, processtest.Setup{})
	c.run(today, "topic", "create", "large", "--partitions", fmt.Sprint(clients), "--config", largeConfig)
	c.run(today, "topic", "create", "small")
	for _, n := range c.Nodes {
		n.Process.CapMemory(largeCapBytes)
	}
	late := c.Nodes[2]
	c.AwaitCaughtUp(late)
	late.Process.Terminate()
	ctx, cancel := context.WithTimeout(t.Context(), largePatience)
	defer cancel()
	value := bytes.Repeat([]byte("01234567"), largeValueBytes/8)
	var all [clients]largeClient
	for i := range all {
		all[i] = c.newLargeClient(int32(i))
	}
	c.besideSmallWrites(ctx, "writes", clients, func(i int) error { return all[i].write(ctx, value) })
	c.restart(late, today)
	late.Process.CapMemory(largeCapBytes)
	c.besideSmallWrites(ctx, "reads and catch-up", clients, func(i int) error {
		got, err := all[i].read(ctx)
		if err == nil && !bytes.Equal(got, value) {
			err = fmt.Errorf("another value, of %d bytes", len(got))
		}
		return err
	})
	c.AwaitCaughtUp(late)
	for _, n := range c.Nodes {
		peak := n.Process.PeakMemory()
		if t.Logf("%v peaks at %d MiB", n, peak>>20); peak > largeMemoryBytes {
			t.Errorf("that is above %d MiB", largeMemoryBytes>>20)
		}
	}
}

// terms adds up the terms of the large topic. It waits for the first leaders, whose elections do not count.
func (c *cluster) terms() (sum uint64) {
	c.Await("the leaders", func() error {
		sum = 0
		for i, p := range c.Metadata("large").GetTopics()[0].GetPartitions() {
			if sum += p.GetLeaderTerm(); p.GetLeaderTerm() == 0 {
				return fmt.Errorf("partition %d has none", i)
			}
		}
		return nil
	})
	return sum
}

// besideSmallWrites runs tasks side by side. It only logs what depends on the machine's speed.
func (c *cluster) besideSmallWrites(ctx context.Context, what string, tasks int, task func(int) error) {
	small, before, began := c.NewClient(client.Config{}), c.terms(), time.Now()
	var running sync.WaitGroup
	for i := range tasks {
		running.Go(func() {
			if err := task(i); err != nil {
				c.T.Errorf("%s, client %d: %v", what, i, err)
			}
		})
	}
	busy, done := context.WithCancel(ctx)
	go func() { running.Wait(); done() }()
	var slowest time.Duration
	for busy.Err() == nil {
		sent := time.Now()
		if _, err := small.Produce(ctx, "small", 0, client.Record{}); err != nil {
			c.T.Errorf("a small write during %s: %v", what, err)
		}
		slowest = max(slowest, time.Since(sent))
		time.Sleep(20 * time.Millisecond)
	}
	running.Wait()
	c.T.Logf("%s: %v, %d new terms; the slowest small write took %v", what, time.Since(began), c.terms()-before, slowest)
}

// largeClient uses one partition, by either protocol.
type largeClient struct {
	partition int32
	own       *client.Client
	kafka     *kgo.Client
}

func (c *cluster) newLargeClient(partition int32) largeClient {
	if partition < 10 {
		return largeClient{partition: partition, own: c.NewClient(client.Config{Timeout: largePatience})}
	}
	kafka, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(50<<20), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RequestTimeoutOverhead(time.Minute))
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(kafka.Close)
	return largeClient{partition: partition, kafka: kafka}
}

func (l largeClient) write(ctx context.Context, value []byte) error {
	if l.kafka != nil {
		return l.kafka.ProduceSync(ctx, &kgo.Record{Topic: "large", Partition: l.partition, Value: value}).FirstErr()
	}
	_, err := l.own.Produce(ctx, "large", l.partition, client.Record{Value: value})
	return err
}

func (l largeClient) read(ctx context.Context) ([]byte, error) {
	if l.kafka != nil {
		l.kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{"large": {l.partition: kgo.NewOffset().AtStart()}})
		got := l.kafka.PollFetches(ctx)
		if got.Empty() {
			return nil, got.Err()
		}
		return got.Records()[0].Value, nil
	}
	got, err := l.own.Fetch(ctx, "large", l.partition, 0, client.FetchOptions{})
	if len(got.Messages) == 0 {
		return nil, err
	}
	return got.Messages[0].Value, nil
}

// Large records pass the command line, compaction, a crash, a backup and a restore.
func TestLifeOfLargeRecords(t *testing.T) {
	single := func() *cluster { return &cluster{processtest.NewCluster(t, 1, processtest.Setup{})} }
	c, restored, folder := single(), single(), filepath.Join(t.TempDir(), "backup")
	c.run(today, "topic", "create", "large", "--partitions", "1", "--config", largeConfig)
	line, codecs := strings.Repeat("x", largeValueBytes)+"\n", []string{"none", "gzip", "snappy", "lz4", "zstd"}
	c.run(today, "produce", "--topic", "large", "--key", "none", "replaced")
	for _, codec := range codecs {
		c.feed(line, today, "produce", "--topic", "large", "--key", codec, "--compression", codec)
	}
	c.run(today, "topic", "config", "large", "--set", "cleanup.policy=compact", "--set", "max.compaction.lag.ms=1")
	c.AwaitCleaned("large", 0, int64(len(codecs)+1))
	c.Nodes[0].Process.Kill()
	c.restart(c.Nodes[0], today)
	c.run(today, "backup", folder)
	restored.run(today, "restore", folder)
	got := restored.run(today, "consume", "--topic", "large", "--from", "earliest", "--max", fmt.Sprint(len(codecs)))
	if got != strings.Repeat(line, len(codecs)) {
		t.Errorf("%d other bytes are restored", len(got))
	}
}
