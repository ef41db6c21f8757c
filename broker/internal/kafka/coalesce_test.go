package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// coalescingClient returns a connection to the leader of "orders", which is short of CPU. Its wall clock
// stands just past a multiple of the interval, so every delay is long.
func coalescingClient(t *testing.T, fetches bool) *testClient {
	c := newTestCluster(t)
	return c.connect(c.createTopic("orders", 1).node, Config{Coalescing: func() Coalescing { return NewCoalescing(1, fetches) }})
}

// sendDelayed sends a request, and reports whether the gateway keeps anything from the node.
func (k *testClient) sendDelayed(q kmsg.Request) bool {
	k.send(q)
	return len(k.conn.unsent) > 0
}

func TestDelaysEndTogetherAtAllNodes(t *testing.T) {
	for wall := env.Time(0); wall < 50*env.Millisecond; wall += 250 * env.Microsecond {
		for _, how := range []Coalescing{NewCoalescing(wall, false), NewCoalescing(wall, true)} {
			if d := how.delay(0); d < 0 || d >= how.Interval || (wall+d)%coalescingInterval != 0 {
				t.Fatalf("%+v delays by %d", how, d)
			}
		}
	}
}

func TestDelaysLastWhileAProducerKeepsSending(t *testing.T) {
	k := coalescingClient(t, false)
	var next int64
	receiveAll := func() {
		for ; len(k.sent) > 0; next++ {
			if p := receive[*kmsg.ProduceResponse](k).Topics[0].Partitions[0]; p.ErrorCode != codeNone || p.BaseOffset != next {
				t.Fatalf("produce %d: %+v", next, p)
			}
		}
	}
	waitingRounds := func() (delayed int) {
		for range 2 * maxCredit {
			if k.send(produceBytes(0, 1)); k.sendDelayed(produceBytes(0, 1)) {
				delayed++
			}
			receiveAll()
			k.cluster.Run(5 * env.Millisecond) // the client lingers
		}
		return delayed
	}
	if n := waitingRounds(); n != 0 {
		t.Errorf("callers that wait are delayed %d times", n)
	}
	k.conn.coalescer.credit = lateCredit // as after one slow answer
	for range 200 {
		k.send(produceBytes(0, 1))
		k.cluster.Run(5 * env.Millisecond)
	}
	receiveAll()
	if n := waitingRounds(); n < maxCredit/2 || n > maxCredit {
		t.Errorf("after a steady stream, callers that wait are delayed %d times", n)
	}
}

func TestWhatEndsADelayOfProduces(t *testing.T) {
	const due = 8 * env.Millisecond
	transactional := produceBytes(0, 1)
	transactional.TransactionID = new("t")
	send := func(q kmsg.Request, times int) func(*Conn) {
		return func(c *Conn) {
			for range times {
				c.Receive(replyTime, frameOf(q, 0))
			}
		}
	}
	for name, end := range map[string]func(*Conn){
		"time":          func(c *Conn) { c.Wake(due) },
		"large batch":   send(produceBytes(0, maxCoalescedBytes), 1),
		"full window":   send(produceBytes(0, 8<<10), 4),
		"many requests": send(produceBytes(0, 1), maxExchanges-3),
		"end of the shortage": func(c *Conn) {
			c.cfg.Coalescing = func() Coalescing { return Coalescing{} }
			send(produceBytes(0, 1), 1)(c)
		},
		"transaction":     send(transactional, 1),
		"another request": send(fetchFrom(0, 0), 1),
		"quota":           func(c *Conn) { c.Admit(replyTime, frameOf(produceBytes(0, 1), 0), 100) },
	} {
		c := NewConn(Config{Coalescing: func() Coalescing { return NewCoalescing(replyTime, false) }})
		c.Receive(0, frameOf(produceBytes(0, 1), 0))
		send(produceBytes(1, 1), 2)(c)
		if out := c.Take(); len(out.Requests) != 1 || out.WakeAt != due {
			t.Fatalf("before the end: %+v", out)
		}
		end(c)
		if out := c.Take(); len(out.Requests) < 2 || out.Requests[0].GetProduce().GetPartition() != 1 || out.WakeAt == due {
			t.Errorf("%s: %+v", name, out)
		}
	}
}

func TestProducerWithAQuotaIsNotDelayed(t *testing.T) {
	c, frame := NewConn(Config{Coalescing: func() Coalescing { return NewCoalescing(1, false) }}), frameOf(produceBytes(0, 1), 0)
	for now := env.Time(0); now < 3*replyTime; now += replyTime {
		c.Admit(now, frame, len(frame))
		c.Answer(now, &api.Response{Id: c.Take().Requests[0].Id})
		if c.Receive(now, frame); len(c.Take().Requests) != 1 {
			t.Fatalf("the produce at %d is delayed", now)
		}
	}
}

func TestOnlyFetchesAtTheEndOfTheLogAreDelayed(t *testing.T) {
	for name, c := range map[string]struct {
		bytes            int
		change           func(*kmsg.FetchRequest)
		fetches, delayed bool
	}{
		"at the end":    {1, func(*kmsg.FetchRequest) {}, true, true},
		"few consumers": {1, func(*kmsg.FetchRequest) {}, false, false},
		"large answer":  {maxCoalescedBytes, func(*kmsg.FetchRequest) {}, true, false},
		"behind":        {1, func(q *kmsg.FetchRequest) { q.Topics[0].Partitions[0].PartitionMaxBytes = 1 }, true, false},
		"idle":          {1, func(q *kmsg.FetchRequest) { q.Topics[0].Partitions[0].FetchOffset = 2 }, true, false},
		"short wait":    {1, func(q *kmsg.FetchRequest) { q.MaxWaitMillis = 10 }, true, false},
		"no minimum":    {1, func(q *kmsg.FetchRequest) { q.MinBytes = 0 }, true, false},
	} {
		k, q := coalescingClient(t, c.fetches), fetchFrom(0, 0)
		for range 2 {
			roundTrip[*kmsg.ProduceResponse](k, produceBytes(0, c.bytes))
		}
		c.change(q)
		want := fetchedCounts(roundTrip[*kmsg.FetchResponse](k, q))
		if delayed, got := k.sendDelayed(q), fetchedCounts(receive[*kmsg.FetchResponse](k)); delayed != c.delayed || got != want {
			t.Errorf("%s: delayed: %v; %v records, want %v", name, delayed, got, want)
		}
	}
}

func TestDelayCountsAsPartOfAFetchsWait(t *testing.T) {
	k := coalescingClient(t, true)
	roundTrip[*kmsg.ProduceResponse](k, produceBytes(0, 1))
	roundTrip[*kmsg.FetchResponse](k, fetchFrom(0, 0))
	q := fetchFrom(1, 0)
	if !k.sendDelayed(q) {
		t.Fatal("the fetch is not delayed")
	}
	if wait := k.conn.unsent[0].request.GetAwaitRecords().GetMaxWaitMs(); wait != q.MaxWaitMillis-8 {
		t.Errorf("after 8 of %d ms, the node is asked to wait %d", q.MaxWaitMillis, wait)
	}
}

func TestPipelineIsDeeperForLargerProduces(t *testing.T) {
	for bytes, want := range map[int]int{100: maxExchanges, deepBytes: maxCalls, 1<<20 - 1000: maxHeldBytes>>20 + 1} {
		c := NewConn(Config{})
		frame := frameOf(produceBytes(0, bytes), 0)
		for c.HasRoom() && c.Unanswered() <= want {
			c.Receive(0, frame)
		}
		if c.Unanswered() != want {
			t.Errorf("a connection takes %d produces of %d bytes, want %d", c.Unanswered(), bytes, want)
		}
	}
}
