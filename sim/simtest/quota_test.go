package simtest_test

import (
	"context"
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
	"github.com/reprise-mq/reprise/sim/simtest"
)

var realRate = flag.Int64("real-quota", 0, "measure a quota of so many bytes a second on real nodes")

const loadTime, loadPartitions = 10 * time.Second, 4

// Two clients offer one node three times the quota that only one of them has. Then both read the records.
func TestQuotaHoldsOneClientOnly(t *testing.T) {
	t.Parallel()
	for _, kind := range []loadKind{{"grpc", false, true}, {"grpc without acks", false, false}, {"kafka", true, true}, {"kafka without acks", true, false}} {
		t.Run(kind.name, func(t *testing.T) {
			if *realRate > 0 {
				loadRealNode(t, kind)
				return
			}
			config := simtest.Config{
				Nodes: 1, Seed: 1, Topics: []simtest.Topic{{Name: "limited", Partitions: loadPartitions}, {Name: "neighbour", Partitions: loadPartitions}},
				Client: func(process string, c *client.Config) { c.ClientID = process },
			}
			simtest.Run(t, config, func(c *simtest.Cluster) {
				for _, id := range []string{"limited", "neighbour"} {
					c.Go(id, func(ctx context.Context, k *client.Client) error {
						return load{kind, t, id, 50_000, k, []kgo.Opt{kgo.SeedBrokers(c.Addresses()...), kgo.Dialer(simtest.Dialer(ctx))}}.run(ctx)
					})
				}
				c.Wait()
			})
		})
	}
}

func loadRealNode(t *testing.T, kind loadKind) {
	c := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"limited": loadPartitions, "neighbour": loadPartitions}})
	var both sync.WaitGroup
	for _, id := range []string{"limited", "neighbour"} {
		both.Go(func() {
			k, err := client.New(client.Config{Bootstrap: c.Bootstrap(), ClientID: id})
			if err == nil {
				defer k.Close(t.Context())
				err = load{kind, t, id, *realRate, k, []kgo.Opt{kgo.SeedBrokers(c.Bootstrap()...)}}.run(t.Context())
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	both.Wait()
}

type loadKind struct {
	name        string
	kafka, acks bool
}

// load is the work of one client. Each of its records has a fiftieth of the rate.
type load struct {
	loadKind
	t       *testing.T
	id      string
	rate    int64
	own     *client.Client
	options []kgo.Opt
}

func (l load) run(ctx context.Context) error {
	if err := l.own.AlterQuotas(ctx, &client.Quota{ClientId: "limited", ProducerByteRate: &l.rate, ConsumerByteRate: &l.rate}); err != nil {
		return err
	}
	l.options = append(l.options, kgo.ClientID(l.id), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchMaxWait(time.Second/2),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(int32(l.rate/8)))
	if !l.acks {
		l.options = append(l.options, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	}
	k, err := kgo.NewClient(l.options...)
	if err != nil {
		return err
	}
	defer k.Close()
	l.produce(ctx, k)
	var stored int64
	for p := range int32(loadPartitions) {
		end, err := l.own.ListOffsets(ctx, l.id, p, api.OffsetSpec_LATEST)
		if stored += end; err != nil {
			return err
		}
	}
	if l.judge("produces", stored); l.acks {
		l.judge("fetches", l.fetch(ctx))
	}
	return nil
}

func (l load) produce(ctx context.Context, k *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, loadTime)
	defer cancel()
	value, began := make([]byte, l.rate/50), time.Now()
	for i := int32(0); ctx.Err() == nil; i++ {
		switch p := i / 3 % loadPartitions; {
		case l.kafka:
			k.Produce(ctx, &kgo.Record{Topic: l.id, Partition: p, Value: value}, nil)
		case l.acks:
			l.own.ProduceAsync(ctx, client.Idempotent, l.id, p, client.Record{Value: value})
		default:
			l.own.ProduceAsync(ctx, client.Unacknowledged, l.id, p, client.Record{Value: value})
		}
		time.Sleep(time.Until(began.Add(time.Duration((i+1)/3) * time.Second / 50)))
	}
}

func (l load) fetch(ctx context.Context) (records int64) {
	ctx, cancel := context.WithTimeout(ctx, loadTime)
	defer cancel()
	if l.kafka {
		k, _ := kgo.NewClient(append(l.options, kgo.ConsumeTopics("neighbour"))...) // run has checked the options
		defer k.Close()
		for ctx.Err() == nil {
			records += int64(k.PollFetches(ctx).NumRecords())
		}
		return records
	}
	for _, err := range l.own.Read(ctx, "neighbour", client.ReadOptions{}) {
		if err != nil {
			break
		}
		records++
	}
	return records
}

func (l load) judge(what string, records int64) {
	percent, low, high := 2*records/int64(loadTime/time.Second), int64(290), int64(301)
	if l.id == "limited" {
		low, high = 90, 115
	}
	if l.t.Logf("%s %s %d %% of the quota", l.id, what, percent); percent < low || percent > high {
		l.t.Errorf("want %d to %d %%", low, high)
	}
}
