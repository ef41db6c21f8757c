package kafkaserver_test

import (
	"io"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/batch"
)

func TestSteadyReaderStaysWhileOthersWait(t *testing.T) {
	onBench(t, func(t *testing.T, b *bench) {
		b.records = batchOf(t, make([]byte, 8e6), batch.Plain{})
		q := fetch(0, 0)
		steady, waiting := b.dial(encode(q)), b.dial(encode(q))
		waiting.receive(q)
		go waiting.Write(encode(q))
		read := func(times int, pause time.Duration) {
			const bytesPerMillisecond = 400
			for range times {
				time.Sleep(pause)
				_, err := io.CopyN(io.Discard, steady, bytesPerMillisecond*pause.Milliseconds())
				check(t, err)
			}
		}
		read(50, 100*time.Millisecond)
		read(4, 3*time.Second) // as through large buffers
		b.expectOpen(0, 2)
		b.expectOpen(5200*time.Millisecond, 1)
		b.expectLogged("holds memory", 1)
	})
}
