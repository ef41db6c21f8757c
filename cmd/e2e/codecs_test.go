package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Earlier clients know neither snappy, which is franz-go's default, nor lz4. They still read what
// franz-go and today's command write, in any codec.
func TestEarlierClientsReadNewCodecs(t *testing.T) { withEachEarlier(t, readNewCodecs) }

func readNewCodecs(t *testing.T, old *release) {
	c := newCluster(t, today, processtest.Setup{})
	c.run(today, "topic", "create", "lines")
	filler := strings.Repeat("compressible ", 100)
	var lines []string
	newLine := func() string {
		lines = append(lines, fmt.Sprint(filler, len(lines)))
		return lines[len(lines)-1]
	}
	for _, codec := range []string{"snappy", "lz4"} {
		c.run(today, "produce", "--topic", "lines", "--compression", codec, newLine())
	}
	c.produceByKafka(newLine())
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		c.produceByKafka(newLine(), kgo.ProducerBatchCompression(codec))
	}
	for _, r := range []*release{old, today} {
		got := c.run(r, "consume", "--topic", "lines", "--partition", "0", "--from", "earliest", "--max", fmt.Sprint(len(lines)))
		if got != strings.Join(lines, "\n")+"\n" {
			t.Errorf("the %s release reads\n%s", r, got)
		}
	}
	if paths := segmentsWith(c.Nodes[0], filler); len(paths) > 0 {
		t.Errorf("%v hold records without compression", paths)
	}
}

// produceByKafka appends a record to the topic "lines" with franz-go.
func (c *cluster) produceByKafka(line string, options ...kgo.Opt) {
	c.T.Helper()
	producer, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Nodes[0].Address))...)
	if err != nil {
		c.T.Fatal(err)
	}
	defer producer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), processtest.Patience)
	defer cancel()
	if err := producer.ProduceSync(ctx, &kgo.Record{Topic: "lines", Value: []byte(line)}).FirstErr(); err != nil {
		c.T.Fatal(err)
	}
}
