package flow

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
)

const least, most, target = 64 << 10, 8 << 20, 50 * env.Millisecond

// wire is a bottleneck with one queue, and the clock of a test.
type wire struct {
	env.Clock
	rate               int64
	latency, now, free env.Time
	echoes             []echo
}

type echo struct {
	at   env.Time
	to   *Window
	mark Mark
}

func (p *wire) Now() env.Time { return p.now }

// fill keeps some windows full for a time. It returns the bytes of each, and the longest queue.
func (p *wire) fill(length env.Time, windows ...*Window) (sent []int64, queue env.Time) {
	sent = make([]int64, len(windows))
	for end := p.now + length; p.now < end; p.echoes = p.echoes[1:] {
		for i, w := range windows {
			for w.HasRoom() {
				bytes := int64(w.Size() / turnsPerWindow)
				w.Add(int(bytes))
				p.free = max(p.free, p.now) + env.Time(bytes*int64(env.Second)/p.rate)
				p.echoes = append(p.echoes, echo{p.free + p.latency, w, w.Mark(p)})
				sent[i], queue = sent[i]+bytes, max(queue, p.free-p.now)
			}
		}
		e := p.echoes[0]
		p.now = e.at
		e.to.Acknowledge(e.mark, p.now)
	}
	return sent, queue
}

func TestWindowsFillALinkFairlyWithAShortQueue(t *testing.T) {
	for _, rate := range []int64{1 << 20, 12 << 20, 120 << 20} {
		for _, latency := range []env.Time{env.Millisecond, 60 * env.Millisecond} {
			p, a, b := &wire{rate: rate, latency: latency}, NewWindow(least, most, target, 0), NewWindow(least, most, target, 0)
			_, first := p.fill(5*env.Second, a, b)
			sent, queue := p.fill(10*env.Second, a, b)
			if queue = max(first, queue); sent[0]+sent[1] < 9*rate || min(sent[0], sent[1]) < 3*rate || queue > 6*target {
				t.Errorf("%d bytes a second, %d ms: %v bytes in 10 s, and a queue of %d ms", rate, latency/env.Millisecond, sent, queue/env.Millisecond)
			}
		}
	}
}

func TestWindowRecoversOnALongerRoute(t *testing.T) {
	p, w := &wire{rate: 12 << 20, latency: env.Millisecond}, NewWindow(least, most, target, 0)
	p.fill(5*env.Second, w)
	p.latency = 100 * env.Millisecond
	p.fill(30*env.Second, w)
	if sent, _ := p.fill(10*env.Second, w); sent[0] < 8*p.rate {
		t.Errorf("%d bytes in 10 s at %d a second", sent[0], p.rate)
	}
}

// A window whose first sample has waited in a queue takes that for the link's latency.
func TestLateWindowLearnsFromTheOppositeOne(t *testing.T) {
	p := &wire{rate: 12 << 20, latency: env.Millisecond}
	early, late := NewWindow(least, most, target, 0), NewWindow(least, most, target, 0)
	p.fill(5*env.Second, early)
	p.fill(env.Second, early, late)
	late.Agree(early.Lowest())
	early.Agree(late.Lowest())
	if sent, _ := p.fill(10*env.Second, early, late); min(sent[0], sent[1]) < 3*p.rate {
		t.Errorf("%v bytes in 10 s at %d a second", sent, p.rate)
	}
}

// On a fast and long link, a window leaves in one burst, and one echo acknowledges it.
func TestWindowGrowsByBursts(t *testing.T) {
	p, w := &wire{}, NewWindow(least, most, target, 0)
	for range 15 {
		var last Mark
		for w.HasRoom() {
			w.Add(w.Size() / turnsPerWindow)
			last = w.Mark(p)
		}
		p.now += 60 * env.Millisecond
		w.Acknowledge(last, p.now)
	}
	if w.Size() != most {
		t.Errorf("the window has %d bytes, want %d", w.Size(), most)
	}
}

type noLane struct{ Lane }

func (noLane) Ready() bool  { return false }
func (noLane) Waiting() int { return 0 }

func newLink() *Link { return NewLink(NewWindow(least, least, target, 0), noLane{}) }

func TestClassesShareALinkWhateverTheirNumbers(t *testing.T) {
	l, turns := newLink(), map[Class]int{}
	for c, count := range []int{Live: 100, CatchUp: 1000, Copy: 300} {
		for range count {
			l.Await(Class(c), false, func(bytes int, done func(int)) { turns[Class(c)]++; l.Add(bytes); done(bytes) })
		}
	}
	for range 50 {
		l.Serve()
		l.Acknowledge(l.Mark(&wire{}), 0)
	}
	if turns[Live] != 50 || turns[CatchUp] != 50 || turns[Copy] != 100 {
		t.Errorf("turns by class: %v", turns)
	}
}

func TestHangingLoadsStopNoLiveEntry(t *testing.T) {
	l, served := newLink(), false
	for range 100 {
		l.Await(CatchUp, false, func(int, func(int)) {})
	}
	l.Serve()
	l.Await(Live, false, func(_ int, done func(int)) { served = true; done(1) })
	if l.Serve(); !served || l.Loads() != maxLoads {
		t.Errorf("served: %v, beside %d loads", served, l.Loads())
	}
}

func TestFullLinkPassesSmallAppendsAndRepeatsItsMark(t *testing.T) {
	l, passed := newLink(), 0
	l.Add(least)
	mark := l.Mark(&wire{})
	for passed < least && l.Admits(1<<10) {
		passed += 1 << 10
	}
	if passed != l.Share() {
		t.Errorf("%d bytes overtake in one tick", passed)
	}
	if l.Tick(false); l.Tick(false) != mark || l.Admits(least/4) || !l.Admits(1<<10) {
		t.Error("after two ticks, want the mark again, and room only for small appends")
	}
}

// fullLane always has parts to send.
type fullLane struct{ *Window }

func (fullLane) Ready() bool  { return true }
func (fullLane) Waiting() int { return most }
func (l fullLane) Send() int {
	l.Add(least / turnsPerWindow)
	return least / turnsPerWindow
}

func TestShortAppendWaitsForNoBusyGroup(t *testing.T) {
	w := NewWindow(least, most, target, 0)
	l, turns := NewLink(w, fullLane{w}), map[Class]int{}
	for range 10 {
		for _, c := range []Class{Live, Short} {
			l.Await(c, false, func(bytes int, done func(int)) { turns[c]++; l.Add(bytes); done(bytes) })
		}
	}
	if l.Serve(); turns[Short] != turnsPerWindow/2 || turns[Live] != 0 {
		t.Errorf("the classes get %v turns, want half of the window for Short, and half for the parts", turns)
	}
}
