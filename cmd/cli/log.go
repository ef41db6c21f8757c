package cli

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// logPatience is how long Write waits for a reader that has stopped reading.
	logPatience = 100 * time.Millisecond
	// MaxLogBacklog is how many bytes of lines may wait for such a reader.
	MaxLogBacklog = 4 << 20
)

// LogWriter writes log lines, but never blocks the program for long. As long as the reader keeps up, Write
// returns only after the line was written. But a disk may stall, or a terminal stop after Ctrl-S. Then lines wait
// in memory. Beyond MaxLogBacklog they are dropped, and a line with their number takes their place.
type LogWriter struct {
	out io.Writer
	// writing is held during each write to out.
	writing sync.Mutex

	// entering is held by a Write while it waits, so that a backlog arises only behind a stalled reader.
	entering sync.Mutex
	mu       sync.Mutex
	backlog  []string // oldest first
	bytes    int      // of backlog
	lost     int      // lines that were dropped after the last one in backlog
	// drained is closed when the backlog is written. It is nil while there is none.
	drained chan struct{}
}

// NewLogWriter makes a LogWriter that writes to out.
func NewLogWriter(out io.Writer) *LogWriter { return &LogWriter{out: out} }

// Write writes a line, queues it or drops it. It never returns an error, because there is nobody to report it to.
func (w *LogWriter) Write(line []byte) (int, error) {
	w.entering.Lock()
	defer w.entering.Unlock()
	if w.enqueue(string(line)) {
		go w.drain()
		w.Flush(logPatience)
	}
	return len(line), nil
}

// Flush waits until the backlog is written, but no longer than patience.
func (w *LogWriter) Flush(patience time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	select {
	case <-drained:
	case <-time.After(patience):
	}
}

// Blocking returns a writer to the same output that drops nothing, and returns the output's errors.
func (w *LogWriter) Blocking() io.Writer { return blockingLog{w} }

type blockingLog struct{ *LogWriter }

func (w blockingLog) Write(line []byte) (int, error) {
	w.writing.Lock()
	defer w.writing.Unlock()
	return w.out.Write(line)
}

// enqueue reports whether the line begins a backlog, which the caller has to drain.
func (w *LogWriter) enqueue(line string) (isFirst bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isFirst = w.drained == nil
	if isFirst {
		w.drained = make(chan struct{})
	} else if w.bytes+len(line) > MaxLogBacklog {
		w.lost++
		return false
	}
	w.noteLost()
	w.add(line)
	return isFirst
}

func (w *LogWriter) add(line string) {
	w.backlog = append(w.backlog, line)
	w.bytes += len(line)
}

func (w *LogWriter) noteLost() {
	if w.lost > 0 {
		w.add(fmt.Sprintf("level=WARN msg=\"lines of this log were left out, because its reader did not read\" lines=%d\n", w.lost))
		w.lost = 0
	}
}

func (w *LogWriter) drain() {
	for line, ok := w.next(); ok; line, ok = w.next() {
		_, _ = io.WriteString(w.Blocking(), line) // an error means that the reader is gone
	}
}

// next takes the oldest line from the backlog. If there is none, it ends the backlog.
func (w *LogWriter) next() (line string, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.backlog) == 0 {
		w.noteLost()
	}
	if len(w.backlog) == 0 {
		close(w.drained)
		w.drained = nil
		return "", false
	}
	line = w.backlog[0]
	w.backlog[0] = ""
	w.backlog = w.backlog[1:]
	w.bytes -= len(line)
	return line, true
}
