package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type kafkaSystem struct {
	tls     *tls.Config // nil for plain text
	proxies proxies
}

func (s kafkaSystem) connect(addresses []string, opts ...kgo.Opt) (*kgo.Client, error) {
	if s.proxies != nil {
		opts = append(opts, kgo.Dialer(s.proxies.dialDirectly))
	}
	return kgo.NewClient(append(opts, kgo.SeedBrokers(addresses...), kgo.DialTLSConfig(s.tls))...)
}

func (s kafkaSystem) ready(ctx context.Context, addresses []string) error {
	// Ask every broker: one that was just resumed after SIGSTOP may not know yet that the
	// controller has fenced it, and would list all brokers as alive.
	for _, address := range addresses {
		c, err := s.connect([]string{address})
		if err != nil {
			return err
		}
		brokers, err := kadm.NewClient(c).ListBrokers(ctx)
		c.Close()
		if err != nil {
			return err
		}
		if len(brokers) < Size {
			return errNodeMissing
		}
	}
	return nil
}

func (s kafkaSystem) createTopic(ctx context.Context, addresses []string, name string, options TopicOptions) (Topic, error) {
	c, err := s.connect(addresses, kafkaOptions(options)...)
	if err != nil {
		return nil, err
	}
	configs := make(map[string]*string)
	if options.Synced {
		configs["flush.messages"] = new("1")
	}
	// The name is new. If the topic exists, a slow broker has made the client repeat the request.
	_, err = kadm.NewClient(c).CreateTopic(ctx, options.Partitions, Size, configs, name)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		c.Close()
		return nil, err
	}
	return &kafkaTopic{kafkaSystem: s, client: c, name: name, addresses: addresses, options: options}, nil
}

var kafkaCodecs = map[Codec]kgo.CompressionCodec{
	Uncompressed: kgo.NoCompression(), LZ4: kgo.Lz4Compression(), Zstd: kgo.ZstdCompression(), Gzip: kgo.GzipCompression(),
}

// kafkaOptions returns the client's options. They leave franz-go's default of an idempotent
// producer with acks=all unchanged.
func kafkaOptions(options TopicOptions) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MaxBufferedRecords(options.window()),
		kgo.ProducerBatchCompression(kafkaCodecs[options.Codec]),
		// By default the client takes up to 5 s to notice a new topic or leader.
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
		kgo.UnknownTopicRetries(-1),
	}
	switch options.Goal {
	case Balance:
		opts = append(opts, kgo.ProducerLinger(5*time.Millisecond))
	case Latency, Failover:
		opts = append(opts, kgo.ProducerLinger(0))
	}
	if options.Goal == Failover {
		opts = append(opts, kgo.ProduceRequestTimeout(attemptTimeout/2), kgo.RequestTimeoutOverhead(attemptTimeout/2))
	}
	return opts
}

type kafkaTopic struct {
	kafkaSystem
	client    *kgo.Client
	name      string
	addresses []string
	options   TopicOptions
}

func (t *kafkaTopic) Produce(ctx context.Context, partition int32, value []byte) error {
	// Not ProduceSync, which can block after ctx has ended: an idempotent producer never abandons a
	// record that it has sent.
	done := make(chan error, 1)
	t.client.Produce(ctx, t.record(partition, value), func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (t *kafkaTopic) Stream(ctx context.Context, records Records) error {
	return t.streamBy(ctx, t.client, records)
}

func (t *kafkaTopic) streamBy(ctx context.Context, c *kgo.Client, records Records) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
	}
	for partition, value := range records {
		if ctx.Err() != nil {
			break
		}
		c.Produce(ctx, t.record(partition, value), done)
	}
	_ = c.Flush(ctx) // fails only if ctx has ended
	return context.Cause(ctx)
}

func (t *kafkaTopic) Consume(ctx context.Context, visit func([]byte) bool) error {
	// A broker delays a fetch whose partitions have no new records, and meanwhile the client
	// fetches no other partitions from that broker. So limit the delay to 500 ms, the default of
	// Kafka's Java client. franz-go's default is 5 s.
	opts := []kgo.Opt{kgo.ConsumeTopics(t.name), kgo.FetchMaxWait(500 * time.Millisecond)}
	if t.options.ReadCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	c, err := t.connect(t.addresses, opts...)
	if err != nil {
		return err
	}
	// Close in the background, so that its wait for the brokers is not timed as consuming.
	defer func() { go c.Close() }()
	for {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if !visit(r.Value) {
				return nil
			}
		}
	}
}

func (t *kafkaTopic) Leader(ctx context.Context) (int, error) {
	m, err := kadm.NewClient(t.client).Metadata(ctx, t.name)
	if err != nil {
		return 0, err
	}
	for _, b := range m.Brokers {
		if p, ok := m.Topics[t.name].Partitions[0]; ok && p.Leader == b.NodeID {
			return slices.Index(t.addresses, net.JoinHostPort(b.Host, fmt.Sprint(b.Port))), nil
		}
	}
	return 0, errNoLeader
}

func (t *kafkaTopic) Delete(ctx context.Context) error {
	defer t.client.Close()
	// Use a new client, because t.client may have timeouts that are too short for a deletion.
	admin, err := t.connect(t.addresses)
	if err != nil {
		return err
	}
	defer admin.Close()
	_, err = kadm.NewClient(admin).DeleteTopic(ctx, t.name)
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // a slow broker has made the client repeat the request
		return nil
	}
	return err
}

func (t *kafkaTopic) record(partition int32, value []byte) *kgo.Record {
	return &kgo.Record{Topic: t.name, Partition: partition, Value: value}
}
