package soak

import (
	"io"
	"io/fs"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// resource is something that a node must not use more and more of.
type resource struct {
	name string
	// metric is "" for the size of files in the data folder: those of the journal, or all others.
	metric  string
	journal bool
	// unit divides the metric. slack is the rise that growth ignores, in that unit.
	unit, slack float64
}

var resources = [...]resource{
	{name: "resident memory, MB", metric: "process_resident_memory_bytes", unit: 1e6, slack: 6},
	{name: "heap, MB", metric: "go_memstats_heap_alloc_bytes", unit: 1e6, slack: 3},
	{name: "goroutines", metric: "go_goroutines", unit: 1, slack: 5},
	{name: "open files", metric: "process_open_fds", unit: 1, slack: 4},
	{name: "disk without the journal, MB", unit: 1e6, slack: 20},
	// A journal may add a file at any time, up to its limit. The slack is one file.
	{name: "journal, MB", journal: true, unit: 1e6, slack: 68},
}

// sample is the state at one time. A figure is NaN if it is unknown, as while a node is down.
type sample struct {
	at   time.Duration
	used [nodes][len(resources)]float64
	// p99 is that of the produces since the previous sample, in milliseconds.
	p99 float64
}

// watch takes samples until the test ends.
type watch struct {
	begun   time.Time
	mu      sync.Mutex
	samples []sample
}

func startWatch(c *cluster, produces *latencies, length time.Duration) *watch {
	const samplesPerRun = 997 // a prime, so that the samples fall on all phases of a round
	w, ticks := &watch{begun: time.Now()}, time.Tick(max(length/samplesPerRun, 1300*time.Millisecond))
	go func() {
		for ; c.T.Context().Err() == nil; <-ticks {
			s := sample{at: time.Since(w.begun), p99: produces.takeP99()}
			for i, n := range c.Nodes {
				s.used[i] = measure(c.monitors[n], n.Data)
			}
			w.mu.Lock()
			w.samples = append(w.samples, s)
			w.mu.Unlock()
		}
	}()
	return w
}

func (w *watch) taken() []sample {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.samples
}

func measure(monitor, folder string) (used [len(resources)]float64) {
	metrics := download(monitor, "/metrics")
	for i, r := range resources {
		if r.metric == "" {
			used[i] = float64(folderBytes(folder, r.journal)) / r.unit
		} else {
			used[i] = valueOf(metrics, r.metric) / r.unit
		}
	}
	return used
}

var scraper = http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableCompression: true}}

// download returns a page of a node, or "" if the node does not answer.
func download(address, path string) string {
	answer, err := scraper.Get("http://" + address + path)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return ""
	}
	return string(text)
}

func valueOf(metrics, name string) float64 {
	_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	if value, err := strconv.ParseFloat(text, 64); err == nil {
		return value
	}
	return math.NaN()
}

// folderBytes ignores errors, because the node removes files meanwhile.
func folderBytes(folder string, journal bool) (size int64) {
	_ = filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
		if err == nil && journal == (filepath.Dir(path) == filepath.Join(folder, "journal")) {
			size += info.Size()
		}
		return nil
	})
	return size
}

// latencies collects the times of requests between two samples.
type latencies struct {
	mu    sync.Mutex
	times []time.Duration
}

func (l *latencies) add(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, d)
}

func (l *latencies) takeP99() (milliseconds float64) {
	l.mu.Lock()
	times := l.times
	l.times = nil
	l.mu.Unlock()
	if len(times) == 0 {
		return math.NaN()
	}
	slices.Sort(times)
	return times[len(times)*99/100].Seconds() * 1000
}
