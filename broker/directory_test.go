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

// Metadata of cluster level 0 records an announced address without its revision. The node must keep
// the revision, or it takes a late report of an older address for news.
func TestConfirmedAddressKeepsItsRevision(t *testing.T) {
	n := newOutdatedNode(t)
	n.announcer.noteAddress(1, "new:1", 2)
	n.applyToMeta(t, api.NewRequest(&api.UpdateNodeRequest{NodeId: 1, Token: []byte("0123456789abcdef"), Address: "new:1"}))
	n.announcer.noteAddress(1, "old:1", 1)
	if got, want := n.directory.locationOf(n.meta.state.Node(1)), (location{at: "new:1", revision: 2}); got != want {
		t.Errorf("node 1 is at %+v, want %+v", got, want)
	}
}

// A node that is not in the local metadata yet may lead the meta group. It needs this node's address
// to send the newer metadata.
func TestAddressIsAnnouncedToLaterNodes(t *testing.T) {
	n := newOutdatedNode(t)
	n.announcer.noteAddress(3, "n3:1", 0)
	if got, want := n.announcer.targets(), []env.Endpoint{"n1:1", "n3:1"}; !slices.Equal(got, want) {
		t.Errorf("the address goes to %v, want %v", got, want)
	}
}

// Node 2 has led a partition, has no replica of it any more, and has not heard of its successor yet.
func TestOwnAnnouncementNamesNoLeader(t *testing.T) {
	d := newOutdatedNode(t).directory
	d.noteHint(&api.LeaderHint{Group: 1, Term: 2, Node: 2})
	if leader, known := d.leaderOf(1); known {
		t.Errorf("node 2 names node %d as the leader, want none", leader)
	}
	d.noteHint(&api.LeaderHint{Group: 1, Term: 3, Node: 1})
	if leader, _ := d.leaderOf(1); leader != 1 {
		t.Errorf("node 2 names node %d as the leader, want its successor", leader)
	}
}
