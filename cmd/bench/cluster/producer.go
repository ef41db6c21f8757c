package cluster

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Producer is a further client of a topic, with connections of its own.
type Producer struct {
	client *kgo.Client
	topic  *kafkaTopic
}

// NewProducer returns a producer with the settings of the topic's client, which must be franz-go.
func NewProducer(topic Topic) (*Producer, error) {
	t, ok := topic.(*kafkaTopic)
	if !ok {
		return nil, errors.New("several producers are measured only with franz-go")
	}
	c, err := t.connect(t.addresses, kafkaOptions(t.options)...)
	if err != nil {
		return nil, err
	}
	return &Producer{c, t}, nil
}

// Stream is like Topic.Stream.
func (p *Producer) Stream(ctx context.Context, records Records) error {
	return p.topic.streamBy(ctx, p.client, records)
}

// Close closes the client.
func (p *Producer) Close() { p.client.Close() }
