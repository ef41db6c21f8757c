package audit

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// page is the output of a log.
type page struct {
	mu   sync.Mutex
	text strings.Builder
	// err fails each write. A write waits until stall is closed, unless that is nil.
	err   error
	stall chan struct{}
}

func (p *page) Write(line []byte) (int, error) {
	if p.stall != nil {
		<-p.stall
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return 0, p.err
	}
	return p.text.Write(line)
}

func (p *page) failWith(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

// take returns the lines since the last call, from their event on.
func (p *page) take() (lines []string) {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	for line := range strings.Lines(p.text.String()) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), " msg=")
		lines = append(lines, strings.TrimPrefix(line, "audit "))
	}
	p.text.Reset()
	return lines
}

func (p *page) want(t *testing.T, want ...string) {
	t.Helper()
	if got := p.take(); strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func start(out, warnings *page) *Log {
	return Start(Config{Handler: slog.NewTextHandler(out, nil), Warn: slog.New(slog.NewTextHandler(warnings, nil))})
}

// inBubble runs a test with a log, in virtual time.
func inBubble(t *testing.T, test func(*testing.T, *Log, *page)) {
	synctest.Test(t, func(t *testing.T) {
		out := &page{}
		l := start(out, &page{})
		defer l.Close()
		test(t, l, out)
	})
}

func denialOf(principal string) Line {
	return Line{Event: Denial, Outcome: Denied, Principal: principal}
}

func TestFloodHidesNoOtherSender(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		for range 10_000 {
			l.Write(denialOf("mallory"))
		}
		if got := len(out.take()); got != 500 {
			t.Errorf("%d lines of the flood", got)
		}
		l.Write(denialOf("bob"))
		time.Sleep(tickTime)
		out.want(t, "event=denial outcome=denied principal=bob", `"audit lines were left out" event=denial lines=9500`)

		for range 100 {
			l.Write(denialOf("mallory"))
		}
		if got := len(out.take()); got != 20 {
			t.Errorf("%d lines after a second", got)
		}
		if got := l.Counts(Denial); got != (Counts{Written: 521, Dropped: 9580}) {
			t.Errorf("%+v", got)
		}
	})
}

func TestApplicationsCannotCrowdOutADeletion(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		for _, action := range []string{commitOffsets, removeMembers, fenceProducer} {
			for range 20_000 {
				l.Write(Line{Event: Admin, Outcome: OK, Principal: "anybody", Action: action})
			}
		}
		out.take()
		l.Write(Line{Event: Admin, Outcome: OK, Principal: "anybody", Action: "delete_topic"})
		out.want(t, "event=admin outcome=ok principal=anybody action=delete_topic")
	})
}

// While nobody reads, no writer waits, memory stays within the lanes' limits, and a change still finds room.
// In the end each line is either written or counted.
func TestFloodsWithoutAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &page{stall: make(chan struct{})}
		l := start(out, &page{})
		defer l.Close()
		const floods = 20_000
		long := strings.Repeat("x", 10*maxText)
		for i := range floods {
			sender := fmt.Sprint(i)
			l.Write(Line{Event: Denial, Outcome: Denied, Principal: sender, Resource: long})
			l.Write(Line{Event: Login, Outcome: OK, Principal: sender})
			l.Write(Line{Event: Login, Outcome: Failed, Source: Source{Address: sender}})
			l.Write(Line{Event: Admin, Outcome: Failed, Principal: sender})
			time.Sleep(100 * time.Millisecond) // so slowly that only the queues limit the lines
		}
		l.Write(Line{Event: Admin, Outcome: OK, Principal: "alice"})
		l.mu.Lock()
		size := 0
		for _, line := range l.queue {
			size += line.size()
		}
		if size > 5<<20+1<<10 || len(l.lanes[denials].senders) > maxSenders {
			t.Errorf("%d bytes wait, with %d senders", size, len(l.lanes[denials].senders))
		}
		l.mu.Unlock()

		close(out.stall)
		time.Sleep(tickTime)
		told, hasChange := 0, false
		for _, line := range out.take() {
			n := 1
			if _, count, isReport := strings.Cut(line, " lines="); isReport {
				fmt.Sscan(count, &n)
			}
			told += n
			hasChange = hasChange || line == "event=admin outcome=ok principal=alice"
		}
		if told != 4*floods+1 || !hasChange {
			t.Errorf("the log tells of %d lines; of the change: %v", told, hasChange)
		}
	})
}

func TestFailedWritesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, warnings := &page{err: errors.New("full")}, &page{}
		l := start(out, warnings)
		l.Write(denialOf("a"))
		l.Write(denialOf("b"))
		time.Sleep(3 * tickTime)
		warnings.want(t, `"the audit log cannot be written" error=full`)
		out.failWith(nil)
		time.Sleep(tickTime)
		out.want(t, `"audit lines were left out" event=denial lines=2`)

		out.failWith(errors.New("full"))
		l.Write(denialOf("c"))
		l.Close()
		warnings.want(t, `"the audit log cannot be written" error=full`, `"audit lines were left out" lines=1`)
	})
}

func TestCloseDoesNotWaitForAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, warnings := &page{stall: make(chan struct{})}, &page{}
		defer close(out.stall)
		l := start(out, warnings)
		l.Write(denialOf("a"))
		l.Write(denialOf("b"))
		l.Close()
		warnings.want(t, `"audit lines were left out" lines=2`)
	})
}

func TestRepeatedCredentialsAreOneLogin(t *testing.T) {
	inBubble(t, func(t *testing.T, l *Log, out *page) {
		for _, address := range []string{"h:1", "h:1", "h:2", "h:1"} {
			l.WriteOnce(Line{Event: Login, Outcome: OK, Principal: "a", Source: Source{Address: address}})
		}
		out.want(t, "event=login outcome=ok principal=a address=h:1", "event=login outcome=ok principal=a address=h:2")
	})
}
