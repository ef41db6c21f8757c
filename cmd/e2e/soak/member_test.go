package soak

import (
	"fmt"
	"sync"
	"time"

	"github.com/IBM/sarama"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

const group = "soak"

// member is a member of a consumer group. It reads the committed records of all topics as they come.
type member struct {
	mu sync.Mutex
	// got has the records that no round has taken yet, and next the offset after the last record.
	got  map[partitionID][]histories.Record
	next map[partitionID]api.Offset
}

func startMember(c *cluster) *member {
	const pause = 200 * time.Millisecond
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial, config.Consumer.IsolationLevel = sarama.OffsetOldest, sarama.ReadCommitted
	config.Consumer.Retry.Backoff, config.Consumer.Group.Rebalance.Retry.Backoff = pause, pause
	consumer, err := sarama.NewConsumerGroup(c.Addresses(), group, config)
	c.must(err)
	m := &member{got: map[partitionID][]histories.Record{}, next: map[partitionID]api.Offset{}}
	var running sync.WaitGroup
	running.Go(func() {
		defer consumer.Close()
		for ctx := c.T.Context(); ctx.Err() == nil; time.Sleep(pause) { // Consume returns at each rebalance
			if err := consumer.Consume(ctx, topics, m); err != nil && ctx.Err() == nil {
				c.T.Logf("the member joins again: %v", err)
			}
		}
	})
	c.T.Cleanup(running.Wait)
	return m
}

func (*member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim skips the records that earlier claims got, because their last commit may have failed.
func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	id := partitionID{claim.Topic(), claim.Partition()}
	m.mu.Lock()
	from := m.next[id]
	m.mu.Unlock()
	for message := range claim.Messages() {
		offset, payload := api.Offset(message.Offset), message.Value
		if payload == nil && len(message.Headers) > 0 {
			payload = message.Headers[0].Value
		}
		if offset >= from {
			m.mu.Lock()
			m.got[id], m.next[id] = append(m.got[id], histories.ParsePayload(offset, payload)), offset+1
			m.mu.Unlock()
		}
		session.MarkMessage(message, "")
	}
	return nil
}

// await waits until the member is at the end of a partition, and takes the records that it got there.
func (m *member) await(c *cluster, p *partition) (got []histories.Record) {
	c.Await("the member has read all of "+p.String(), func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if next := m.next[p.partitionID]; next < p.end {
			return fmt.Errorf("it is at offset %d of %d", next, p.end)
		}
		got, m.got[p.partitionID] = m.got[p.partitionID], nil
		return nil
	})
	return got
}
