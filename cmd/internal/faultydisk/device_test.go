package faultydisk

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// memory is a medium. A write beyond its end finds it full.
type memory []byte

func (m memory) ReadAt(into []byte, position int64) (int, error) {
	return copy(into, m[position:]), nil
}

func (m memory) WriteAt(data []byte, position int64) (int, error) {
	if position >= int64(len(m)) {
		return 0, syscall.ENOSPC
	}
	return copy(m[position:], data), nil
}

func sectors(count int, fill byte) []byte { return bytes.Repeat([]byte{fill}, count*sectorBytes) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func give(t *testing.T, d *device, o order) Unflushed {
	t.Helper()
	answer, err := d.obey(o)
	must(t, err)
	return answer
}

func TestReadsSeeAllWritesAndTheMediumOnlyFlushedOnes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	stored := memory(sectors(32, 0))
	written := sectors(32, 0)
	flushed := sectors(32, 0)
	d := newDevice(stored, false)
	for step := range 1000 {
		position := random.Int64N(24) * sectorBytes
		data := sectors(1+random.IntN(8), byte(step))
		switch random.IntN(10) {
		case 0:
			must(t, d.flush())
			copy(flushed, written)
		case 1, 2, 3, 4:
			must(t, d.write(data, position))
			copy(written[position:], data)
		default:
			must(t, d.read(data, position))
			if !bytes.HasPrefix(written[position:], data) {
				t.Fatalf("step %d reads other data than was written", step)
			}
		}
		if !bytes.Equal(stored, flushed) {
			t.Fatalf("after step %d, the medium differs from what was flushed", step)
		}
	}
}

func TestCacheIsBounded(t *testing.T) {
	for _, data := range [][]byte{sectors(1, 1), sectors(2048, 1)} {
		stored := memory(sectors(2048, 0))
		d := newDevice(stored, true)
		fits := min(maxCachedWrites, maxCachedBytes/len(data))
		for range fits + 3 {
			must(t, d.write(data, 0))
		}
		if len(d.cache.writes) != fits || !bytes.HasPrefix(stored, data) {
			t.Errorf("the cache has %d writes of %d bytes, want %d, and the others on the medium", len(d.cache.writes), len(data), fits)
		}
	}
}

func TestSeedDrawsTheFateOfUnflushedWrites(t *testing.T) {
	const size = 64 // sectors, so many that a torn write is never whole or absent
	failPower := func(seed uint64) (memory, Unflushed) {
		stored := memory(sectors(size, 0))
		d := newDevice(stored, false)
		must(t, d.write(sectors(size, 1), 0))
		must(t, d.flush())
		must(t, d.write(sectors(size, 2), 0))
		reported := give(t, d, order{Action: cut, Seed: seed})
		must(t, errors.Join(d.write(sectors(size, 3), 0), d.flush()))
		return stored, reported
	}
	var total Unflushed
	for seed := range uint64(50) {
		stored, reported := failPower(seed)
		var kept int
		for sector := range slices.Chunk(stored, sectorBytes) {
			if bytes.Equal(sector, sectors(1, 2)) {
				kept++
			} else if !bytes.Equal(sector, sectors(1, 1)) {
				t.Fatalf("seed %d leaves a sector that is neither the flushed nor the unflushed one", seed)
			}
		}
		want := Unflushed{Torn: 1}
		switch kept {
		case 0:
			want = Unflushed{Lost: 1}
		case size:
			want = Unflushed{Kept: 1}
		}
		if reported != want {
			t.Errorf("seed %d reports %+v, but %d of %d sectors are new", seed, reported, kept, size)
		}
		if again, _ := failPower(seed); !bytes.Equal(again, stored) {
			t.Errorf("seed %d does not decide the result", seed)
		}
		total.Add(reported)
	}
	if min(total.Lost, total.Torn, total.Kept) == 0 {
		t.Errorf("a fate never occurs: %+v", total)
	}
}

func TestLyingDiskLosesItsLastSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(10) {
			stored := memory(sectors(1, 0))
			d := newDevice(stored, true)
			must(t, d.write(sectors(1, 1), 0))
			time.Sleep(lyingTime + time.Second)
			must(t, d.write(sectors(1, 2), 0))
			must(t, d.flush())
			give(t, d, order{Action: cut, Seed: seed})
			if stored[0] != 1 {
				t.Errorf("seed %d leaves write %d, want the old write 1", seed, stored[0])
			}
		}
	})
}

func TestEveryDelayEnds(t *testing.T) {
	forever := order{Action: slow, Delays: Delays{Flush: time.Hour}, Length: time.Hour}
	for name, c := range map[string]struct {
		first order
		// later is given after a second.
		later order
		want  time.Duration
	}{
		"a slow flush":         {first: order{Action: slow, Delays: Delays{Flush: 3 * time.Second}, Length: time.Hour}, want: 3 * time.Second},
		"a slow read":          {first: order{Action: slow, Delays: Delays{Read: time.Hour}, Length: time.Hour}, want: 0},
		"a short stall":        {first: order{Action: slow, Delays: forever.Delays, Length: 2 * time.Second}, want: 2 * time.Second},
		"a forgotten stall":    {first: forever, want: MaxDelay},
		"a stall that is over": {first: forever, later: order{Action: slow}, want: time.Second},
		"a power failure":      {first: forever, later: order{Action: cut}, want: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDevice(memory{}, false)
			give(t, d, c.first)
			defer time.AfterFunc(time.Second, func() { give(t, d, c.later) }).Stop()
			begun := time.Now()
			must(t, d.flush())
			if took := time.Since(begun); took != c.want {
				t.Errorf("with %s, a flush takes %v, want %v", name, took, c.want)
			}
		})
	}
}

func TestOnlyErrorsOfTheMediumBreakTheServer(t *testing.T) {
	d := newDevice(memory(sectors(1, 0)), false)
	give(t, d, order{Action: fail})
	if d.write(sectors(1, 1), 0) == nil || d.flush() == nil || d.read(sectors(1, 0), 0) != nil {
		t.Error("writes and flushes must fail, and reads must not")
	}
	give(t, d, order{Action: fail, Reads: true})
	if d.read(sectors(1, 0), 0) == nil || len(d.broken) > 0 {
		t.Error("reads must fail too, and the server must go on")
	}

	full := newDevice(memory{}, false)
	must(t, full.write(sectors(1, 1), 0))
	if full.flush() == nil || len(full.broken) == 0 {
		t.Error("a full medium must fail the flush, and end the server")
	}
}
