package clients

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// franzGo is twmb/franz-go. By default it is idempotent, compresses with snappy, and rebalances
// cooperatively by the classic protocol.
type franzGo struct{ kip848 bool }

func (franzGo) idempotent() bool { return true }

func (franzGo) connect(brokers []string, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(franzOptions(brokers, options...)...)
}

func franzOptions(brokers []string, options ...kgo.Opt) []kgo.Opt {
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, func() string { return time.Now().Format("15:04:05.000 ") })
	return append(options, kgo.SeedBrokers(brokers...), kgo.WithLogger(logger))
}

func (f franzGo) produce(ctx context.Context, brokers []string) error {
	cl, err := f.connect(brokers)
	if err != nil {
		return err
	}
	defer cl.Close()
	for r := range inputRecords {
		m := &kgo.Record{
			Topic: topic, Timestamp: time.UnixMilli(r.timestamp), Key: []byte(r.key), Value: []byte(r.value),
			Headers: []kgo.RecordHeader{{Key: headerKey, Value: []byte(headerValue)}},
		}
		cl.Produce(ctx, m, func(m *kgo.Record, err error) {
			if err != nil {
				log.Fatal(err)
			}
			f.print(m)
		})
	}
	return cl.Flush(ctx)
}

func (f franzGo) consume(ctx context.Context, brokers []string) error {
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic)}
	if f.kip848 {
		options = append(options, kgo.ServerSideBalancer())
	}
	cl, err := f.connect(brokers, options...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for ctx.Err() == nil {
		fetches := cl.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		fetches.EachRecord(f.print)
	}
	return cl.CommitUncommittedOffsets(context.WithoutCancel(ctx))
}

func (f franzGo) seek(ctx context.Context, brokers []string, timestamp int64) error {
	cl, err := f.connect(brokers)
	if err != nil {
		return err
	}
	defer cl.Close()
	offsets, err := kadm.NewClient(cl).ListOffsetsAfterMilli(ctx, timestamp, topic)
	if err != nil {
		return err
	}
	offsets.Each(func(o kadm.ListedOffset) { fmt.Println(o.Partition, o.Offset) })
	return offsets.Error()
}

func (franzGo) print(m *kgo.Record) {
	r := record{m.Timestamp.UnixMilli(), m.Partition, m.Offset, "", string(m.Key), string(m.Value)}
	for _, h := range m.Headers {
		r.headers += h.Key + "=" + string(h.Value)
	}
	r.print()
}

func (r relay) withFranzGo(ctx context.Context) error {
	options := []kgo.Opt{kgo.ConsumerGroup(relayGroup), kgo.ConsumeTopics(relayInput)}
	switch r.mode {
	case plain:
		options = []kgo.Opt{kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{relayInput: {0: kgo.NewOffset().At(r.loadPosition())}})}
	case kip848Group:
		options = append(options, kgo.ServerSideBalancer())
	case transactions:
		return r.transactWithFranzGo(ctx, append(options, kgo.TransactionalID(r.id), kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	}
	cl, err := kgo.NewClient(franzOptions(r.brokers, options...)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	for err == nil && ctx.Err() == nil {
		copies, next := franzCopies(cl.PollFetches(ctx))
		if err = cl.ProduceSync(context.WithoutCancel(ctx), copies...).FirstErr(); err == nil && r.mode == plain && len(copies) > 0 {
			err = r.savePosition(next)
		}
	}
	return err
}

func (r relay) transactWithFranzGo(ctx context.Context, options []kgo.Opt) error {
	session, err := kgo.NewGroupTransactSession(franzOptions(r.brokers, options...)...)
	if err != nil {
		return err
	}
	defer session.Close()
	for work := context.WithoutCancel(ctx); err == nil && ctx.Err() == nil; {
		copies, _ := franzCopies(session.PollFetches(ctx))
		if err = session.Begin(); err == nil {
			_, err = session.End(work, session.ProduceSync(work, copies...).FirstErr() == nil)
		}
	}
	return err
}

// franzCopies returns a relay's output for a poll, and the offset after the poll's last record.
func franzCopies(fetches kgo.Fetches) (copies []*kgo.Record, next int64) {
	fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
	for m := range fetches.RecordsAll() {
		headers := []kgo.RecordHeader{{Key: sendHeader, Value: []byte(rand.Text())}}
		copies = append(copies, &kgo.Record{Topic: relayOutput, Key: m.Key, Value: m.Value, Headers: headers})
		next = m.Offset + 1
	}
	return copies, next
}
