// Shareworker writes an invoice for each order of a share group. Each poll accepts the orders of the one before.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ShareGroup("billing"), kgo.ConsumeTopics("orders"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		for _, order := range client.PollFetches(ctx).Records() {
			for client.ProduceSync(context.Background(), &kgo.Record{Topic: "invoices", Key: order.Key, Value: order.Value}).FirstErr() != nil {
				time.Sleep(500 * time.Millisecond)
			}
		}
	}
}
