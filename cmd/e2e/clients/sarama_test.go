package clients

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// saramaClient is IBM/sarama. By default it uses the requests of Kafka 2.8, and gives a record up
// after three quick retries. With newest, it uses all that it knows, and is idempotent.
type saramaClient struct{ newest bool }

func (s saramaClient) idempotent() bool { return s.newest }

func (s saramaClient) config() *sarama.Config {
	sarama.Logger = log.Default()
	c := sarama.NewConfig()
	c.Producer.Return.Successes = true
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	if s.newest {
		c.Version, c.Producer.Compression = sarama.MaxVersion, sarama.CompressionZSTD
		c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
		c.Producer.Retry.Max = 600 // the retries must outlast an election
	}
	return c
}

func (s saramaClient) produce(_ context.Context, brokers []string) error {
	producer, err := sarama.NewAsyncProducer(brokers, s.config())
	if err != nil {
		return err
	}
	var results sync.WaitGroup
	results.Go(func() {
		for m := range producer.Successes() {
			r := m.Metadata.(record)
			r.partition, r.offset = m.Partition, m.Offset
			r.print()
		}
	})
	results.Go(func() {
		for err := range producer.Errors() {
			log.Print(err)
		}
	})
	for r := range inputRecords {
		producer.Input() <- &sarama.ProducerMessage{
			Topic: topic, Timestamp: time.UnixMilli(r.timestamp), Key: sarama.StringEncoder(r.key), Value: sarama.StringEncoder(r.value),
			Headers: []sarama.RecordHeader{{Key: []byte(headerKey), Value: []byte(headerValue)}}, Metadata: r,
		}
	}
	producer.AsyncClose()
	results.Wait()
	return nil
}

func (s saramaClient) consume(ctx context.Context, brokers []string) error {
	member, err := sarama.NewConsumerGroup(brokers, group, s.config())
	if err != nil {
		return err
	}
	for ctx.Err() == nil { // Consume returns at each rebalance
		if err := member.Consume(ctx, []string{topic}, s); err != nil {
			log.Print(err)
		}
	}
	return member.Close()
}

func (saramaClient) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaClient) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (saramaClient) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		r := record{m.Timestamp.UnixMilli(), m.Partition, m.Offset, "", string(m.Key), string(m.Value)}
		for _, h := range m.Headers {
			r.headers += string(h.Key) + "=" + string(h.Value)
		}
		r.print()
		session.MarkMessage(m, "")
	}
	return nil
}

func (s saramaClient) seek(_ context.Context, brokers []string, timestamp int64) error {
	cl, err := sarama.NewClient(brokers, s.config())
	if err != nil {
		return err
	}
	defer cl.Close()
	for p := range int32(partitions) {
		offset, err := cl.GetOffset(topic, p, timestamp)
		if err != nil {
			return err
		}
		fmt.Println(p, offset)
	}
	return nil
}

// saramaRelay is the handler of a relay's group.
type saramaRelay struct {
	relay
	producer sarama.SyncProducer
	// turn is held during a transaction, because each partition has a goroutine.
	turn sync.Mutex
}

func (r relay) withSarama(ctx context.Context) error {
	c := saramaClient{}.config()
	if r.mode == transactions {
		c.Producer.Transaction.ID = r.id
		c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
		c.Consumer.IsolationLevel, c.Consumer.Offsets.AutoCommit.Enable = sarama.ReadCommitted, false
	}
	producer, err := sarama.NewSyncProducer(r.brokers, c)
	if err != nil {
		return err
	}
	s := &saramaRelay{relay: r, producer: producer}
	if r.mode == plain {
		return s.readPartition(ctx, c)
	}
	member, err := sarama.NewConsumerGroup(r.brokers, relayGroup, c)
	if err != nil {
		return err
	}
	defer member.Close()
	for err == nil && ctx.Err() == nil { // Consume returns at each rebalance
		err = member.Consume(ctx, []string{relayInput}, s)
	}
	return err
}

func (s *saramaRelay) readPartition(ctx context.Context, c *sarama.Config) error {
	consumer, err := sarama.NewConsumer(s.brokers, c)
	if err != nil {
		return err
	}
	partition, err := consumer.ConsumePartition(relayInput, 0, s.loadPosition())
	if err != nil {
		return err
	}
	for batch := range batches(ctx, partition.Messages()) {
		if err := s.send(batch); err != nil {
			return err
		}
		if err := s.savePosition(batch[len(batch)-1].Offset + 1); err != nil {
			return err
		}
	}
	return nil
}

func (*saramaRelay) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaRelay) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (s *saramaRelay) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for batch := range batches(session.Context(), claim.Messages()) {
		if s.mode == transactions {
			s.transact(session, batch)
			continue
		}
		exitOn(s.send(batch))
		session.MarkMessage(batch[len(batch)-1], "")
	}
	return nil
}

func (s *saramaRelay) transact(session sarama.ConsumerGroupSession, batch []*sarama.ConsumerMessage) {
	s.turn.Lock()
	defer s.turn.Unlock()
	member := sarama.NewConsumerGroupMetadataFromSession(session, relayGroup, nil)
	exitOn(s.producer.BeginTxn())
	exitOn(s.send(batch))
	exitOn(s.producer.AddMessageToTxnWithGroupMetadata(batch[len(batch)-1], member, nil))
	exitOn(s.producer.CommitTxn())
}

func (s *saramaRelay) send(batch []*sarama.ConsumerMessage) error {
	var copies []*sarama.ProducerMessage
	for _, m := range batch {
		copies = append(copies, &sarama.ProducerMessage{Topic: relayOutput, Key: sarama.ByteEncoder(m.Key), Value: sarama.ByteEncoder(m.Value)})
	}
	return s.producer.SendMessages(copies)
}
