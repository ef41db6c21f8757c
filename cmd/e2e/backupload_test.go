package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// shop is a cluster to back up. Transactions write to orders and to the compacted topic prices, and the
// group billing turns orders into invoices. The topic bulk makes a copy long enough to be killed.
type shop struct {
	*processtest.Cluster
	// clerkFile has the password of a user that may only read orders.
	clerkFile string
	// prices has all committed records of that topic. It belongs to the load while that runs.
	prices []client.Message
}

const bulkRecords, bulkBytes = 64, 512 << 10

func newShop(t *testing.T) *shop {
	s := &shop{Cluster: processtest.NewCluster(t, 3, processtest.PasswordSetup(t)), clerkFile: filepath.Join(t.TempDir(), "clerk")}
	s.must(os.WriteFile(s.clerkFile, []byte("of the clerk"), 0o600))
	s.Command("user", "create", "clerk", "--new-password-file", s.clerkFile)
	s.Command("acl", "add", "--principal", "User:clerk", "--operation", "read", "--topic", "orders")
	s.Command("topic", "create", "bulk", "--partitions", "1")
	s.Command("topic", "create", "invoices", "--partitions", "2")
	s.Command("topic", "create", "orders", "--partitions", "1", "--config", "retention.ms=86400000")
	s.Command("topic", "create", "prices", "--partitions", "1", "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=100")
	for n := range bulkRecords {
		_, err := s.Client.Produce(t.Context(), "bulk", 0, client.Record{Value: bytes.Repeat([]byte{byte(n)}, bulkBytes)})
		s.must(err)
	}
	_, err := s.Client.ProduceMode(t.Context(), client.Idempotent, "orders", 0, sale(0), sale(1), sale(2), sale(3))
	s.must(err)
	_, err = s.Client.DeleteRecords(t.Context(), "orders", 0, 1)
	s.must(err)
	s.Command("consume", "--topic", "orders", "--group", "audit", "--from", "earliest", "--max", "2")
	return s
}

// sale returns a record with one of seven keys. Every fifth is a tombstone.
func sale(n int) client.Record {
	r := client.Record{
		Key: fmt.Appendf(nil, "item %d", n%7), Timestamp: client.Milliseconds(1000 + n),
		Headers: []client.Header{{Key: "n", Value: fmt.Append(nil, n)}},
	}
	if n%5 != 0 {
		r.Value = bytes.Repeat(r.Key, 20)
	}
	return r
}

// startLoad returns a function that stops the load, and may be called again.
func (s *shop) startLoad() (stop func()) {
	ctx, cancel := context.WithCancel(s.T.Context())
	cl := s.NewClient(client.Config{Compression: client.CompressionSnappy, Timeout: processtest.Patience})
	var workers sync.WaitGroup
	for _, work := range []func(context.Context, *client.Client) error{s.sell, bill} {
		workers.Go(func() {
			if err := work(ctx, cl); ctx.Err() == nil {
				s.T.Errorf("the load has ended: %v", err)
			}
		})
	}
	return func() { cancel(); workers.Wait() }
}

// sell aborts every third transaction. It finishes the current one when ctx ends, so that it knows
// each outcome.
func (s *shop) sell(ctx context.Context, cl *client.Client) error {
	transactor, err := cl.Transactor(ctx, "sales")
	for n := 0; ctx.Err() == nil && (err == nil || errors.Is(err, client.ErrAborted)); n++ {
		var offset int64
		err = transactor.Transact(s.T.Context(), func(tx *client.Tx) (err error) {
			tx.Produce("orders", sale(n))
			if offset, err = tx.Produce("prices", sale(n)).Wait(s.T.Context()); n%3 == 0 {
				return errors.New("cancelled")
			}
			return err
		})
		if err == nil {
			s.prices = append(s.prices, client.Message{Offset: client.Offset(offset), Record: sale(n)})
		}
		time.Sleep(10 * time.Millisecond)
	}
	return err
}

func bill(ctx context.Context, cl *client.Client) error {
	orders, err := cl.Subscribe(ctx, client.SubscribeOptions{Group: "billing", Topics: []string{"orders"}})
	if err != nil {
		return err
	}
	defer orders.Close(context.WithoutCancel(ctx))
	transactor, err := cl.Transactor(ctx, "billing")
	if err != nil {
		return err
	}
	for err == nil || client.IsTransient(err) {
		err = transactor.Transact(ctx, func(tx *client.Tx) error {
			polled, err := tx.Poll(ctx, orders)
			for _, order := range polled {
				tx.ProduceTo("invoices", 0, order.Record.Record)
				tx.ProduceTo("invoices", 1, order.Record.Record)
			}
			return err
		})
	}
	return err
}

// awaitBilling returns the offset of the group billing, once it has one.
func (s *shop) awaitBilling() (offset int64) {
	s.Await("a commit of the group billing", func() error {
		if offset = s.committed(s.Cluster, "billing"); offset <= 1 {
			return errors.New("it has consumed nothing")
		}
		return nil
	})
	return offset
}

// committed returns a group's offset in orders, or -1.
func (s *shop) committed(c *processtest.Cluster, group string) int64 {
	d, err := c.Client.DescribeGroup(s.T.Context(), group)
	if !errors.Is(err, client.ErrUnknownGroup) {
		s.must(err)
	}
	if len(d.GetOffsets()) != 1 {
		return -1
	}
	return d.Offsets[0].Offset
}

func (s *shop) bounds(c *processtest.Cluster, topic string, partition int) *client.LogBounds {
	b, err := c.Client.Bounds(s.T.Context(), client.TopicPartition{Topic: topic, Partition: client.Partition(partition)})
	s.must(err)
	return b
}

func (s *shop) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}
