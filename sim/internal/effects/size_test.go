package effects

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

func TestRehearsalsOfAClusterWithASize(t *testing.T) {
	for seed := range uint64(30) {
		nodes := 2 + int(seed%3)
		s := smallCluster(t, api.HighestLevel, nodes)
		s.SetFirstSize(nodes + int(seed%2))
		if err := NewMeta().Rehearse(s, prng.New(seed)); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}
