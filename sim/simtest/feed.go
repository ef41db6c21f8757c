package simtest

import (
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// FeedRecord is a record of a feed.
type FeedRecord struct {
	client.Record
	// Partition is nil if the key chooses the partition.
	Partition *int32
}

// Feed writes records to a topic in the background, spread over the time in which faults strike.
func (c *Cluster) Feed(topic string, records []FeedRecord) {
	go func() {
		for _, record := range records {
			partition := int32(client.AnyPartition)
			if record.Partition != nil {
				partition = *record.Partition
			}
			c.Client().ProduceAsync(c.Context(), client.Idempotent, topic, partition, record.Record)
			c.Sleep(c.run.config.FaultTime / time.Duration(len(records)))
		}
	}()
}
