package load

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-mq/reprise/cmd/bench/cluster"
)

// transactionPartitions is the number of partitions to which each transaction writes one record.
const transactionPartitions = 2

var transactionalTopic = cluster.TopicOptions{Partitions: transactionPartitions, ReadCommitted: true}

// Transactions returns a load in which each producer commits one transaction after the other. Each
// has a client and a transactional id of its own.
func Transactions(producers int) Load {
	return Load{transactionalTopic, func(t *trial, ctx context.Context) error { return t.transactions(ctx, producers) }}
}

// CommitLatency measures the time from the call that commits a transaction until a reader of committed
// records has all of it. The next transaction begins only then.
func CommitLatency() Load { return Load{transactionalTopic, profiled((*trial).commitLatency)} }

// Transactional reports whether the load consists of transactions.
func (l Load) Transactional() bool { return l.options.ReadCommitted }

func (t *trial) transactions(ctx context.Context, producers int) error {
	var transactors []*cluster.Transactor
	for number := range producers {
		p, err := t.newTransactor(ctx, number)
		if err != nil {
			return err
		}
		defer p.Close()
		transactors = append(transactors, p)
	}
	var count atomic.Int64
	c, err := t.costOfLoad(ctx, func() error {
		var all errgroup.Group
		end := time.Now().Add(t.Duration)
		for _, p := range transactors {
			all.Go(func() error { return t.transactUntil(ctx, p, end, &count) })
		}
		return all.Wait()
	})
	if err != nil {
		return err
	}
	committed := int(count.Load())
	t.report(TransactionRate, float64(committed)/c.elapsed.Seconds())
	t.report("CPU of servers, µs/transaction", microseconds(c.servers.CPU)/float64(committed))
	_, err = t.readBack(ctx, (producers+committed)*transactionPartitions)
	return err
}

// newTransactor returns a producer that has committed one transaction. So it has its producer id and
// its connections before the measurement starts.
func (t *trial) newTransactor(ctx context.Context, number int) (*cluster.Transactor, error) {
	p, err := cluster.NewTransactor(t.topic, number)
	if err != nil {
		return nil, err
	}
	if _, err := t.transact(ctx, p, 0); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// transactUntil commits transactions until end, or until the topic holds maxTopicBytes. All producers
// share count.
func (t *trial) transactUntil(ctx context.Context, p *cluster.Transactor, end time.Time, count *atomic.Int64) error {
	for {
		n := int(count.Add(1))
		if _, err := t.transact(ctx, p, n); err != nil {
			return err
		}
		if time.Now().After(end) || n*transactionPartitions*t.options.RecordBytes >= maxTopicBytes {
			return nil
		}
	}
}

// transact writes and commits transaction n. It returns the time at which it asked to commit.
func (t *trial) transact(ctx context.Context, p *cluster.Transactor, n int) (asked time.Time, err error) {
	err = p.Begin(ctx, func(yield func(int32, []byte) bool) {
		for i := range transactionPartitions {
			if !yield(t.record(n*transactionPartitions + i)) {
				return
			}
		}
	})
	if err != nil {
		return asked, err
	}
	asked = time.Now()
	return asked, p.Commit(ctx)
}

func (t *trial) commitLatency(ctx context.Context) error {
	p, err := t.newTransactor(ctx, 0)
	if err != nil {
		return err
	}
	defer p.Close()
	both, ctx := errgroup.WithContext(ctx)
	read := make(chan time.Time, 1)
	both.Go(func() error { return t.readTransactions(ctx, read) })
	both.Go(func() error {
		<-read // the transaction of newTransactor: now the reader is connected
		var latencies []time.Duration
		for end := time.Now().Add(t.Duration); len(latencies) == 0 || time.Now().Before(end); {
			asked, err := t.transact(ctx, p, len(latencies))
			if err != nil {
				return err
			}
			latencies = append(latencies, (<-read).Sub(asked))
		}
		t.reportLatencies(latencies)
		return t.mark(ctx, endMark)
	})
	return both.Wait()
}

// readTransactions consumes the topic, and sends the time whenever it has a whole transaction. It
// closes the channel when it returns.
func (t *trial) readTransactions(ctx context.Context, read chan<- time.Time) error {
	defer close(read)
	records := 0
	_, err := t.consume(ctx, func(value []byte) {
		if len(value) != t.options.RecordBytes {
			return
		}
		if records++; records%transactionPartitions == 0 {
			read <- time.Now()
		}
	})
	return err
}
