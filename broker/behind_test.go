package broker

import (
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
