package broker

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// A node that is behind may apply an old address after it has heard a newer one. At cluster level 0
// it cannot tell which is newer. So it keeps the announced address, and asks at the other.
func TestAnnouncedAddressAtLevel0(t *testing.T) {
	n := newOutdatedNode(t)
	d, announced := n.directory, location{at: "new:1", revision: 2}
	if got := d.disputedAddresses(); got != nil {
		t.Errorf("disputed before any announcement: %v", got)
	}
	n.announcer.noteAddress(1, announced.at, announced.revision)
	n.applyToMeta(t, api.NewRequest(&api.UpdateNodeRequest{NodeId: 1, Token: []byte("0123456789abcdef"), Address: "third:1"}))
	if got := d.locationOf(n.meta.state.Node(1)); got != announced {
		t.Errorf("node 1 is at %+v, want %+v", got, announced)
	}
	if got := d.disputedAddresses(); !slices.Equal(got, []env.Endpoint{"third:1"}) {
		t.Errorf("disputed: %v, want the address in the metadata", got)
	}
}

func TestOnlyAReleaseOfLevel0MovesWithoutARevision(t *testing.T) {
	for _, c := range []struct {
		heardAt env.Endpoint
		level   api.Level
		want    env.Endpoint
	}{
		{"new:1", 0, "new:1"},
		{"n1:1", 0, "n1:1"},
		{"n1:1", 1, "new:1"}, // a message that was delayed
	} {
		n := newOutdatedNode(t)
		n.announcer.noteAddress(1, "new:1", 1)
		n.directory.noteSighting(1, c.heardAt, c.level)
		if got, _ := n.directory.addressOf(1); got != c.want {
			t.Errorf("heard at %s with level %d: the address is %s, want %s", c.heardAt, c.level, got, c.want)
		}
	}
}
