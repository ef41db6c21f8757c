package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Work joins the topic's share group with a client of its own, until ctx ends. The records of each poll are
// accepted when visit has returned. The topic's client must be franz-go.
func Work(ctx context.Context, topic Topic, visit func(firstDeliveries int)) error {
	t, ok := topic.(*kafkaTopic)
	if !ok {
		return errors.New("share groups are measured only with franz-go")
	}
	// franz-go cannot acknowledge while its next fetch waits, and on Kafka that fetch waits for the group's locks.
	// With any wait but the shortest, the row would measure that wait.
	const fetchWait = 10 * time.Millisecond
	c, err := t.connect(t.addresses, kgo.ShareGroup(t.name), kgo.ConsumeTopics(t.name), kgo.FetchMaxWait(fetchWait))
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		fetches, count := c.PollFetches(ctx), 0
		if ctx.Err() != nil {
			return nil
		}
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if r.DeliveryCount() == 1 && len(r.Value) == t.options.RecordBytes {
				count++
			}
		}
		visit(count)
	}
}
