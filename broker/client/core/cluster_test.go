package core

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

func TestSilentLeaderOfMetaIsNotAskedAgain(t *testing.T) {
	nodes := []*api.NodeInfo{{Id: 1, Address: "n1"}, {Id: 2, Address: "n2"}, {Id: 3, Address: "n3"}}
	for seed := range uint64(50) {
		k := newCluster([]env.Endpoint{"n1", "n2", "n3"}, prng.New(seed))
		for _, leader := range nodes {
			k.update(&api.MetadataResponse{Nodes: nodes, MetaLeader: leader.Id}, true)
			silent := k.metaNode()
			if k.noteError(silent, &api.Error{Code: api.Code_TIMED_OUT}); k.metaNode() == silent {
				t.Fatalf("seed %d: the retry goes to %s again", seed, silent)
			}
		}
	}
}

func TestEachAddressHasATurnInOneRound(t *testing.T) {
	addresses := []env.Endpoint{"a", "b", "c", "d", "e"}
	for seed := range uint64(20) {
		k, asked := newCluster(addresses, prng.New(seed)), map[env.Endpoint]bool{}
		for range addresses {
			asked[k.anyNode()] = true
			k.skip(k.current())
			k.skip("a") // another request fails meanwhile
		}
		if delete(asked, "a"); len(asked) != len(addresses)-1 {
			t.Errorf("seed %d: beside the address that keeps failing, a round asks only %v", seed, asked)
		}
	}
}

// The bootstrap address is another name of the leader.
func TestSilentLeaderOfMetaIsNotAskedByAnotherName(t *testing.T) {
	nodes := []*api.NodeInfo{{Id: 1, Address: "n1"}, {Id: 2, Address: "n2"}, {Id: 3, Address: "n3"}}
	for _, leader := range nodes {
		silent := env.Endpoint(leader.Address)
		k := newCluster([]env.Endpoint{silent + ".example"}, prng.New(1))
		k.update(&api.MetadataResponse{Nodes: nodes, MetaLeader: leader.Id}, true)
		k.noteError(k.metaNode(), &api.Error{Code: api.Code_TIMED_OUT})
		if next := k.metaNode(); next == silent || next == silent+".example" {
			t.Errorf("%s is silent, and the retry goes to %s", silent, next)
		}
	}
}

// An answer about another topic no longer lists a partition's leader, and its other replica is gone too.
func TestPartitionOfARemovedLeaderIsLookedUp(t *testing.T) {
	k, lookUps := newCluster([]env.Endpoint{"n3"}, prng.New(1)), 0
	m := metadata{cluster: k, run: func(*operation, env.Time) { lookUps++ }}
	cached := m.topic("t")
	cached.update(&api.TopicInfo{Id: 1, Partitions: []*api.PartitionInfo{{Leader: 1, Replicas: []*api.ReplicaInfo{{Node: 1}, {Node: 2}}}}}, true)
	k.update(&api.MetadataResponse{Nodes: []*api.NodeInfo{{Id: 2, Address: "n2"}, {Id: 3, Address: "n3"}}}, true)
	asked := k.leaderNode(cached.partition(0))
	if m.notePartitionError(&api.TopicRef{Name: "t", Id: 1}, 0, asked, &api.Error{Code: api.Code_DISCONNECTED}); lookUps != 1 {
		t.Errorf("%d look-ups follow the failure at %s, want 1", lookUps, asked)
	}
}
