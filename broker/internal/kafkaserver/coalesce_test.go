package kafkaserver_test

import (
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/batch"
)

func (b *bench) produceEvery(gap time.Duration, times int) {
	w, q := b.dial(nil), produce(-1, batchOf(b.t, nil, batch.Plain{}))
	for range times {
		w.ask(q)
		time.Sleep(gap)
	}
}

func TestOnlyFrequentProducesAreCoalesced(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.shortOfCPU = true
		for _, perSecond := range []int{350, 450, 350} {
			b.produceEvery(time.Second/time.Duration(perSecond), 500)
			if how := b.Coalescing(); (how.Interval > 0) != (perSecond > 400) {
				t.Errorf("at %d produces a second: %+v", perSecond, how)
			}
		}
	})
}

func TestDelayedProducesOutliveTheirClients(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.produceEvery(0, 200)
		b.shortOfCPU, b.syncTime = true, time.Second
		frame := encode(produce(0, batchOf(t, nil, batch.Plain{})))
		for _, w := range []wire{b.dial(frame), b.dial(frame)} {
			time.Sleep(3 * time.Millisecond)
			w.send(frame)
			w.Close()
		}
		b.expectLogged("appended", 202)
		time.Sleep(2 * time.Millisecond) // virtual time begins at a multiple of the interval
		b.expectLogged("appended", 204)
	})
}

func TestManyConsumersAreCoalesced(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.shortOfCPU, b.records = true, batchOf(t, nil, batch.Plain{})
		expect := func(consumers int, want time.Duration) {
			if b.expectOpen(0, consumers); time.Duration(b.Coalescing().Interval) != want {
				t.Errorf("%d consumers: %+v, want %v", consumers, b.Coalescing(), want)
			}
		}
		var w wire
		for consumers := range 8 {
			expect(consumers, 0)
			w = b.dial(nil)
			w.ask(fetch(0, 0))
			w.ask(fetch(0, 0))
		}
		expect(8, 16*time.Millisecond)
		w.Close()
		expect(7, 0)
		b.dial(nil).ask(fetch(0, 0))
		expect(8, 16*time.Millisecond)
		b.shortOfCPU = false
		expect(8, 0)
		b.shortOfCPU = true
		time.Sleep(time.Second) // all consumers pause
		expect(8, 0)
	})
}
