package disk

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/eventqueue"
)

// Syncs and loads of all files share the rate. Two syncs of the same bytes pay once.
func TestFilesShareTheRate(t *testing.T) {
	agenda := eventqueue.New()
	d := New(agenda, 1, Speed{}, unwatched{})
	d.LimitRate(1000)
	var seconds []env.Time
	h := d.Open(func(func(env.Process)) { seconds = append(seconds, agenda.Now()/env.Second) })
	for _, name := range []string{"a", "b"} {
		h.Create(name, 0)
		h.Append(name, make([]byte, 1000))
		h.Sync(1, name)
		h.Sync(2, name)
	}
	h.Load(3, "a", 0, 1000)
	for agenda.Next(10 * env.Second) {
	}
	if want := []env.Time{1, 1, 2, 2, 3}; !slices.Equal(seconds, want) || d.LoadedBytes() != 1000 {
		t.Errorf("the calls end after %d s, want %d; %d bytes are loaded", seconds, want, d.LoadedBytes())
	}
}

// A lag holds for its kind of call. Its end also ends the calls that are under way.
func TestLagDelaysCallsUntilItsEnd(t *testing.T) {
	agenda := eventqueue.New()
	d := New(agenda, 1, Speed{}, unwatched{})
	d.Delay(Lag{Syncs: env.Second, Until: Forever})
	d.Delay(Lag{Reads: 60 * env.Second, Until: 5 * env.Second})
	var ends []env.Time
	h := d.Open(func(func(env.Process)) { ends = append(ends, agenda.Now()) })
	h.Create("a", 0)
	h.Sync(1, "a")
	h.Load(2, "a", 0, 1)
	if !d.Lagging() {
		t.Error("the disk does not say that delayed calls are under way")
	}
	for agenda.Next(100 * env.Second) {
	}
	if len(ends) != 2 || ends[0] < 900*env.Millisecond || ends[0] > env.Second || ends[1] != 5*env.Second {
		t.Errorf("the calls end at %v; want the sync at 0.9 to 1 s, and the load at 5 s", ends)
	}
	if got := d.Lag(); got != (Lag{Syncs: env.Second}) || d.Lagging() {
		t.Errorf("at rest, the lag is %+v, and Lagging is %t", got, d.Lagging())
	}
}
