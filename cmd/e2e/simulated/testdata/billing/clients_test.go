package billing

import (
	"context"
	"time"

	"github.com/IBM/sarama"
	"github.com/rcrowley/go-metrics"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/sim/simtest"
)

// service writes an invoice for each order, and commits the order once the invoice is acknowledged.
type service func(ctx context.Context, brokers []string) error

var services = map[string]service{"franz-go": onFranzGo, "sarama": onSarama, "kafka-go": onKafkaGo}

func onFranzGo(ctx context.Context, brokers []string) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.Dialer(simtest.Dialer(ctx)),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.AutoCommitMarks())
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		for _, order := range c.PollFetches(ctx).Records() {
			if err := c.ProduceSync(ctx, &kgo.Record{Topic: "invoices", Value: order.Value}).FirstErr(); err != nil {
				return err
			}
			c.MarkCommitRecords(order)
		}
	}
	return nil
}

func init() { metrics.UseNilMetrics = true } // sarama's meters share a goroutine that never ends

func onSarama(ctx context.Context, brokers []string) error {
	config := sarama.NewConfig()
	config.Net.Proxy.Enable, config.Net.Proxy.Dialer = true, simtest.Dialer(ctx)
	config.Producer.Return.Successes, config.Producer.RequiredAcks = true, sarama.WaitForAll
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	group, err := sarama.NewConsumerGroup(brokers, "billing", config)
	if err != nil {
		return err
	}
	defer group.Close()
	for err == nil && ctx.Err() == nil {
		err = group.Consume(ctx, []string{"orders"}, handler{producer})
	}
	return err
}

type handler struct{ sarama.SyncProducer }

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for order := range claim.Messages() {
		if _, _, err := h.SendMessage(&sarama.ProducerMessage{Topic: "invoices", Value: sarama.ByteEncoder(order.Value)}); err != nil {
			return err
		}
		session.MarkMessage(order, "")
	}
	return nil
}

func onKafkaGo(ctx context.Context, brokers []string) error {
	transport := &kafka.Transport{Dial: simtest.Dialer(ctx)}
	defer transport.CloseIdleConnections()
	w := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: "invoices", Transport: transport, RequiredAcks: kafka.RequireAll, BatchTimeout: 10 * time.Millisecond}
	defer w.Close()
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: "billing", Topic: "orders",
		Dialer: &kafka.Dialer{DialFunc: simtest.Dialer(ctx)}, CommitInterval: time.Second})
	defer r.Close()
	for {
		order, err := r.FetchMessage(ctx)
		if err != nil {
			return err
		}
		if err := w.WriteMessages(ctx, kafka.Message{Value: order.Value}); err != nil {
			return err
		}
		if err := r.CommitMessages(ctx, order); err != nil {
			return err
		}
	}
}
