package core

import "github.com/reprise-mq/reprise/broker/api"

// SkipToSequence sets the next sequence of an idempotent writer, as if it had sent so many records.
func (c *Client) SkipToSequence(topic string, p api.Partition, s api.Sequence) {
	c.producer.writers[writerKey{topic, p, Idempotent, 0}].producer.Sequence = s
}
