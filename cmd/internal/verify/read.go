package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/histories"
)

const (
	fetchBytes = 1 << 20
	// fetchWait is how long a fetch waits for a record. Some brokers give nothing to a fetch that may not wait.
	fetchWait = 100 * time.Millisecond
)

var (
	errNoAnswer  = errors.New("the answer lacks the partition")
	decompressor = kgo.DefaultDecompressor()
)

// connectReaders spreads the partitions over several clients, because a request that waits holds up its connection.
func (r *Run) connectReaders() {
	const mostClients = 32
	all := r.partitions()
	for i, p := range all {
		if i < mostClients {
			p.reader, _ = r.connect()
		} else {
			p.reader = all[i%mostClients].reader
		}
	}
}

// readerAt returns where to send the reads of a partition. Before the load, that is the run's own client.
func (r *Run) readerAt(p *partition, broker int32) *kgo.Broker {
	return cmp.Or(p.reader, r.client).Broker(int(broker))
}

// read follows a partition, and sometimes asks for its end. It stays with a broker until that fails, because
// a former leader that still answers is what it looks for.
func (r *Run) read(p *partition) {
	next := p.first
	broker := p.leader.Load()
	r.repeat(r.config.pollInterval(), func() bool {
		var err error
		if rand.N(4) > 0 {
			_, err = r.fetch(p, broker, &next, false)
		} else {
			err = r.readEnd(p, broker)
		}
		if err != nil {
			broker = p.leader.Load()
		}
		return true
	})
}

// readFinally reads all partitions from their start, and then the offsets of the groups.
func (r *Run) readFinally() (err error) {
	const atOnce = 16
	var unfenced error
	var readers sync.WaitGroup
	var mu sync.Mutex
	turns := make(chan struct{}, atOnce)
	for _, t := range r.ledgerLast() {
		if t == r.ledger {
			unfenced = retry(r.alive, func() error { return r.fenceWriters(r.alive) })
		}
		client := r.newProducer(t)
		for _, p := range t.partitions {
			turns <- struct{}{}
			readers.Go(func() {
				failed := r.readWhole(client, p)
				mu.Lock()
				defer mu.Unlock()
				if <-turns; failed != nil && err == nil {
					err = fmt.Errorf("%s/%d: %w", p.name, p.number, failed)
				}
			})
		}
	}
	readers.Wait()
	for _, group := range r.groups {
		err = cmp.Or(err, retry(r.alive, func() error { return r.fetchOffsets(group) }))
	}
	return cmp.Or(unfenced, err, r.drainShares())
}

// ledgerLast orders the topics so that the others are read even if the ledger waits for a coordinator in vain.
func (r *Run) ledgerLast() []*topic {
	all := slices.DeleteFunc(slices.Clone(r.topics), func(t *topic) bool { return t == r.ledger })
	if r.ledger != nil {
		all = append(all, r.ledger)
	}
	return all
}

// readWhole writes a last record and reads past it, because a new leader may show an old end for a while, and
// the markers of a transaction may follow its commit. It writes another if it has waited long for that record.
func (r *Run) readWhole(client *kgo.Client, p *partition) error {
	const triesPerRecord = 25
	var last api.Offset
	next := p.first
	tries := 0
	return retry(r.alive, func() (err error) {
		if tries%triesPerRecord == 0 {
			if last, err = r.produce(client, p, p.call(histories.Produce)); err != nil {
				return fmt.Errorf("write a last record: %w", err)
			}
		}
		for tries++; ; {
			from := next
			switch answer, err := r.fetch(p, p.leader.Load(), &next, true); {
			case err != nil:
				return err
			case next > from && from < max(last+1, answer.HighWatermark): // a broker may send damaged batches for any offset
			case next <= last || next < answer.HighWatermark:
				return fmt.Errorf("readers get nothing from offset %d on, though a record was acknowledged at %d", next, last)
			default:
				if p.topic == r.log { // so that linearizable has an occasion even if the faults left the load none
					_ = r.readEnd(p, p.leader.Load()) // the history has the error
				}
				return nil
			}
		}
	})
}

// fetch reads at *next, and advances it. If the records there are deleted, it fails, and moves *next past them.
func (r *Run) fetch(p *partition, broker int32, next *api.Offset, final bool) (histories.Answer, error) {
	answer, err := r.fetchOnce(p, broker, next, final)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		const earliest = -2
		start, failed := r.listOffset(r.alive, p, broker, -1, earliest)
		if failed == nil && api.Offset(start.Offset) > *next {
			*next = api.Offset(start.Offset)
			p.trimmed.Store(true)
		}
	}
	return answer, err
}

func (r *Run) fetchOnce(p *partition, broker int32, next *api.Offset, final bool) (answer histories.Answer, err error) {
	call := p.call(histories.Fetch)
	call.Offset, call.Isolation, call.Final = *next, p.isolation, final
	complete := r.Invoke(call)
	defer func() { complete(answer, err) }()

	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = p.number, int64(*next), fetchBytes
	q := kmsg.NewPtrFetchRequest()
	q.MaxBytes, q.IsolationLevel = fetchBytes, p.level()
	// A former leader may step down while a fetch waits, so a test of linearizability also needs prompt answers.
	if final || !slices.Contains(r.config.Demands, Linearizable) || rand.N(2) == 0 {
		q.MinBytes = 1
		q.MaxWaitMillis = int32(fetchWait.Milliseconds())
	}
	q.Topics = []kmsg.FetchRequestTopic{{Topic: p.name, TopicID: *p.id.Load(), Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	response, err := q.RequestWith(r.alive, r.readerAt(p, broker))
	if err != nil {
		return answer, err
	}
	if response.ErrorCode != 0 {
		return answer, kerr.ErrorForCode(response.ErrorCode)
	}
	if len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 { // clients take that for an empty answer
		return histories.Answer{HighWatermark: histories.NoOffset, LogStart: histories.NoOffset}, nil
	}
	got := response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(got.ErrorCode); err != nil {
		return answer, err
	}
	if answer = p.decode(got, next); final && p.shared {
		for _, record := range answer.Records {
			p.stored = append(p.stored, record.Offset)
		}
	}
	return answer, nil
}

// decode turns a fetched partition into an answer, and advances *next. franz-go would hide a batch that is
// repeated or out of order, so decode passes single batches to the library.
func (p *partition) decode(got kmsg.FetchResponseTopicPartition, next *api.Offset) histories.Answer {
	answer := histories.Answer{HighWatermark: api.Offset(got.HighWatermark), LogStart: api.Offset(got.LogStartOffset)}
	if p.first > 0 && answer.LogStart <= p.first {
		answer.LogStart = histories.NoOffset // what becomes of somebody else's records is not judged
	}
	options := kgo.ProcessFetchPartitionOpts{Offset: int64(*next), KeepControlRecords: true}
	read := *next
	var aborted aborts
	if p.isolation == api.Isolation_READ_COMMITTED {
		aborted = abortsOf(&got)
		if got.LastStableOffset >= 0 {
			answer.Stable = new(api.Offset(got.LastStableOffset))
		}
	}
	for rest := got.RecordBatches; len(rest) > 0; {
		first, more, err := batch.Next(rest)
		if err != nil {
			first, more = rest, nil
		}
		got.RecordBatches, rest = first, more
		decoded, end := kgo.ProcessFetchPartition(options, &got, decompressor, nil)
		answer.Records, *next = append(answer.Records, p.recordsOf(aborted.filter(decoded.Records))...), max(*next, api.Offset(end))
		if decoded.Err != nil {
			answer.Records = append(answer.Records, histories.ParsePayload(*next, nil))
			*next++
			break
		}
	}
	if n := len(answer.Records); n > 0 {
		read = answer.Records[n-1].Offset + 1
	}
	if *next > read {
		answer.Next = *next
	}
	return answer
}

// aborts has, for each producer, the first offsets of the aborted transactions whose markers are still to come.
// They are in ascending order.
type aborts map[int64][]int64

func abortsOf(got *kmsg.FetchResponseTopicPartition) aborts {
	a := aborts{}
	for _, t := range got.AbortedTransactions {
		at, _ := slices.BinarySearch(a[t.ProducerID], t.FirstOffset)
		a[t.ProducerID] = slices.Insert(a[t.ProducerID], at, t.FirstOffset)
	}
	return a
}

// filter takes the next records of an answer, and leaves out markers and aborted records.
func (a aborts) filter(records []*kgo.Record) (visible []*kgo.Record) {
	for _, r := range records {
		firsts := a[r.ProducerID]
		aborted := r.Attrs.IsTransactional() && len(firsts) > 0 && firsts[0] <= r.Offset
		var marker kmsg.ControlRecordKey
		switch control := r.Attrs.IsControl(); {
		case !aborted && !control:
			visible = append(visible, r)
		case aborted && control && marker.ReadFrom(r.Key) == nil && marker.Type == kmsg.ControlRecordKeyTypeAbort:
			a[r.ProducerID] = firsts[1:]
		}
	}
	return visible
}

func (r *Run) readEnd(p *partition, broker int32) error {
	call := p.call(histories.ListOffsets)
	call.Spec, call.Isolation = api.OffsetSpec_LATEST, p.isolation
	complete := r.Invoke(call)
	got, err := r.listOffset(r.alive, p, broker, -1, -1)
	if err == nil && got.Offset < 0 {
		err = errors.New("the answer has no offset")
	}
	complete(histories.Answer{Offset: api.Offset(got.Offset), Term: max(got.LeaderEpoch, 0)}, err)
	return err
}

func (r *Run) askEnd(ctx context.Context, p *partition, broker int32) (api.Offset, error) {
	return r.askEndIn(ctx, p, broker, -1)
}

// askEndIn fails unless the broker leads in the given epoch. With -1, any will do.
func (r *Run) askEndIn(ctx context.Context, p *partition, broker, epoch int32) (api.Offset, error) {
	got, err := r.listOffset(ctx, p, broker, epoch, -1)
	return api.Offset(got.Offset), err
}

type listed = kmsg.ListOffsetsResponseTopicPartition

// listOffset sends one ListOffsets. A negative timestamp has a special meaning: -1 is the end.
func (r *Run) listOffset(ctx context.Context, p *partition, broker, epoch int32, timestamp int64) (listed, error) {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp, asked.CurrentLeaderEpoch = p.number, timestamp, epoch
	q := kmsg.NewPtrListOffsetsRequest()
	q.IsolationLevel, q.TimeoutMillis = p.level(), 0
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	// A broker answers the requests of a connection in turn. On a shared one, all readers would wait for each other.
	response, err := q.RequestWith(ctx, r.readerAt(p, broker))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return listed{}, cmp.Or(err, errNoAnswer)
	}
	got := response.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}

// level is the topic's isolation level in Kafka's protocol.
func (t *topic) level() int8 {
	if t.isolation == api.Isolation_READ_COMMITTED {
		return 1
	}
	return 0
}
