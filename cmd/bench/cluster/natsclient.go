package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"
)

type natsSystem struct{}

func (natsSystem) ready(ctx context.Context, addresses []string) error {
	for _, address := range addresses {
		js, err := connectNATS([]string{address}, Latency)
		if err != nil {
			return err
		}
		_, err = js.AccountInfo(ctx)
		js.Conn().Close()
		if err != nil {
			return err
		}
	}
	return nil
}

func (natsSystem) createTopic(ctx context.Context, addresses []string, name string, options TopicOptions) (Topic, error) {
	admin, err := connectNATS(addresses, Latency)
	if err != nil {
		return nil, err
	}
	defer admin.Conn().Close()
	t := &natsTopic{client: admin, options: options}
	if err := t.createStreams(ctx, name); err != nil {
		return nil, err
	}
	leader, err := t.Leader(ctx)
	if err != nil {
		return nil, err
	}
	// A NATS client sends everything through one server. Put the leader of partition 0 first in the
	// list, so that records need not be forwarded to it.
	t.client, err = connectNATS(slices.Concat(addresses[leader:], addresses[:leader]), options.Goal)
	return t, err
}

// connectNATS connects to the first of the addresses that answers.
func connectNATS(addresses []string, goal Goal) (jetstream.JetStream, error) {
	opts := []nats.Option{nats.DontRandomize(), nats.ReconnectWait(retryPause)}
	if goal == Failover {
		// By default the client takes minutes to leave a frozen server.
		opts = append(opts, nats.PingInterval(attemptTimeout/2), nats.MaxPingsOutstanding(1))
	}
	conn, err := nats.Connect(strings.Join(addresses, ","), opts...)
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn, jetstream.WithPublishAsyncMaxPending(2*maxWindowRecords))
}

// awaitLeader makes a publish wait up to a minute for its stream to have a leader, instead of half
// a second. The Kafka and Reprise clients wait out an election by default.
var awaitLeader = jetstream.WithRetryAttempts(int(time.Minute / jetstream.DefaultPubRetryWait))

// natsTopic has a stream for each partition, because a stream is one log with one leader.
type natsTopic struct {
	client  jetstream.JetStream
	options TopicOptions
	streams []string // by partition; the name of a stream is also its subject
}

func (t *natsTopic) Produce(ctx context.Context, partition int32, value []byte) error {
	publish := func(ctx context.Context) error {
		_, err := t.client.Publish(ctx, t.streams[partition], value, awaitLeader)
		return err
	}
	if t.options.Goal == Failover {
		return retry(ctx, publish) // the NATS client does not resend a lost request itself
	}
	return publish(ctx)
}

func (t *natsTopic) Stream(ctx context.Context, records Records) error {
	send := func(partition int32, value []byte) (jetstream.PubAckFuture, error) {
		return t.client.PublishAsync(t.streams[partition], value, awaitLeader)
	}
	return pipeline(records, t.options.window(), send, func(f jetstream.PubAckFuture) error {
		select {
		case <-f.Ok():
			return nil
		case err := <-f.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

func (t *natsTopic) Consume(ctx context.Context, visit func([]byte) bool) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	finished := false
	handle := func(m jetstream.Msg) {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() == nil && !visit(m.Data()) {
			finished = true
			stop()
		}
	}
	err := eachPartition(t.options.Partitions, func(p int32) error { return t.subscribe(ctx, p, handle) })
	if err != nil {
		stop()
	}
	<-ctx.Done()
	mu.Lock()
	defer mu.Unlock()
	if finished {
		return nil
	}
	return errors.Join(err, ctx.Err())
}

func (t *natsTopic) Leader(ctx context.Context) (int, error) {
	stream, err := t.client.Stream(ctx, t.streams[0])
	if err != nil {
		return 0, err
	}
	leader, err := strconv.Atoi(stream.CachedInfo().Cluster.Leader)
	if err != nil {
		return 0, errNoLeader
	}
	return leader, nil
}

func (t *natsTopic) Delete(ctx context.Context) error {
	defer t.client.Conn().Close()
	return t.eachStream(ctx, func(ctx context.Context, stream string) error {
		if err := t.client.DeleteStream(ctx, stream); !errors.Is(err, jetstream.ErrStreamNotFound) {
			return err
		}
		return nil // an earlier attempt has deleted it
	})
}

func (t *natsTopic) createStreams(ctx context.Context, topic string) error {
	for p := range t.options.Partitions {
		t.streams = append(t.streams, fmt.Sprintf("%s-%d", topic, p))
	}
	return t.eachStream(ctx, func(ctx context.Context, stream string) error {
		_, err := t.client.CreateStream(ctx, jetstream.StreamConfig{Name: stream, Replicas: Size, Storage: jetstream.FileStorage})
		return err
	})
}

// eachStream repeats a request for each stream until it succeeds.
func (t *natsTopic) eachStream(ctx context.Context, request func(ctx context.Context, stream string) error) error {
	return eachPartition(t.options.Partitions, func(p int32) error {
		return retry(ctx, func(ctx context.Context) error { return request(ctx, t.streams[p]) })
	})
}

// subscribe passes a partition's records to handle until ctx ends. It uses an ordered consumer,
// which acknowledges nothing, like the readers of the other systems.
func (t *natsTopic) subscribe(ctx context.Context, partition int32, handle jetstream.MessageHandler) error {
	consumer, err := t.client.OrderedConsumer(ctx, t.streams[partition], jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	// Divide the limit on records in flight among the partitions, because a server disconnects a
	// client that has too much data pending.
	subscription, err := consumer.Consume(handle, jetstream.PullMaxMessages(max(t.options.window()/len(t.streams), 1)))
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, subscription.Stop)
	return nil
}

// eachPartition calls do for all partitions, several at a time, and returns the first error.
func eachPartition(partitions int32, do func(partition int32) error) error {
	const maxCalls = 64
	var calls errgroup.Group
	calls.SetLimit(maxCalls)
	for p := range partitions {
		calls.Go(func() error { return do(p) })
	}
	return calls.Wait()
}
