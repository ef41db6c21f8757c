package quotas

import (
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/recording"
)

// This file keeps the judge from taking the Kafka gateway's word for who a client is, and for what it has sent.

// clientOf returns the id of a request's client. A simulated Kafka client goes by its host's name.
func (k *Quotas) clientOf(connection env.Endpoint, q *api.Request) string {
	switch _, kafka := k.run.World.OpenedAt(connection); {
	case !kafka:
		return q.ClientId
	case strings.HasPrefix(string(connection), crowdHost):
		return CrowdName
	}
	return recording.Name(connection)
}

// checkAdmitted checks that a gateway has had a batch charged. It judges only the connections that are younger
// than the quota, because the others may have requests from before it.
func (k *Quotas) checkAdmitted(connection, node env.Endpoint, q *api.Request) {
	p := k.periodAt(node)
	if opened, _ := k.run.World.OpenedAt(connection); p == nil || opened <= p.began || p.rateOf(account{client: k.clientOf(connection, q)}) == 0 {
		return
	}
	if p.credit[connection] -= int64(len(q.GetProduce().GetBatch())); p.credit[connection] < 0 {
		k.run.FailAbout(WrongThrottle, oracle.About(oracle.Clients).On(node), "%s takes %d bytes from %s that it has not charged to its quota",
			node, -p.credit[connection], connection)
	}
}
