package cluster

import (
	"context"
	"errors"
	"os/exec"
	"strings"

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

// ProducerPerformance returns a command that runs Kafka's tool of that name on a topic, whose client
// must be franz-go. It needs java, and mvn to fetch the tool.
func (c *Cluster) ProducerPerformance(ctx context.Context, topic Topic, args ...string) (*exec.Cmd, error) {
	t, ok := topic.(*kafkaTopic)
	if !ok {
		return nil, errors.New("the Java producer is measured only beside franz-go")
	}
	classpath, err := fetchKafka(ctx, c.Folder)
	if err != nil {
		return nil, err
	}
	// The heap and the garbage collector are those of the tool's start script.
	tool := []string{"-Xmx512m", "-XX:+UseG1GC", "-cp", classpath, "org.apache.kafka.tools.ProducerPerformance",
		"--bootstrap-server", strings.Join(t.addresses, ","), "--topic", t.name}
	return exec.CommandContext(ctx, "java", append(tool, args...)...), nil
}
