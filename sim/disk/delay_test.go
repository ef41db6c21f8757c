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
