package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/checker"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
	"github.com/reprise-mq/reprise/histories"
)

const payloadBytes = 128

// recording is the common history of all clients of a test, with one clock.
type recording struct {
	// begun is when the recording began. The times of the history count from then.
	begun   histories.Time
	events  histories.History
	history *client.History
	// elsewhere holds the histories of clients in other processes. All histories count the time
	// from the same moment.
	elsewhere []*histories.History
	// final: reads from now on belong to the full read at the end of the test.
	final atomic.Bool
}

func newRecording() *recording {
	r := &recording{begun: processtest.Now()}
	r.history = client.NewHistory(func(e histories.Event) {
		reads := e.Op == histories.Fetch || e.Op == histories.ListOffsets
		if e.Kind == histories.Invoke && reads && r.final.Load() {
			e.Call.Final = true
		}
		e.Time = processtest.Now() - r.begun
		r.events.Append(e)
	})
	return r
}

func (r *recording) fault(name string, n *processtest.Node) {
	r.history.Note(histories.Note{Op: histories.Fault, Name: name, Target: fmt.Sprintf("node %d", n.ID)})
}

// judge checks the history. No client may be running.
func (r *recording) judge(t *testing.T) {
	t.Helper()
	processtest.Judge(t, checker.Thresholds{Operations: 1500, Acknowledged: 500, FinalRead: true}, append(r.elsewhere, &r.events)...)
}

// ack is an acknowledged record.
type ack struct {
	partition int
	offset    int64
	value     histories.Value
}

// load produces records continuously. Each producer writes to one partition. Each partition may
// have a reader.
type load struct {
	t        *testing.T
	plan     loadPlan
	pulses   []*pulse // the timing of acknowledgements, indexed by partition
	value    atomic.Int64
	unknown  atomic.Int64
	acked    [][]ack // by producer; read it only after stop
	stopping context.CancelFunc
	ended    sync.WaitGroup
}

// loadPlan configures the producers and readers that run in the background of a test.
type loadPlan struct {
	topic                 string
	producers, partitions int
	// period is the shortest time between two operations of a producer.
	period time.Duration
	// read: each partition has a reader.
	read bool
}

// startLoad starts a load with one client for each producer, and one for all readers.
func startLoad(c *cluster, r *recording, plan loadPlan) *load {
	ctx, stop := context.WithCancel(context.Background())
	l := &load{t: c.T, plan: plan, acked: make([][]ack, plan.producers), stopping: stop}
	c.T.Cleanup(l.stop)
	for range plan.partitions {
		l.pulses = append(l.pulses, newPulse())
	}
	for i := range plan.producers {
		cl := c.NewClient(client.Config{History: r.history})
		l.ended.Go(func() { l.produce(ctx, cl, i) })
	}
	if plan.read {
		readers := c.NewClient(client.Config{History: r.history})
		for i := range plan.partitions {
			l.ended.Go(func() { l.read(ctx, readers.Consume(plan.topic, int32(i), client.Earliest)) })
		}
	}
	return l
}

func (l *load) produce(ctx context.Context, cl *client.Client, producer int) {
	partition := producer % len(l.pulses)
	ticker := time.NewTicker(l.plan.period)
	defer ticker.Stop()
	for ctx.Err() == nil {
		value := histories.Value(l.value.Add(1))
		begun := l.pulses[partition].begin()
		// Do not use ctx: it ends with the load, and the last record should still get its answer.
		offset, err := cl.Produce(context.Background(), l.plan.topic, int32(partition),
			client.Record{Value: histories.Payload(value, payloadBytes)})
		l.pulses[partition].end(begun, err == nil)
		var e *client.Error
		switch {
		case err == nil:
			l.acked[producer] = append(l.acked[producer], ack{partition, offset, value})
		case errors.Is(err, client.ErrClosed):
			return // clients are closed under load only if the test has already failed
		case errors.As(err, &e) && e.Definite:
			l.t.Errorf("producer %d: refused: %v", producer, err)
		default:
			l.unknown.Add(1)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

func (l *load) read(ctx context.Context, consumer *client.Consumer) {
	for ctx.Err() == nil {
		// Errors are retried; the checker judges the results.
		_, _ = consumer.Next(ctx)
	}
}

// stop ends the load and waits for every answer.
func (l *load) stop() {
	l.stopping()
	l.ended.Wait()
}

// awaitPulse waits until every partition has acknowledged an operation that began after a given
// time.
func (l *load) awaitPulse(since time.Time) {
	l.t.Helper()
	processtest.Await(l.t, "acknowledgements on every partition", func() error {
		for i, p := range l.pulses {
			if !p.beats(since) {
				return fmt.Errorf("none on partition %d", i)
			}
		}
		return nil
	})
}

// inFlight waits until a partition has operations in flight, and returns their number.
func (l *load) inFlight(partition int) int {
	l.t.Helper()
	for limit := time.Now().Add(processtest.Patience); time.Now().Before(limit); {
		if n := l.pulses[partition].flying(); n > 0 {
			return n
		}
	}
	l.t.Fatalf("nothing is under way on partition %d", partition)
	return 0
}

// mark starts a new measurement of each partition's longest gap between acknowledgements.
func (l *load) mark() {
	for _, p := range l.pulses {
		p.mark()
	}
}

func (l *load) gaps() gaps {
	var list gaps
	for _, p := range l.pulses {
		list = append(list, p.gap())
	}
	return list
}

// gaps are the longest times without an acknowledgement, by partition.
type gaps []time.Duration

func (g gaps) longest() time.Duration { return slices.Max(g) }

func (g gaps) String() string {
	var words []string
	for _, gap := range g {
		words = append(words, fmt.Sprintf("%4d", gap.Milliseconds()))
	}
	return strings.Join(words, " ") + " ms"
}

// pulse tracks the acknowledgements of one partition.
type pulse struct {
	mu sync.Mutex
	// last is the time of the last acknowledgement. begun is when the newest acknowledged operation
	// started.
	last, begun time.Time
	longest     time.Duration
	underWay    int
}

func newPulse() *pulse { return &pulse{last: time.Now()} }

func (p *pulse) begin() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underWay++
	return time.Now()
}

func (p *pulse) end(begun time.Time, acknowledged bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.underWay--
	if !acknowledged {
		return
	}
	now := time.Now()
	p.longest = max(p.longest, now.Sub(p.last))
	p.last = now
	if begun.After(p.begun) {
		p.begun = begun
	}
}

func (p *pulse) flying() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.underWay
}

func (p *pulse) beats(since time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.begun.After(since)
}

func (p *pulse) mark() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest = 0
}

func (p *pulse) gap() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.longest, time.Since(p.last))
}

// holds returns an error if an acknowledged record is missing from a log, is there twice, or has
// another offset. It also checks the order of each producer's records.
func (l *load) holds(partition int, log []histories.Record) error {
	at := make(map[histories.Value]api.Offset, len(log))
	for i, r := range log {
		if r.Corrupt || r.Offset != api.Offset(i) {
			return fmt.Errorf("place %d has %+v", i, r)
		}
		if first, twice := at[r.Value]; twice {
			return fmt.Errorf("value %d stands at offsets %d and %d", r.Value, first, r.Offset)
		}
		at[r.Value] = r.Offset
	}
	for producer, list := range l.acked {
		before := int64(-1)
		for _, a := range list {
			if a.partition != partition {
				continue
			}
			offset, ok := at[a.value]
			if !ok || int64(offset) != a.offset {
				return fmt.Errorf("producer %d was told that value %d is at offset %d; the log has it at %d (%t)", producer, a.value, a.offset, offset, ok)
			}
			if a.offset <= before {
				return fmt.Errorf("producer %d: value %d at offset %d comes after offset %d", producer, a.value, a.offset, before)
			}
			before = a.offset
		}
	}
	return nil
}
