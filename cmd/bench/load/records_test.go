package load

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// memoryTopic is an in-memory topic with one partition. It implements only Produce and Consume.
type memoryTopic struct {
	cluster.Topic
	values [][]byte
}

func (m *memoryTopic) Produce(_ context.Context, _ int32, value []byte) error {
	m.values = append(m.values, value)
	return nil
}

func (m *memoryTopic) Consume(_ context.Context, visit func([]byte) bool) error {
	for _, value := range m.values {
		if !visit(value) {
			return nil
		}
	}
	return io.EOF
}

func TestReadBackNoticesLostAndDoubledRecords(t *testing.T) {
	const acknowledged = 10
	for _, stored := range []int{acknowledged - 1, acknowledged, acknowledged + 1} {
		run := trial{
			Target:  Target{Cluster: &cluster.Cluster{}},
			options: cluster.TopicOptions{Partitions: 1, RecordBytes: 100},
			topic:   &memoryTopic{values: slices.Repeat([][]byte{noise[:100]}, stored)},
		}
		if _, err := run.readBack(t.Context(), acknowledged); (err == nil) != (stored == acknowledged) {
			t.Errorf("%d records stored: error %v", stored, err)
		}
	}
}
