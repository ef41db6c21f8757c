// Package seeded tests the overlay's runtime. It imports only the standard library, so it builds quickly.
package seeded

import (
	"context"
	cryptorand "crypto/rand"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"math"
	oldrand "math/rand"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func run(t *testing.T, seed uint64, f func()) {
	any(new(runtime.Frames)).(interface{ SeedNextBubble(uint64, string) }).SeedNextBubble(seed, "")
	synctest.Test(t, func(*testing.T) { f() })
}

func together(n int, f func(int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { f(i) })
	}
	all.Wait()
}

func table[K comparable](key func(int) K) map[K]int {
	m := map[K]int{}
	for i := range 1500 {
		m[key(i)] = i
	}
	return m
}

func visit[K comparable](m map[K]int, note func(int)) {
	for _, v := range m {
		note(v)
	}
}

var older = table(func(i int) string { return fmt.Sprint(i) })

var sources = map[string]func(note func(int)){
	"goroutines": func(note func(int)) {
		together(100, func(i int) {
			note(i + len(make([]byte, 100_000+i))) // keeps the garbage collector busy
			runtime.Gosched()
			note(i)
		})
	},
	"timers": func(note func(int)) {
		together(30, func(i int) {
			select {
			case <-time.After(time.Second):
				note(i)
			case <-time.After(time.Second):
				note(-i)
			}
		})
	},
	"select": func(note func(int)) {
		a, b := make(chan int, 50), make(chan int, 50)
		for i := range 50 {
			select {
			case a <- i:
				note(i)
			case b <- i:
			}
		}
	},
	"contexts": func(note func(int)) {
		ctx, cancel := context.WithCancel(context.Background())
		for i := range 50 {
			context.AfterFunc(ctx, func() { note(i) })
		}
		cancel()
		synctest.Wait()
	},
	"coroutines": func(note func(int)) {
		together(20, func(i int) {
			next, stop := iter.Pull(func(yield func(int) bool) { time.Sleep(time.Second); yield(i) })
			defer stop()
			v, _ := next()
			note(v)
		})
	},
	"threads":      func(note func(int)) { together(10, func(i int) { runtime.LockOSThread(); time.Sleep(1); note(i) }) },
	"map":          func(note func(int)) { visit(table(func(i int) int { return i }), note) },
	"older-map":    func(note func(int)) { visit(older, note) },
	"pointer-keys": func(note func(int)) { visit(table(func(i int) *int { return &i }), note) },
	"rand":         func(note func(int)) { note(oldrand.Int()) },
	"rand-v2":      func(note func(int)) { note(rand.Int()) },
	"crypto":       func(note func(int)) { note(int(cryptorand.Text()[0])<<8 + int(cryptorand.Text()[1])) },
}

// shared makes parallel runs wait for each other.
var shared sync.Mutex

func TestOrderFollowsTheSeed(t *testing.T) {
	for name, source := range sources {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			traces := map[string]bool{}
			for i := range uint64(30) {
				h := sha256.New()
				run(t, i%3, func() {
					source(func(v int) {
						shared.Lock()
						defer shared.Unlock()
						fmt.Fprintln(h, v, time.Now().UnixNano())
					})
				})
				traces[string(h.Sum(nil))] = true
			}
			if len(traces) != 3 {
				t.Errorf("3 seeds have %d traces", len(traces))
			}
			for trace := range traces {
				fmt.Printf("TRACE %s %x\n", name, trace)
			}
		})
	}
}

func takes(t *testing.T, want time.Duration, f func()) {
	run(t, 1, func() {
		start := time.Now()
		if f(); time.Since(start) != want {
			t.Errorf("it took %v of virtual time, want %v", time.Since(start), want)
		}
	})
}

func hold(l sync.Locker, d time.Duration) {
	l.Lock()
	defer l.Unlock()
	time.Sleep(d)
}

func TestTimePassesDuringAWaitForTheRun(t *testing.T) {
	var rw sync.RWMutex
	for l, want := range map[sync.Locker]time.Duration{new(sync.Mutex): 5, &rw: 5, rw.RLocker(): 1} {
		takes(t, want, func() { together(5, func(int) { hold(l, 1) }) })
	}
	// The writer waits for the first reader, and the later readers for the writer.
	lockers := []sync.Locker{rw.RLocker(), &rw, rw.RLocker(), rw.RLocker()}
	takes(t, 30, func() { together(4, func(i int) { time.Sleep(time.Duration(i)); hold(lockers[i], 10) }) })
}

func TestTimeStandsStillDuringAWaitForAnOutsider(t *testing.T) {
	var mu sync.Mutex
	var rw sync.RWMutex
	for outer, inner := range map[sync.Locker]sync.Locker{&mu: &mu, &rw: rw.RLocker(), rw.RLocker(): &rw} {
		outer.Lock()
		time.AfterFunc(30*time.Millisecond, outer.Unlock)
		takes(t, 0, func() {
			defer time.AfterFunc(time.Hour, func() {}).Stop()
			together(3, func(int) { hold(inner, 0) })
		})
	}
}

func TestRunsShareAMutex(t *testing.T) {
	var rw sync.RWMutex
	together(8, func(int) {
		takes(t, 201, func() {
			together(200, func(int) { hold(&rw, 1) })
			together(200, func(int) { hold(rw.RLocker(), 1) })
		})
	})
}

func TestTryLock(t *testing.T) {
	run(t, 1, func() {
		var rw sync.RWMutex
		got := []bool{rw.TryRLock(), rw.TryRLock(), rw.TryLock()}
		rw.RUnlock()
		rw.RUnlock()
		got = append(got, rw.TryLock(), rw.TryLock(), rw.TryRLock())
		if fmt.Sprint(got) != "[true true false true false false]" {
			t.Error(got)
		}
		time.AfterFunc(time.Second, rw.Unlock)
		hold(&rw, 0)
	})
}

func TestRangeOverAddresses(t *testing.T) {
	run(t, 1, func() {
		m, visits := table(func(i int) any { return &i }), 0
		count := func(int) { visits++ }
		visit(maps.Clone(m), count)
		m[math.NaN()] = 0
		visit(m, count)
		m = table(func(i int) any { return &i })
		visit(m, func(int) { visits++; clear(m) })
		if visits != 1500+1501+1 {
			t.Errorf("%d visits", visits)
		}
	})
}

func TestPoolKeepsItemsInTheirRun(t *testing.T) {
	made := 0
	pool := sync.Pool{New: func() any { made++; return make(chan int) }}
	for range 3 {
		run(t, 1, func() { together(5, func(int) { pool.Put(pool.Get()) }) })
	}
	if made != 3 {
		t.Errorf("3 runs made %d items", made)
	}
}

func TestWaitsForOutsideObjectsEndTheTurn(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	c := make(chan int)
	takes(t, 0, func() {
		signal.Notify(make(chan os.Signal, 1))
		go func() { c <- 1 }()
		<-c
		go w.WriteString("x")
		if _, err := r.Read(make([]byte, 1)); err != nil {
			t.Error(err)
		}
	})
}
