package kafkaserver_test

import (
	"bytes"
	"encoding/binary"
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/server"
)

// limitGrowth returns a function that fails the test if the live memory of the process, with node and
// clients, has grown by more than the limit since now.
func limitGrowth(t *testing.T, limitMiB int) func() {
	live := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc+m.StackInuse) >> 20
	}
	before, peak := live(), 0
	t.Cleanup(func() { t.Logf("memory grew by %d MiB at most", peak) })
	return func() {
		t.Helper()
		if peak = max(peak, live()-before); peak > limitMiB {
			t.Fatalf("memory has grown by %d MiB, want %d at most", peak, limitMiB)
		}
	}
}

// bomb is a codec whose output unpacks to 10 GiB of valid records, each with a value of zeros.
type bomb struct{ batch.Plain }

const bombRecords, bombValueBytes = 10 << 10, 1 << 20

func (bomb) ID() batch.Compression { return batch.Zstd }

// Compress writes a zstd frame. A block of zeros takes four bytes for 128 KiB.
func (bomb) Compress(dst, _ []byte) []byte {
	const header, zeros, last = "\x28\xb5\x2f\xfd\x00\x38", "\x02\x00\x10\x00", "\x01\x00\x00"
	raw := func(b ...byte) []byte { return append([]byte{byte(len(b) << 3), 0, 0}, b...) }
	value, noHeaders := bytes.Repeat([]byte(zeros), bombValueBytes/(128<<10)), raw(0)
	dst = append(dst, header...)
	for offset := range int64(bombRecords) {
		var fields []byte
		for _, n := range []int64{0, 0, offset, -1, bombValueBytes} { // attributes, time, offset, key, value
			fields = binary.AppendVarint(fields, n)
		}
		length := binary.AppendVarint(nil, int64(len(fields)+bombValueBytes+1))
		dst = append(dst, slices.Concat(raw(append(length, fields...)...), value, noHeaders)...)
	}
	return append(dst, last...)
}

func TestTenThousandBadConnections(t *testing.T) {
	const messageTooLarge, linesPerMinute = 10, 256
	packed, err := batch.Encode(make([]batch.Record, bombRecords), batch.NoProducer, bomb{})
	if err != nil || len(packed) > 1e6 {
		t.Fatalf("the bomb must be below max.message.bytes: %d bytes, error %v", len(packed), err)
	}
	at, log := startNode(t, func(*server.Config) {})
	good, random, noise := dial(t, at).createTopic(), prng.New(1), make([]byte, 200)
	whole, huge := encode(produce(-1, noise)), produce(-1, packed)
	measure, goroutines, begun := limitGrowth(t, 64), runtime.NumGoroutine(), time.Now()
	for i := range 10_000 {
		random.Read(noise)
		w := dial(t, at)
		if i%500 == 0 {
			if code := produced(w.ask(huge)).ErrorCode; code != messageTooLarge {
				t.Fatalf("a batch of 10 GiB gets code %d", code)
			}
			check(t, good.SetDeadline(time.Now().Add(patience)))
			good.roundTrip(100)
			measure()
		}
		w.send([][]byte{
			noise,
			slices.Concat(whole[:14], noise, noise),    // a produce of random bytes
			whole[:len(whole)/2],                       // half a request
			[]byte("\x7f\xff\xff\xff"),                 // 2 GiB
			[]byte("\x06\x40\x00\x00\x00\x00\x00\x07"), // 100 MiB, which a produce may have
		}[i%5])
		w.Conn.(*net.TCPConn).CloseWrite()
		w.expectEnd()
		w.Close()
	}
	await(t, "the end of the goroutines", func() bool { return runtime.NumGoroutine() < goroutines+50 })
	measure()
	lines := log.count("a Kafka connection is closed")
	if most := linesPerMinute * (1 + int(time.Since(begun).Minutes())); lines < 4 || lines > most {
		t.Errorf("the log has %d lines about them, want 4 to %d", lines, most)
	}
}

// Without budgets, these clients would hold more than 1 GiB.
func TestManyStalledClientsAtOnce(t *testing.T) {
	at, log := startNode(t, func(*server.Config) {})
	good := dial(t, at).createTopic()
	good.roundTrip(slices.Repeat([]int{1e6}, 8)...)
	half, unread := encode(produce(-1, make([]byte, 8e6)))[:40<<10], bytes.Repeat(encode(fetch(0, 0)), 10)
	measure := limitGrowth(t, 100)
	for range 100 {
		dial(t, at).send(half)
	}
	for range 40 {
		dial(t, at).send(unread)
	}
	await(t, "an eviction", func() bool {
		time.Sleep(100 * time.Millisecond)
		measure()
		return log.count("holds memory") > 0
	})
	dial(t, at).roundTrip(100)
	good.roundTrip(1e6)
	measure()
}
