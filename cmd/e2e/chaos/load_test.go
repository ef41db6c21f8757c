package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

const (
	payloadBytes = 128
	// enoughOperations is the least that a test of three nodes must record.
	enoughOperations = 1500
)

// load is Go clients that produce continuously over gRPC, and their history.
type load struct {
	loadPlan
	cluster *cluster
	history *client.History
	// parts has the events of history, and then those of other processes. All count the time from zero.
	parts []*histories.History
	zero  histories.Time
	// final: reads from now on belong to the full read at the end of the test.
	final          atomic.Bool
	value, unknown atomic.Int64
	// stop ends the load and waits for every answer.
	stop func()

	mu     sync.Mutex
	acked  []ack
	pulses []pulse // by partition
}

type loadPlan struct {
	topic                 string
	producers, partitions int
	// period is the shortest time between two operations of a producer.
	period time.Duration
	// read: each partition has a reader.
	read bool
}

// ack is an acknowledged record.
type ack struct {
	partition int
	offset    int64
	value     histories.Value
}

// pulse tracks the acknowledgements of one partition.
type pulse struct {
	// last is the time of the last acknowledgement, and sent is when its operation began.
	last, sent time.Time
	longestGap time.Duration
	underWay   atomic.Int64
}

// startLoad creates the topic. It starts one client for each producer, and one for all readers.
func startLoad(c *cluster, plan loadPlan) *load {
	c.Command("topic", "create", plan.topic, "--partitions", fmt.Sprint(plan.partitions), "--replicas", fmt.Sprint(len(c.Nodes)))
	events := &histories.History{}
	l := &load{loadPlan: plan, cluster: c, parts: []*histories.History{events}, zero: processtest.Now(), pulses: make([]pulse, plan.partitions)}
	l.history = client.NewHistory(func(e histories.Event) {
		if e.Kind == histories.Invoke && (e.Op == histories.Fetch || e.Op == histories.ListOffsets) {
			e.Call.Final = l.final.Load()
		}
		e.Time = processtest.Now() - l.zero
		events.Append(e)
	})
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	l.stop = func() { cancel(); workers.Wait() }
	c.T.Cleanup(l.stop)
	for i := range plan.producers {
		cl := l.newClient()
		workers.Go(func() { l.produce(ctx, cl, i%plan.partitions) })
	}
	if plan.read {
		readers := l.newClient()
		for i := range int32(plan.partitions) {
			workers.Go(func() {
				for consumer := readers.Consume(plan.topic, i, client.Earliest); ctx.Err() == nil; {
					_, _ = consumer.Next(ctx) // the checker judges the results
				}
			})
		}
		workers.Go(func() {
			for range readers.Read(ctx, plan.topic, client.ReadOptions{}) {
			}
			_ = readers.Close(context.Background()) // or a fetch may end while the history is judged
		})
	}
	return l
}

func (l *load) newClient() *client.Client {
	return l.cluster.NewClient(client.Config{History: l.history})
}

func (l *load) produce(ctx context.Context, cl *client.Client, partition int) {
	p := &l.pulses[partition]
	for tick := time.Tick(l.period); ctx.Err() == nil; <-tick {
		value, sent := histories.Value(l.value.Add(1)), time.Now()
		p.underWay.Add(1)
		// Do not use ctx: it ends with the load, and the last record should still get its answer.
		offset, err := cl.Produce(context.Background(), l.topic, int32(partition), client.Record{Value: histories.Payload(value, payloadBytes)})
		p.underWay.Add(-1)
		var e *client.Error
		switch {
		case err == nil:
			l.mu.Lock()
			l.acked = append(l.acked, ack{partition, offset, value})
			p.longestGap, p.last, p.sent = max(p.longestGap, time.Since(p.last)), time.Now(), sent
			l.mu.Unlock()
		case errors.Is(err, client.ErrClosed):
			return // clients are closed under load only if the test has already failed
		case errors.As(err, &e) && e.Definite:
			l.cluster.T.Errorf("partition %d: refused: %v", partition, err)
		default:
			l.unknown.Add(1)
		}
	}
}

// awaitPulse waits until every partition has acknowledged an operation that began after the call.
func (l *load) awaitPulse() {
	l.cluster.T.Helper()
	since := time.Now()
	processtest.Await(l.cluster.T, "acknowledgements on every partition", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for i := range l.pulses {
			if !l.pulses[i].sent.After(since) {
				return fmt.Errorf("none on partition %d", i)
			}
		}
		return nil
	})
}

// inFlight waits until a partition has operations in flight, and returns their number.
func (l *load) inFlight(partition int) (n int64) {
	for begun := time.Now(); n == 0; n = l.pulses[partition].underWay.Load() {
		if time.Since(begun) > processtest.Patience {
			l.cluster.T.Fatalf("nothing is under way on partition %d", partition)
		}
	}
	return n
}

// takeGaps returns each partition's longest time without an acknowledgement since the previous call.
func (l *load) takeGaps() (gaps []time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.pulses {
		p := &l.pulses[i]
		gaps, p.longestGap = append(gaps, p.longestGap.Round(time.Millisecond)), 0
	}
	return gaps
}

// judge makes the final read of a stopped load, and checks a history of at least so many operations.
// It returns the log of each partition.
func (l *load) judge(operations int) (logs [][]histories.Record) {
	l.final.Store(true)
	cl := l.newClient()
	for i := range l.partitions {
		logs = append(logs, processtest.ReadAll(l.cluster.T, cl, l.topic, i))
	}
	if err := cl.Close(context.Background()); err != nil {
		l.cluster.T.Error(err)
	}
	processtest.Judge(l.cluster.T, checker.Thresholds{Operations: operations, Acknowledged: operations / 3, FinalRead: true}, l.parts...)
	return logs
}
