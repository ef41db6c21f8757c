package effects

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/prng"
)

func TestRehearsalsOfAClusterWithASize(t *testing.T) {
	const seeds = 30
	shrunk := 0
	for seed := range uint64(seeds) {
		nodes := 2 + int(seed%3)
		s := smallCluster(t, api.HighestLevel, nodes)
		s.SetFirstSize(nodes + int(seed%2))
		accepted, err := NewMeta().rehearse(s, prng.New(seed))
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for _, data := range accepted {
			size := sizeOf(s)
			q, _ := s.RequestOf(data)
			s.Apply(data)
			if q.GetRemoveNode() != nil && sizeOf(s) < size {
				shrunk++
			}
		}
	}
	// Hardly a run removes a node from a cluster that has exactly its size, so the rehearsals must.
	if shrunk < seeds/4 {
		t.Errorf("a removal has lowered the size %d times in %d rehearsals", shrunk, seeds)
	}
}
