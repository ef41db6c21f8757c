package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/batch/zstd"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// hardestBatches returns a bomb, three million tiny records, text on which gzip's level 9 is slow, and
// nearly 64 MiB without compression. Compaction keeps the last record of each.
func hardestBatches(t *testing.T) (batches [][]byte) {
	tiny, huge, text := batch.Record{Key: []byte("k"), Value: []byte{}}, make([]byte, batch.LargestBytes-1000), make([]byte, 1<<20)
	for i := range text {
		text[i] = "acgt"[rand.IntN(4)]
	}
	add := func(codec batch.Codec, before int, value []byte) {
		records := slices.Repeat([]batch.Record{tiny}, before+1)
		records[before] = batch.Record{Key: fmt.Append(nil, len(batches)), Value: value}
		data, err := batch.Encode(records, batch.NoProducer, codec)
		if err != nil {
			t.Fatal(err)
		}
		batches = append(batches, data)
	}
	add(zstd.New(), 1, huge)
	add(zstd.New(), 3_000_000, tiny.Value)
	add(batch.Plain{}, 1, text)
	add(batch.Plain{}, 1, huge)
	return batches
}

var hardest = flag.Bool("hardest", false, "run TestHardestBatches, which takes a minute")

// The hardest batches are checked, converted to gzip at level 9, and compacted. The log has the number of
// elections, which should be 0. TestHardBatchesCauseNoElection of package broker asserts that in virtual time.
func TestHardestBatches(t *testing.T) {
	if !*hardest {
		t.Skip("needs -hardest")
	}
	batches := hardestBatches(t)
	c := newCluster(t, today, processtest.Setup{})
	c.run(today, "topic", "create", "large", "--partitions", "1", "--config", "max.message.bytes=67108864", "--config", "retention.ms=-1")
	c.run(today, "topic", "create", "small")
	ctx, cancel := context.WithTimeout(t.Context(), largePatience)
	defer cancel()
	write := func(i int) error { return c.produceRaw(ctx, batches[i]) }
	c.besideSmallWrites(ctx, "checks", len(batches), write)
	c.run(today, "topic", "config", "large", "--set", "compression.type=gzip", "--set", "compression.gzip.level=9")
	c.besideSmallWrites(ctx, "conversions", len(batches), write)
	c.run(today, "topic", "config", "large", "--set", "cleanup.policy=compact", "--set", "max.compaction.lag.ms=1")
	c.besideSmallWrites(ctx, "compaction", 1, func(int) error {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			d, _ := c.Describe(c.Nodes[0]) // it is asked again
			for _, g := range d.GetGroups() {
				if s := g.GetCompaction(); s.GetCleanOffset() > 0 && s.GetPassEnd() == 0 {
					return nil
				}
			}
		}
		return ctx.Err()
	})
}

// produceRaw offers a batch to the nodes in turn, until one gives a final answer.
func (c *cluster) produceRaw(ctx context.Context, data []byte) error {
	q := api.NewRequest(&api.ProduceRequest{Topic: &api.TopicRef{Name: "large"}, Batch: data})
	for i := 0; ; i++ {
		conn, err := grpc.NewClient(c.Addresses()[i%len(c.Nodes)], grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		r, err := rpc.NewBrokerClient(conn).Call(ctx, q)
		_ = conn.Close() // the call has ended
		switch e := r.GetError(); {
		case e == nil:
			return err
		case e.Code.Definite() && !e.Code.Retriable():
			return e
		}
		time.Sleep(100 * time.Millisecond)
	}
}
