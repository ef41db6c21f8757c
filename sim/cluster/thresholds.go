package cluster

import (
	"crypto/sha256"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// tune gives a node the settings among the thresholds of the plan.
func tune(t plan.Thresholds, config *broker.Config) {
	testbed.Tune(t, "node", config)
	if t[plan.WithFirstUser] != 0 {
		key := make([]byte, sha256.Size)
		config.FirstUser = &api.PutUserRequest{Name: "first", Decoy: key, Credential: &api.ScramCredential{
			Salt: key[:access.SaltBytes], Iterations: access.MinIterations, StoredKey: key, ServerKey: key,
		}}
	}
}
