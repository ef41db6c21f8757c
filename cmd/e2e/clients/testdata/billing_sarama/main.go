// Billing writes an invoice for each order, at least once, with sarama; see stalls_test.go.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	config := sarama.NewConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		log.Fatal(err)
	}
	defer producer.Close()
	group, err := sarama.NewConsumerGroup(brokers, "billing", config)
	if err != nil {
		log.Fatal(err)
	}
	defer group.Close()
	for ctx.Err() == nil {
		if err := group.Consume(ctx, []string{"orders"}, biller{producer}); err != nil {
			log.Print(err)
			time.Sleep(time.Second)
		}
	}
}

type biller struct{ producer sarama.SyncProducer }

func (biller) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (biller) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim bills the orders that have arrived, in one batch. After an error the session ends, and the next one
// begins with the same orders.
func (b biller) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for order := range claim.Messages() {
		invoices := []*sarama.ProducerMessage{invoiceFor(order)}
		for range len(claim.Messages()) {
			order = <-claim.Messages()
			invoices = append(invoices, invoiceFor(order))
		}
		if err := b.producer.SendMessages(invoices); err != nil {
			log.Print(err)
			return err
		}
		session.MarkMessage(order, "")
	}
	return nil
}

func invoiceFor(order *sarama.ConsumerMessage) *sarama.ProducerMessage {
	return &sarama.ProducerMessage{
		Topic: "invoices", Key: sarama.ByteEncoder(order.Key), Value: sarama.ByteEncoder(order.Value),
	}
}
