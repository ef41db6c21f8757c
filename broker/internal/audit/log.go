package audit

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// tickTime is how often the log tells of dropped lines, and looks for overdue changes.
	tickTime = time.Second
	// closeTime is how long Close waits for the handler.
	closeTime = 2 * time.Second
	// repeatTime is how long a connection's login stands for its repetitions; see Log.WriteOnce.
	repeatTime = 10 * time.Minute
	// maxRecent limits how many such logins are remembered.
	maxRecent = 8192
)

// Config has the settings of a Log.
type Config struct {
	// Handler writes the lines. It may block. A line for which it returns an error counts as dropped.
	Handler slog.Handler
	// Warn is the node's log, which is told when Handler fails.
	Warn *slog.Logger
	// Listeners are the addresses of the node's listeners, and Registry is that of the schema registry.
	Listeners []string
	Registry  string
}

// Counts says what has become of the lines of an event.
type Counts struct{ Written, Dropped uint64 }

// Log is the audit log of a node. Any goroutine may call its methods, and only Close waits for the handler.
type Log struct {
	cfg     Config
	pending pending
	// work wakes the writer, stop ends it, and it closes stopped.
	work, stop, stopped chan struct{}
	// failing: the handler's last call has failed. Only the writer uses it.
	failing bool

	mu    sync.Mutex
	lanes [laneCount]lane
	// queue has the lines that wait for the writer, oldest first. The lanes limit it.
	queue []*Line
	// recent has the time of each line of WriteOnce; at most maxRecent.
	recent map[recentLogin]time.Time
}

type recentLogin struct {
	source               Source
	principal, mechanism string
}

// Start starts a log. It returns nil if there is no handler.
func Start(cfg Config) *Log {
	if cfg.Handler == nil {
		return nil
	}
	l := &Log{
		cfg: cfg, lanes: newLanes(), recent: make(map[recentLogin]time.Time),
		work: make(chan struct{}, 1), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	l.pending.init(l.Write)
	go l.run()
	return l
}

// Write queues a line, or counts it as dropped.
func (l *Log) Write(line Line) {
	if l == nil {
		return
	}
	line.clipTexts()
	l.mu.Lock()
	defer l.mu.Unlock()
	line.time = time.Now() // under the mutex, so that times never go back
	lane := &l.lanes[laneOf(&line)]
	if !lane.admit(&line) {
		lane.drop()
		return
	}
	l.queue = append(l.queue, new(line))
	select {
	case l.work <- struct{}{}:
	default:
	}
}

// WriteOnce is Write for the successful login of a connection that repeats its credentials with each request,
// as HTTP does.
func (l *Log) WriteOnce(line Line) {
	if l != nil && l.isNew(recentLogin{line.Source, line.Principal, line.Mechanism}) {
		l.Write(line)
	}
}

func (l *Log) isNew(login recentLogin) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, known := l.recent[login]; known && time.Since(at) < repeatTime {
		return false
	}
	if len(l.recent) >= maxRecent {
		clear(l.recent)
	}
	l.recent[login] = time.Now()
	return true
}

// Counts returns what has become of the lines of an event so far.
func (l *Log) Counts(event Event) (sum Counts) {
	if l == nil {
		return sum
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.lanes {
		if lane := &l.lanes[i]; lane.event == event {
			sum.Written += lane.counts.Written
			sum.Dropped += lane.counts.Dropped
		}
	}
	return sum
}

// Close writes the waiting lines, and gives each unanswered change the outcome Unknown. Call it once, after the
// node and its connections have ended.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.pending.giveUp(func(*change) bool { return true })
	close(l.stop)
	select {
	case <-l.stopped:
	case <-time.After(closeTime):
	}

	l.mu.Lock()
	lost := uint64(len(l.queue))
	for i := range l.lanes {
		lost += l.lanes[i].unreported
	}
	l.mu.Unlock()
	if lost > 0 {
		l.cfg.Warn.Warn(leftOut, "lines", lost)
	}
}

// run is the writer.
func (l *Log) run() {
	defer close(l.stopped)
	ticks := time.NewTicker(tickTime)
	defer ticks.Stop()
	for {
		select {
		case <-l.work:
			l.writeQueue()
		case now := <-ticks.C:
			l.pending.giveUp(func(c *change) bool { return c.isOverdue(now) })
			l.reportDropped()
		case <-l.stop:
			l.writeQueue()
			l.reportDropped()
			return
		}
	}
}

// writeQueue writes the lines that wait now. Later ones wait for the next call, so that a flood cannot keep
// the writer from reporting what it drops.
func (l *Log) writeQueue() {
	l.mu.Lock()
	lines := l.queue
	l.mu.Unlock()
	for _, line := range lines {
		written := l.handle(line.record(l.listenerOf(line.Source)))

		l.mu.Lock()
		l.queue[0] = nil
		l.queue = l.queue[1:]
		lane := &l.lanes[laneOf(line)]
		lane.queued -= line.size()
		if written {
			lane.counts.Written++
		} else {
			lane.drop()
		}
		l.mu.Unlock()
	}
}

const leftOut = "audit lines were left out"

// reportDropped writes a line for each lane that has dropped some since its last report.
func (l *Log) reportDropped() {
	for i := range l.lanes {
		lane := &l.lanes[i]
		l.mu.Lock()
		lane.forgetIdle(time.Now())
		dropped := lane.unreported
		l.mu.Unlock()
		if dropped == 0 {
			continue
		}

		r := slog.NewRecord(time.Now(), slog.LevelWarn, leftOut, 0)
		r.AddAttrs(slog.String("event", string(lane.event)), slog.Uint64("lines", dropped))
		if l.handle(r) {
			l.mu.Lock()
			lane.unreported -= dropped
			l.mu.Unlock()
		}
	}
}

// handle reports whether the handler has written a record.
func (l *Log) handle(r slog.Record) bool {
	err := l.cfg.Handler.Handle(context.Background(), r)
	if err != nil && !l.failing {
		l.cfg.Warn.Error("the audit log cannot be written", "error", err)
	}
	l.failing = err != nil
	return err == nil
}

func (l *Log) listenerOf(s Source) string {
	switch {
	case s == Source{}:
		return ""
	case s.Protocol == HTTP:
		return l.cfg.Registry
	case int(s.Listener) < len(l.cfg.Listeners):
		return l.cfg.Listeners[s.Listener]
	}
	return ""
}
