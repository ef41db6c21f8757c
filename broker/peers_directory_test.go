package broker

import (
	"slices"
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/bootstrap"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/replica"
	"github.com/reprise-mq/reprise/broker/trace"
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

// newOutdatedNode returns node 2 of a cluster. The node knows topic "t", and that a second topic
// was deleted.
func newOutdatedNode(t *testing.T) *Node {
	me := &self{identity: bootstrap.Identity{Cluster: "c", Node: 2}, clock: &nodeClock{}}
	n := assemble(me, World{Random: prng.New(1), Trace: trace.Discard})
	state, e := meta.Found(0, "c", "n1:1", []byte("0123456789abcdef"), 1<<20)
	if e != nil {
		t.Fatal(e)
	}
	n.meta.state, n.meta.group = state, &group{replica: &replica.Replica{}}
	for _, name := range []string{"t", "u"} {
		n.applyToMeta(t, api.NewRequest(&api.CreateTopicRequest{Name: name, Partitions: 1}))
	}
	n.applyToMeta(t, api.NewRequest(&api.DeleteTopicRequest{Topic: &api.TopicRef{Name: "u"}}))
	return n
}

// applyToMeta applies a request directly to the node's copy of the cluster metadata.
func (n *Node) applyToMeta(t *testing.T, q *api.Request) {
	data, e := meta.Encode(0, command.Tag{}, 0, q)
	if e != nil {
		t.Fatal(e)
	}
	if e := n.meta.state.Apply(data).Response.GetError(); e != nil {
		t.Fatal(e)
	}
}

// A raft group counts as deleted only if the node has seen the deletion of its topic. A raft group
// that the node does not know yet is not deleted.
func TestWhatIsNotKnownHasNotEnded(t *testing.T) {
	n := newOutdatedNode(t)
	deleted, later := n.meta.state.LastGroup(), n.meta.state.LastGroup()+1
	if !n.directory.isDeleted(deleted) || n.directory.isDeleted(later) || n.directory.isDeleted(deleted-1) || n.directory.isDeleted(api.MetaGroup) {
		t.Errorf("of groups %d to %d only %d has ended", deleted-1, later, deleted)
	}
}

// A node may have taken over the address of a removed node, and receive messages for that node. It
// drops them.
func TestMessagesForAnotherNodeAreDropped(t *testing.T) {
	n := newOutdatedNode(t)
	for _, test := range []struct {
		cluster string
		to      uint64
		taken   bool
	}{{"c", 2, true}, {"c", 3, false}, {"d", 2, false}} {
		clear(n.directory.sightings)
		n.receivePeer(env.Endpoint("n1:1"), &api.PeerBatch{ClusterId: test.cluster, From: 1, To: test.to})
		if _, taken := n.directory.sightings[1]; taken != test.taken {
			t.Errorf("what is for node %d of cluster %s is taken by node 2 of c: %t", test.to, test.cluster, taken)
		}
	}
}

// isNode tells nodes from clients, because only a broken link to a node concerns raft groups. Node
// 1 is in the metadata, so only its address there (n1:1) counts. Node 9 is not, so the source
// address of its last message counts.
func TestWhoIsANode(t *testing.T) {
	n := newOutdatedNode(t)
	n.directory.sightings[1] = sighting{at: "before:1"}
	n.directory.sightings[9] = sighting{at: "n9:1"}
	for peer, want := range map[env.Endpoint]bool{"n1:1": true, "n9:1": true, "before:1": false, "client": false} {
		if n.directory.isNode(peer) != want {
			t.Errorf("%s is a node: %t", peer, !want)
		}
	}
	// Losing a client must not cause a loop over the raft groups. If it does, the nil group panics.
	n.serving, n.local.order = true, []*group{nil}
	n.host.unreachable("client")
}
