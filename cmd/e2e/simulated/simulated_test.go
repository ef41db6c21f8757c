// Package simulated runs sarama and kafka-go in sim/simtest. It is apart from the tests on real nodes,
// because sarama's global state must not be shared with goroutines outside a simulation.
package simulated

import (
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/rcrowley/go-metrics"
	"github.com/segmentio/kafka-go"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/sim/simtest"
)

const (
	topic   = "events"
	records = 20
)

var config = simtest.Config{Topics: []simtest.Topic{{Name: topic, Partitions: 1}}, Faults: simtest.AnyFaults, Seeds: 3}

// app is a writer and a reader. Its fields outlive their processes.
type app struct {
	addresses []string
	read      sync.Map
}

func readsWhatIsWritten(write, read func(*app, context.Context) error) func(*simtest.Cluster) {
	return func(c *simtest.Cluster) {
		a := &app{addresses: c.Addresses()}
		c.Go("writer", func(ctx context.Context, _ *client.Client) error { return write(a, ctx) })
		c.Go("reader", func(ctx context.Context, _ *client.Client) error { return read(a, ctx) })
		c.Settle()
		c.Wait("writer")
		for i := range records {
			c.Await(fmt.Sprint("record ", i, " is read"), 2*time.Minute, func() bool {
				_, ok := a.read.Load(fmt.Sprint(i))
				return ok
			})
		}
	}
}

func writeAll(write func(value []byte) error) error {
	for i := range records {
		if err := write(fmt.Append(nil, i)); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	return nil
}

func TestKafkaGo(t *testing.T) {
	simtest.Run(t, config, readsWhatIsWritten((*app).writeKafkaGo, (*app).readKafkaGo))
}

func (a *app) writeKafkaGo(ctx context.Context) error {
	transport := &kafka.Transport{Dial: simtest.Dialer(ctx)}
	defer transport.CloseIdleConnections()
	w := &kafka.Writer{Addr: kafka.TCP(a.addresses...), Topic: topic, Transport: transport, RequiredAcks: kafka.RequireAll, BatchSize: 1}
	defer w.Close()
	return writeAll(func(value []byte) error { return w.WriteMessages(ctx, kafka.Message{Value: value}) })
}

func (a *app) readKafkaGo(ctx context.Context) error {
	dialer := &kafka.Dialer{DialFunc: simtest.Dialer(ctx)}
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: a.addresses, Topic: topic, Dialer: dialer})
	defer r.Close()
	for {
		m, err := r.FetchMessage(ctx)
		if err != nil {
			return err
		}
		a.read.Store(string(m.Value), true)
	}
}

func TestSarama(t *testing.T) {
	metrics.UseNilMetrics = true // the meters share a goroutine that never ends
	simtest.Run(t, config, readsWhatIsWritten((*app).writeSarama, (*app).readSarama))
}

func saramaConfig(ctx context.Context) *sarama.Config {
	c := sarama.NewConfig()
	c.Net.Proxy.Enable, c.Net.Proxy.Dialer = true, simtest.Dialer(ctx)
	c.ApiVersionsRequest = false // Broker.Open would hold a mutex until the response
	c.Producer.Return.Successes = true
	return c
}

// writeSarama avoids SyncProducer, whose global pool would carry channels from one run into the next.
func (a *app) writeSarama(ctx context.Context) error {
	p, err := sarama.NewAsyncProducer(a.addresses, saramaConfig(ctx))
	if err != nil {
		return err
	}
	defer p.Close()
	return writeAll(func(value []byte) error {
		p.Input() <- &sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(value)}
		select {
		case <-p.Successes():
			return nil
		case err := <-p.Errors():
			return err
		}
	})
}

func (a *app) readSarama(ctx context.Context) error {
	c, err := sarama.NewConsumer(a.addresses, saramaConfig(ctx))
	if err != nil {
		return err
	}
	defer c.Close()
	p, err := c.ConsumePartition(topic, 0, sarama.OffsetOldest)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, p.AsyncClose)()
	for m := range p.Messages() {
		a.read.Store(string(m.Value), true)
	}
	return io.ErrUnexpectedEOF
}
