package clients

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/segmentio/kafka-go"
)

// kafkaGo is segmentio/kafka-go. It reads with the oldest requests of all these clients, and frames
// snappy as Java does.
type kafkaGo struct{}

func (kafkaGo) idempotent() bool { return false }

func (k kafkaGo) produce(ctx context.Context, brokers []string) error {
	w := &kafka.Writer{
		Addr: kafka.TCP(brokers...), Topic: topic, RequiredAcks: kafka.RequireAll, Compression: kafka.Snappy,
		Async: true, ErrorLogger: log.Default(),
		Completion: func(messages []kafka.Message, err error) {
			if err == nil {
				k.print(messages...)
			}
		},
	}
	for r := range inputRecords {
		m := kafka.Message{
			Time: time.UnixMilli(r.timestamp), Key: []byte(r.key), Value: []byte(r.value),
			Headers: []kafka.Header{{Key: headerKey, Value: []byte(headerValue)}},
		}
		if err := w.WriteMessages(ctx, m); err != nil {
			log.Print(err)
		}
	}
	return w.Close()
}

func (k kafkaGo) consume(ctx context.Context, brokers []string) error {
	// Without an interval, the reader would wait for a commit after each record.
	r := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: group, Topic: topic, CommitInterval: time.Second, Logger: log.Default()})
	for ctx.Err() == nil {
		if m, err := r.ReadMessage(ctx); err != nil {
			log.Print(err)
		} else {
			k.print(m)
		}
	}
	return r.Close()
}

func (kafkaGo) seek(ctx context.Context, brokers []string, timestamp int64) error {
	for p := range partitions {
		r := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: topic, Partition: p})
		err := r.SetOffsetAt(ctx, time.UnixMilli(timestamp))
		fmt.Println(p, r.Offset())
		if err := errors.Join(err, r.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (kafkaGo) print(messages ...kafka.Message) {
	for _, m := range messages {
		r := record{m.Time.UnixMilli(), int32(m.Partition), m.Offset, "", string(m.Key), string(m.Value)}
		for _, h := range m.Headers {
			r.headers += h.Key + "=" + string(h.Value)
		}
		r.print()
	}
}

// withKafkaGo writes many records in a call, because each call waits a second for its batch to fill.
func (r relay) withKafkaGo(ctx context.Context) error {
	// By default the writer asks for no acknowledgement, and so promises nothing.
	w := &kafka.Writer{Addr: kafka.TCP(r.brokers...), Topic: relayOutput, RequiredAcks: kafka.RequireAll, ErrorLogger: log.Default()}
	reader, err := r.kafkaGoReader()
	if err != nil {
		return err
	}
	defer reader.Close()
	fetched := make(chan kafka.Message, reader.Config().QueueCapacity)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	go func() {
		m, err := reader.FetchMessage(ctx)
		for ; err == nil; m, err = reader.FetchMessage(ctx) {
			fetched <- m
		}
		fail(err)
	}()
	for batch := range batches(ctx, fetched) {
		var copies []kafka.Message
		for _, m := range batch {
			copies = append(copies, kafka.Message{Key: m.Key, Value: m.Value})
		}
		if err := w.WriteMessages(context.WithoutCancel(ctx), copies...); err != nil {
			return err
		}
		if r.mode == plain {
			err = r.savePosition(batch[len(batch)-1].Offset + 1)
		} else {
			err = reader.CommitMessages(context.WithoutCancel(ctx), batch...)
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (r relay) kafkaGoReader() (*kafka.Reader, error) {
	config := kafka.ReaderConfig{Brokers: r.brokers, Topic: relayInput, ErrorLogger: log.Default()}
	if r.mode == plain {
		reader := kafka.NewReader(config)
		return reader, reader.SetOffset(r.loadPosition())
	}
	config.GroupID = relayGroup
	return kafka.NewReader(config), nil
}
