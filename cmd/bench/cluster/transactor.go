package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Transactor is a client with a transactional id, which produces to one topic.
type Transactor struct {
	client *kgo.Client
	topic  *kafkaTopic
}

// NewTransactor returns a topic's transactor of the given number. The topic's client must be franz-go.
func NewTransactor(topic Topic, number int) (*Transactor, error) {
	t, ok := topic.(*kafkaTopic)
	if !ok {
		return nil, errors.New("transactions are measured only with franz-go")
	}
	c, err := t.connect(t.addresses, append(kafkaOptions(t.options),
		kgo.TransactionalID(fmt.Sprint(t.name, "-", number)),
		// Kafka refuses a transaction until the markers of the one before are written. By default the
		// client then pauses for 20 ms.
		kgo.ConcurrentTransactionsBackoff(time.Millisecond))...)
	if err != nil {
		return nil, err
	}
	return &Transactor{c, t}, nil
}

// Begin opens a transaction with the records, and waits until they are acknowledged.
func (t *Transactor) Begin(ctx context.Context, records Records) error {
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	return t.topic.streamBy(ctx, t.client, records)
}

// Commit commits the open transaction.
func (t *Transactor) Commit(ctx context.Context) error {
	return t.client.EndTransaction(ctx, kgo.TryCommit)
}

// Close closes the client.
func (t *Transactor) Close() { t.client.Close() }
