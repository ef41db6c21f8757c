package kafkaserver_test

import (
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/budget"
	"github.com/reprise-mq/reprise/broker/internal/kafkaserver"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// bench is a server in virtual time, on connections without buffers. It also plays the node, which has
// one batch of 1 MiB at offset 0.
type bench struct {
	*kafkaserver.Server
	t       *testing.T
	gate    *session.Gate
	log     logged
	records []byte
	// syncTime is how long a produce, the end of a transaction or the description of a group takes.
	syncTime   time.Duration
	shortOfCPU bool
	// If hasQuotas is set, the node admits each produce, and asks for a pause of throttleMs.
	hasQuotas  bool
	throttleMs int32
}

// onBench runs a test, and checks that the server's end leaves no session, memory or goroutine behind.
func onBench(t *testing.T, test func(*testing.T, *bench)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bench{t: t, records: batchOf(t, make([]byte, 1<<20), batch.Plain{})}
		b.gate = session.NewGate(b)
		b.Server = kafkaserver.New(kafkaserver.Config{
			Budgets: budget.NewSet(8 << 20), Report: func(what, _, why string) { fmt.Fprintln(&b.log, what, why) },
			ShortOfCPU: func() bool { return b.shortOfCPU }, HasQuotas: func() bool { return b.hasQuotas },
		})
		defer b.Close()
		test(t, b)
		begun := time.Now()
		if b.Close(); b.gate.Len() != 0 || b.HeldBytes() != 0 || time.Since(begun) > time.Second {
			t.Errorf("the end took %v, and left %d sessions and %d bytes", time.Since(begun), b.gate.Len(), b.HeldBytes())
		}
	})
}

func (b *bench) Lost(env.Endpoint) {}

func (b *bench) Receive(from env.Endpoint, m *api.Message, _ int) bool {
	q := m.GetRequest()
	r, wait := api.NewResponse(&api.FetchResponse{Batches: b.records, HighWatermark: 1}), time.Duration(0)
	switch await := q.GetAwaitRecords(); {
	case q.GetProduce() != nil:
		fmt.Fprintln(&b.log, "appended")
		r, wait = api.NewResponse(&api.ProduceResponse{}), b.syncTime
	case q.GetAdmit() != nil:
		r, wait = api.NewResponse(&api.AdmitResponse{}), time.Millisecond
		r.ThrottleMs = b.throttleMs
	case q.GetEndTransaction() != nil:
		wait = b.syncTime
	case q.GetDescribeGroup() != nil:
		member := &api.GroupMember{Kafka: &api.KafkaMemberInfo{Assignment: b.records}}
		r, wait = api.NewResponse(&api.DescribeGroupResponse{Mode: &api.GroupMode{Classic: true}, Members: []*api.GroupMember{member}}), b.syncTime
	case q.GetClassicBeat() != nil, q.GetClassicSync() != nil:
		r = &api.Response{}
	case await != nil:
		log := &api.AwaitRecordsResponse_Log{HighWatermark: 1, AtEnd: await.Positions[0].Offset == 1}
		r, wait = api.NewResponse(&api.AwaitRecordsResponse{Logs: []*api.AwaitRecordsResponse_Log{log}}), time.Duration(await.MaxWaitMs)*time.Millisecond
	}
	r.Id = q.Id
	time.AfterFunc(wait, func() { b.gate.Answer(from, r) })
	return true
}

// dial opens a connection, and sends bytes as far as the server takes them.
func (b *bench) dial(frames []byte) wire {
	ours, theirs := net.Pipe()
	go b.Serve(b.gate, session.Socket{Reader: theirs, Writer: theirs, Closer: theirs, Client: session.Client{Trust: func() {}}})
	go ours.Write(frames)
	synctest.Wait()
	return wire{ours, b.t}
}

func (b *bench) expectOpen(after time.Duration, want int) {
	b.t.Helper()
	time.Sleep(after)
	if synctest.Wait(); b.Connections() != want {
		b.t.Fatalf("%d connections are open, want %d", b.Connections(), want)
	}
}

func (b *bench) expectLogged(text string, want int) {
	b.t.Helper()
	if synctest.Wait(); b.log.count(text) != want {
		b.t.Errorf("the log has %q %d times, want %d", text, b.log.count(text), want)
	}
}

func TestUnusedConnectionsLiveTenMinutes(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		endless := fetch(1, 500*time.Hour)
		used := b.dial(nil)
		b.dial(nil)
		b.dial(encode(produce(-1, b.records))[:1<<19])
		b.dial(encode(fetch(0, 0)))
		b.dial(encode(endless, endless, endless)).Close() // the server cannot read as far as the end
		b.expectOpen(10*time.Minute-time.Second, 5)
		used.ask(&kmsg.ApiVersionsRequest{})
		b.expectOpen(10*time.Minute-time.Second, 1)
		b.expectOpen(time.Second, 0)
		b.expectLogged("is closed", 0)
	})
}

func TestWaitingIsNotIdle(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		w := b.dial(nil)
		w.ask(fetch(1, 25*time.Minute))
		b.expectOpen(9*time.Minute, 1)
		w.send(encode(fetch(1, time.Hour)))
		w.Close()
		b.expectOpen(time.Second, 0)
	})
}

func TestProducesOutliveTheirClient(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.dial(encode(fetch(1, 5*time.Second), produce(0, b.records))).Close()
		b.expectOpen(5*time.Second, 0)
		b.expectLogged("appended", 1)
	})
}

func TestBadConnectionsGetOneLine(t *testing.T) {
	good := &kmsg.ApiVersionsRequest{}
	for bad, why := range map[string]string{
		"\x7f\xff\xff\xff":                 "claims 2147483647 bytes",
		"\x00\x00\x00\x20\x03\xe7\x00\x00": "request 999",
		"\x00\x00":                         "in the middle of a request",
		string(encode(metadata())[:12]):    "in the middle of a request",

		"\x00\x00\x00\x0a\x00\x03\x00\x04\x00\x00\x00\x01\x00\x00": "is malformed",
	} {
		onBench(t, func(t *testing.T, b *bench) {
			w := b.dial(append(encode(good), bad...))
			w.receive(good)
			w.Close()
			b.expectOpen(0, 0)
			b.expectLogged(why, 1)
			b.expectLogged("is closed", 1)
		})
	}
}

func TestReadyAnswersLeaveAtShutdown(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		q := fetch(0, 0)
		w := b.dial(encode(q))
		b.dial(encode(q))
		b.dial(encode(fetch(1, time.Hour)))
		go b.Close()
		b.expectOpen(time.Second/2, 2)
		if !slices.Equal(fetched(w.receive(q)), b.records) {
			t.Error("the answer is damaged")
		}
		b.expectOpen(time.Second/2, 0)
	})
}

func TestHalfSentRequestsStarveNobody(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		q, known := produce(-1, b.records), b.dial(nil)
		known.ask(q)
		half := encode(q)[:1<<19]
		for range 200 {
			b.dial(half)
		}
		begun := time.Now()
		if known.ask(q); time.Since(begun) > 0 || b.HeldBytes() > 3<<20 {
			t.Errorf("a known producer waits %v, and %d bytes are held", time.Since(begun), b.HeldBytes())
		}
		if b.dial(nil).ask(q); time.Since(begun) > 3*time.Second {
			t.Errorf("a new producer waits %v", time.Since(begun))
		}
		b.expectOpen(5*time.Minute, 2+2) // nobody waits for the memory of the last two
		b.expectLogged("holds memory", 198)
	})
}

func TestUnreadAnswersStarveNobody(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		q, known := fetch(0, 0), b.dial(nil)
		for range 8 {
			known.ask(q)
		}
		for range 200 {
			b.dial(encode(q, q, q, q, q))
		}
		w, begun := b.dial(nil), time.Now()
		if len(fetched(known.ask(q))) == 0 {
			t.Error("a known consumer gets no records")
		}
		if first := fetched(w.ask(q)); len(first) > 0 || b.HeldBytes() > 6<<20 {
			t.Errorf("%d bytes are fetched, and %d are held", len(first), b.HeldBytes())
		}
		if second := fetched(w.ask(q)); !slices.Equal(second, b.records) || time.Since(begun) > 3*time.Second {
			t.Errorf("%d bytes are fetched after %v", len(second), time.Since(begun))
		}
	})
}

func TestASlowDiskClosesNoConnection(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.syncTime = 10 * time.Second
		frame := encode(produce(-1, b.records))
		for range 10 {
			b.dial(frame)
		}
		b.expectLogged("appended", 2)
		b.expectOpen(time.Minute, 10)
		b.expectLogged("appended", 10)
	})
}

func TestATrickleIsAStall(t *testing.T) {
	for step, appended := range map[int]int{1: 1, 64 << 10: 2} {
		onBench(t, func(t *testing.T, b *bench) {
			frame := encode(produce(-1, batchOf(t, make([]byte, 2<<20), batch.Plain{})))
			slow := b.dial(frame[:1<<20])
			b.dial(frame)
			for piece := range slices.Chunk(frame[1<<20:], step) {
				time.Sleep(time.Second / 4)
				if _, err := slow.Write(piece); err != nil {
					break
				}
			}
			b.expectOpen(time.Second, appended)
			b.expectLogged("appended", appended)
		})
	}
}

func TestCoordinatorLearnsOfACloseAtOnce(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.syncTime = time.Second
		check(t, b.dial(encode(&kmsg.EndTxnRequest{TransactionalID: "x"})).Close())
		if synctest.Wait(); b.gate.Len() != 0 {
			t.Error("the session outlasts its connection")
		}
	})
}
