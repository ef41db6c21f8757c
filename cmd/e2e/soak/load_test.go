package soak

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

// The topic stream has most of the bytes, table is compacted, and ledger is written in transactions.
const stream, table, ledger = "stream", "table", "ledger"

var topics = []string{stream, table, ledger}

const (
	// partitionsPerTopic lets each node lead one.
	partitionsPerTopic = nodes
	// Each partition gets this many writes for each second of a round.
	streamWrites, smallWrites = 8, 2
	streamRecordBytes         = 1000
	// A write to table or ledger has smallRecords records.
	smallRecords, smallRecordBytes = 40, 500
	// keyBits sets the number of keys in a partition of table.
	keyBits         = 10
	deleteRetention = processtest.Patience
)

// load is the Kafka clients. They last for the whole run, and retry until they succeed. A majority is
// always up, so any error that they return fails the run.
type load struct {
	roundTime time.Duration
	// streamRecords is the mean number of records in a write to stream.
	streamRecords int
	partitions    []*partition
	producers     map[string]*kgo.Client // by topic
	member        *member
	sessions      *sessionReader

	latencies                   latencies
	values, bytes, transactions atomic.Int64
}

// newLoad creates the topics and clients. The rate is in megabytes a second.
func newLoad(c *cluster, roundTime time.Duration, rate int) *load {
	l := &load{roundTime: roundTime, producers: map[string]*kgo.Client{}}
	l.streamRecords = rate * 1e6 / (partitionsPerTopic * streamWrites * streamRecordBytes)
	smallBytes := l.steps(smallWrites) * smallRecords * smallRecordBytes
	l.addTopic(c, stream, l.steps(streamWrites)*l.streamRecords*streamRecordBytes, kgo.ProducerBatchCompression(kgo.NoCompression()))
	l.addTopic(c, table, smallBytes, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	l.addTopic(c, ledger, smallBytes, kgo.TransactionalID(ledger), kgo.TransactionTimeout(2*processtest.Patience))
	l.member, l.sessions = startMember(c), startSessionReader(c)
	return l
}

// addTopic creates a topic whose partitions get roundBytes in each round. Retention keeps half a round
// more than that, so it may delete no record before its round is checked.
func (l *load) addTopic(c *cluster, topic string, roundBytes int, options ...kgo.Opt) {
	configs := []string{fmt.Sprint("--config=retention.bytes=", roundBytes*3/2)}
	if topic == table {
		configs = []string{
			"--config=cleanup.policy=compact", fmt.Sprint("--config=delete.retention.ms=", deleteRetention.Milliseconds()),
			fmt.Sprint("--config=max.compaction.lag.ms=", l.roundTime.Milliseconds()),
		}
	}
	c.Command(append([]string{"topic", "create", topic, "--partitions", fmt.Sprint(partitionsPerTopic), "--segment-bytes", fmt.Sprint(roundBytes / 4)}, configs...)...)
	for number := range int32(partitionsPerTopic) {
		l.partitions = append(l.partitions, newPartition(topic, number))
	}
	const pause = 200 * time.Millisecond
	producer, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(c.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(pause),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }), kgo.RequestRetries(math.MaxInt32),
		kgo.UnknownTopicRetries(-1), kgo.RetryTimeout(processtest.Patience),
		kgo.AlwaysRetryEOF(), // or a kill during the first request of a connection counts as a missing login
	)...)
	c.must(err)
	c.T.Cleanup(producer.Close)
	l.producers[topic] = producer
}

// write does the writes of a round. Their number is fixed, so a slow machine takes longer.
func (l *load) write(ctx context.Context, r *round) (err error) {
	results, writers := make(chan error, len(l.partitions)), 0
	start := func(perSecond int, step func(int) error) {
		writers++
		go func() { results <- l.pace(l.steps(perSecond), step) }()
	}
	var accounts []*partition
	for _, p := range l.partitions {
		switch p.topic {
		case stream:
			start(streamWrites, func(i int) error {
				// Sizes alternate, because a node writes small batches to its journal, and large ones directly.
				count := l.streamRecords + (i%2*2-1)*l.streamRecords/2
				return l.produce(ctx, r, l.draw(p, count), streamRecordBytes)
			})
		case table:
			start(smallWrites, func(int) error { return l.produce(ctx, r, l.draw(p, smallRecords), smallRecordBytes) })
		case ledger:
			accounts = append(accounts, p)
		}
	}
	start(smallWrites, func(int) error { return l.transact(ctx, r, accounts) })
	for range writers {
		select {
		case result := <-results:
			err = errors.Join(err, result)
		case <-ctx.Done(): // an idempotent produce that was sent ignores its context
			return errors.Join(err, errors.New("a producer has not finished its round in time"))
		}
	}
	return err
}

func (l *load) steps(perSecond int) int { return int(l.roundTime.Seconds() * float64(perSecond)) }

// pace spreads steps evenly over a round, except its last tenth, which is left for the checks.
func (l *load) pace(steps int, step func(int) error) (err error) {
	begun, interval := time.Now(), l.roundTime*9/10/time.Duration(steps)
	for i := 0; i < steps && err == nil; i++ {
		time.Sleep(time.Duration(i)*interval - time.Since(begun))
		err = step(i)
	}
	return err
}

// draw returns new records. High keys are rare, so that their values go through many compaction passes.
// The last record is no tombstone, so a reader always finds the end of the log.
func (l *load) draw(p *partition, count int) write {
	w := write{to: p, records: make([]record, count)}
	for i := range w.records {
		r := &w.records[i]
		r.Value = histories.Value(l.values.Add(1))
		if p.topic == table {
			r.key, r.tombstone = histories.Key(1+rand.IntN(2<<rand.IntN(keyBits))), i == 0
		}
	}
	return w
}

// transact writes to several partitions. It aborts every fourth transaction.
func (l *load) transact(ctx context.Context, r *round, partitions []*partition) error {
	txn := histories.Txn(l.transactions.Add(1))
	if err := l.producers[ledger].BeginTransaction(); err != nil {
		return fmt.Errorf("begin transaction %d: %w", txn, err)
	}
	commit := txn%4 != 0
	for _, p := range partitions {
		w := l.draw(p, smallRecords)
		w.txn, w.aborted = txn, !commit
		if err := l.produce(ctx, r, w, smallRecordBytes); err != nil {
			return err
		}
	}
	complete := r.Invoke(histories.Call{Op: histories.EndTxn, Txn: txn, Commit: commit})
	if err := l.producers[ledger].EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
		return fmt.Errorf("end transaction %d: %w", txn, err)
	}
	complete(histories.Answer{}, nil)
	return nil
}

func (l *load) produce(ctx context.Context, r *round, w write, recordBytes int) error {
	var batch []*kgo.Record
	for _, record := range w.records {
		batch = append(batch, record.encode(w.to, recordBytes))
	}
	acknowledged, begun := r.send(w), time.Now()
	if err := l.producers[w.to.topic].ProduceSync(ctx, batch...).FirstErr(); err != nil {
		return fmt.Errorf("produce to %v: %w", w.to, err)
	}
	l.latencies.add(time.Since(begun))
	l.bytes.Add(int64(len(batch) * recordBytes))
	acknowledged(api.Offset(batch[0].Offset))
	return nil
}

// encode returns the record for franz-go. Only records with keys compress, so the sizes that retention
// sees are known.
func (r record) encode(p *partition, size int) *kgo.Record {
	k := &kgo.Record{Topic: p.topic, Partition: p.number}
	if r.key == 0 {
		k.Value = histories.Payload(r.Value, size)
		return k
	}
	k.Key, k.Value = fmt.Append(nil, r.key), histories.PayloadFilledWith(histories.Payload(r.Value, size/2), r.Value, size)
	if r.tombstone {
		k.Value, k.Headers = nil, []kgo.RecordHeader{{Key: histories.PayloadHeader, Value: k.Value}}
	}
	return k
}
