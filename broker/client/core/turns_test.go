package core

import (
	"testing"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/prng"
)

// Between any two attempts of a look-up, the live nodes refuse requests for a partition that is being recovered.
func TestLookUpGetsPastDeadNodes(t *testing.T) {
	live := []env.Endpoint{"c", "d", "e"}
	k := newCluster(append([]env.Endpoint{"a", "b"}, live...), prng.New(1))
	var tried []env.Endpoint
	for range 3 {
		for _, node := range live {
			k.skip(node)
		}
		to := k.anyNodeBut(tried)
		k.skip(to)
		tried = append(tried, to)
	}
	if tried[2] < live[0] {
		t.Errorf("the look-up goes to %v", tried)
	}
}
