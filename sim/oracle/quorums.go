package oracle

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// Quorums returns the sets of voters in each of which a group needs a majority, as lists of hosts. A
// voter whose log is on no disk has the host "". There are several sets during a change of voters:
// those of a joint configuration, and those that a voter on a running host may still go by.
func (o *Oracle) Quorums(id api.GroupID, running func(env.Endpoint) bool) (sets [][]env.Endpoint) {
	g := o.groups[id]
	if g == nil || g.last() == 0 {
		return nil
	}
	confs := []*raftpb.ConfState{g.conf(g.last())}
	for _, voter := range slices.Concat(confs[0].GetVoters(), confs[0].GetVotersOutgoing()) {
		if host := o.holder(g, voter); host != "" && running(host) {
			if conf := g.conf(o.hosts.byName[host].seen[id].applied); !slices.Contains(confs, conf) {
				confs = append(confs, conf)
			}
		}
	}
	for _, conf := range confs {
		for _, voters := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
			var set []env.Endpoint
			for _, voter := range voters {
				set = append(set, o.holder(g, voter))
			}
			if len(set) > 0 {
				sets = append(sets, set)
			}
		}
	}
	return sets
}

// holder returns the host whose synced journal has a replica, "" if there is none.
func (o *Oracle) holder(g *group, replica uint64) env.Endpoint {
	if h := o.hosts.byName[g.homes[api.ReplicaID(replica)]]; h != nil {
		if im := h.durable.image(g.id); im != nil && im.replica == api.ReplicaID(replica) {
			return h.name
		}
	}
	return ""
}
