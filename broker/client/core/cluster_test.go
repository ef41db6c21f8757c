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
