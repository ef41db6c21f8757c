package verify

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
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
	// patience is how long a provocation repeats a request, before its client gives up and begins another.
	patience = 2 * requestTimeout
	// busyPause follows CONCURRENT_TRANSACTIONS, by which Kafka asks to wait for the markers of a transaction.
	busyPause = 20 * time.Millisecond
)

// link sends single requests on connections of its own, and repeats none by itself. So a request on a second link
// is a retry on a new connection, and a request that is held back for a link arrives late on an old one.
type link struct {
	run    *Run
	client *kgo.Client
	// coordinators has those that have answered last. Only the goroutine that sends uses it.
	coordinators map[coordinated]int32

	mu    sync.Mutex
	conns []net.Conn
	// cutAfter is the kind of request after which the connections are closed, or nil.
	cutAfter *kmsg.Key
}

// coordinated is a group or a transactional id, as FindCoordinator names it.
type coordinated struct {
	kind int8
	name string
}

func groupNamed(name string) coordinated    { return coordinated{0, name} }
func transactorNamed(id string) coordinated { return coordinated{1, id} }

func (r *Run) newLink() *link {
	l := &link{run: r, coordinators: map[coordinated]int32{}}
	l.client, _ = r.connect(kgo.WithHooks(l))
	return l
}

// OnBrokerConnect is a hook of franz-go.
func (l *link) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.conns = append(l.conns, conn)
	}
}

// OnBrokerDisconnect is a hook of franz-go.
func (l *link) OnBrokerDisconnect(_ kgo.BrokerMetadata, conn net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(c net.Conn) bool { return c == conn })
}

// OnBrokerWrite is a hook of franz-go, which calls it before it reads the answer.
func (l *link) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	var doomed []net.Conn
	l.mu.Lock()
	if l.cutAfter != nil && l.cutAfter.Int16() == key {
		doomed = slices.Clone(l.conns)
	}
	l.mu.Unlock()
	for _, conn := range doomed {
		_ = conn.Close() // it may be closed already
	}
}

// cut calls send, and closes the connections as soon as a request of the given kind is written. The broker may
// still serve that request, even after its retry.
func (l *link) cut(key kmsg.Key, send func()) {
	set := func(to *kmsg.Key) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.cutAfter = to
	}
	set(&key)
	defer set(nil)
	send()
}

// capped keeps a request at or below a version, because later ones have other rules, or name topics by their ids.
type capped struct {
	kmsg.Request
	version int16
}

func (c capped) MaxVersion() int16 { return c.version }

// askBroker sends a request once.
func askBroker[R kmsg.Response](ctx context.Context, l *link, broker int32, q kmsg.Request) (answer R, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*patience) // a JoinGroup may wait for a session to end
	defer cancel()
	response, err := l.client.Broker(int(broker)).Request(ctx, q)
	if err != nil {
		return answer, err
	}
	answer, ok := response.(R)
	if !ok {
		return answer, errNoAnswer
	}
	return answer, nil
}

// askCoordinator sends a request once. The function code returns the error code of an answer.
func askCoordinator[R kmsg.Response](
	ctx context.Context, l *link, of coordinated, q kmsg.Request, code func(R) int16,
) (answer R, err error) {
	broker, err := l.coordinator(of)
	if err != nil {
		return answer, err
	}
	answer, err = askBroker[R](ctx, l, broker, q)
	if err == nil {
		err = kerr.ErrorForCode(code(answer))
	}
	if mayPass(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
		delete(l.coordinators, of)
	}
	return answer, err
}

func (l *link) coordinator(of coordinated) (int32, error) {
	if broker, known := l.coordinators[of]; known {
		return broker, nil
	}
	ctx, cancel := context.WithTimeout(l.run.provoking, requestTimeout)
	defer cancel()
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.CoordinatorType, q.CoordinatorKey = of.kind, of.name
	found, err := q.RequestWith(ctx, l.client)
	if err == nil {
		err = kerr.ErrorForCode(found.ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	l.coordinators[of] = found.NodeID
	return found.NodeID, nil
}

// mayPass reports whether the same request may succeed later.
func mayPass(err error) bool {
	refusal, refused := errors.AsType[*kerr.Error](err)
	if refused {
		return refusal.Retriable || refusal == kerr.ConcurrentTransactions
	}
	return err != nil
}

// insist repeats a request while its error may pass, as any client does.
func (r *Run) insist(send func() error) error {
	for begun := time.Now(); ; {
		err := send()
		wait := retryPause
		if errors.Is(err, kerr.ConcurrentTransactions) {
			wait = busyPause
		}
		if !mayPass(err) || time.Since(begun) > patience || !r.pause(wait) {
			return err
		}
	}
}

// producerID is a producer id with its epoch.
type producerID struct {
	id    int64
	epoch int16
}

var errNoIdentity = errors.New("the answer has no valid producer id and epoch")

func identityOf(id int64, epoch int16) (producerID, error) {
	if id < 0 || epoch < 0 {
		return producerID{}, errNoIdentity
	}
	return producerID{id, epoch}, nil
}

func (i producerID) at(sequence api.Sequence, transactional bool) batch.Producer {
	return batch.Producer{
		ID: api.ProducerID(i.id), Epoch: api.Epoch(i.epoch), Sequence: sequence, Transactional: transactional,
	}
}

// newIdentity asks for the id of an idempotent producer.
func (l *link) newIdentity() (producerID, error) {
	ctx, cancel := context.WithTimeout(l.run.provoking, requestTimeout)
	defer cancel()
	q := kmsg.NewPtrInitProducerIDRequest()
	q.TransactionTimeoutMillis = math.MaxInt32
	given, err := q.RequestWith(ctx, l.client)
	if err == nil {
		err = kerr.ErrorForCode(given.ErrorCode)
	}
	if err != nil {
		return producerID{}, err
	}
	return identityOf(given.ProducerID, given.ProducerEpoch)
}

// produce sends a batch once, to the partition's leader.
func (l *link) produce(p *partition, data []byte, transactor *string, version int16) (histories.Answer, error) {
	answer := histories.Answer{LogStart: histories.NoOffset}
	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TransactionID, q.TimeoutMillis = -1, transactor, int32(requestTimeout.Milliseconds())
	q.Topics = []kmsg.ProduceRequestTopic{{
		Topic: p.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.number, Records: data}},
	}}
	response, err := askBroker[*kmsg.ProduceResponse](l.run.alive, l, p.leader.Load(), capped{q, version})
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return answer, cmp.Or(err, errNoAnswer)
	}
	got := response.Topics[0].Partitions[0]
	answer.Offset = api.Offset(got.BaseOffset)
	return answer, kerr.ErrorForCode(got.ErrorCode)
}
