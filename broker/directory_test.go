package broker

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/meta"
)

// Metadata at cluster level 0 has no revisions. There an announced address keeps its revision until
// the metadata contradicts the announcement.
func TestAnnouncedAddressAtLevel0(t *testing.T) {
	d := newDirectory(&self{})
	d.meta = &metaGroup{state: &meta.State{}}
	for _, c := range []struct {
		recorded, before string
		want             location
	}{
		{"new:1", "", location{at: "new:1", revision: 1}},
		{"new:1", "old:1", location{at: "new:1", revision: 1}},
		{"old:1", "old:1", location{at: "new:1", revision: 1}},
		{"third:1", "old:1", location{at: "third:1"}},
		{"third:1", "", location{at: "third:1"}},
	} {
		d.newer[2] = location{at: "new:1", revision: 1, before: c.before}
		got := d.locationOf(&meta.Node{ID: 2, Address: c.recorded})
		if got.at != c.want.at || got.revision != c.want.revision {
			t.Errorf("metadata has %q, and had %q at the announcement: %+v, want %+v", c.recorded, c.before, got, c.want)
		}
	}
}
