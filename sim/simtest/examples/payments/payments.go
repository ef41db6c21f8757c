// Package payments is an example for simtest. Its bug is a retry without deduplication.
//
// A till sends payments, and a ledger books them. The ledger books each record once. But the till
// sends a payment again if it got no answer, so one payment can be in two records.
//
// This package is not a stable API.
package payments

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
)

// Identity tells a ledger which records are the same payment.
type Identity func(client.GroupRecord) string

// ByOffset is the bug: it recognizes a record that is delivered twice, but not a payment that was
// sent twice.
func ByOffset(r client.GroupRecord) string { return fmt.Sprint(r.Partition, "/", r.Offset) }

// ByKey is the fix: every copy of a payment has the key that the till gave it.
func ByKey(r client.GroupRecord) string { return string(r.Key) }

// Till sends payments.
type Till struct {
	Payments, CentsEach int64
	Logf                func(format string, args ...any)
	// sent stands for a database: it survives a restart.
	sent atomic.Int64
}

// Run sends two payments a second. It repeats each until it is acknowledged.
func (t *Till) Run(ctx context.Context, c *client.Client) error {
	for t.sent.Load() < t.Payments && ctx.Err() == nil {
		number := t.sent.Load() + 1
		if err := t.send(ctx, c, number); err != nil {
			t.Logf("will send payment %d again: %v", number, err)
		} else {
			t.sent.Store(number)
		}
		time.Sleep(500 * time.Millisecond)
	}
	return ctx.Err()
}

// send gives up after a second, because a customer is waiting.
func (t *Till) send(ctx context.Context, c *client.Client, number int64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := c.Produce(ctx, "payments", client.AnyPartition, client.Record{
		Key: fmt.Append(nil, "payment-", number), Value: fmt.Append(nil, t.CentsEach),
	})
	return err
}

// Ledger sums payments. Its fields stand for a database.
type Ledger struct {
	identity Identity
	mu       sync.Mutex
	booked   map[string]bool
	balance  int
}

// NewLedger returns an empty ledger.
func NewLedger(identity Identity) *Ledger {
	return &Ledger{identity: identity, booked: map[string]bool{}}
}

// Run books payments until ctx ends.
func (l *Ledger) Run(ctx context.Context, c *client.Client) error {
	s, err := c.Subscribe(ctx, client.SubscribeOptions{
		Group: "ledger", Topics: []string{"payments"}, AutoCommit: time.Second,
	})
	if err != nil {
		return err
	}
	defer s.Close(context.WithoutCancel(ctx))
	for {
		records, err := s.Poll(ctx)
		if err != nil {
			return err
		}
		for _, r := range records {
			if err := l.book(r); err != nil {
				return err
			}
		}
	}
}

// Balance returns the sum of the booked payments, in cents.
func (l *Ledger) Balance() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.balance
}

func (l *Ledger) book(r client.GroupRecord) error {
	cents, err := strconv.Atoi(string(r.Value))
	if err != nil {
		return fmt.Errorf("book %s: %w", r.Key, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if id := l.identity(r); !l.booked[id] {
		l.booked[id] = true
		l.balance += cents
	}
	return nil
}
