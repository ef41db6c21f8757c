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

// LastCommitted returns the index of a group's last committed entry, 0 if there is none.
func (o *Oracle) LastCommitted(id api.GroupID) api.Index {
	if g := o.groups[id]; g != nil {
		return g.last()
	}
	return 0
}

// HasVitalVoter reports whether some group could not elect a leader without a certain voter, after a power
// failure. A group that grows from one or two voters needs them until the others have synced a commit index
// beyond the joint configuration.
func (o *Oracle) HasVitalVoter() bool {
	needs := o.hasVitalVoter(o.group(api.MetaGroup))
	for _, t := range o.Meta().Topics() {
		for _, p := range t.Partitions {
			g := o.groups[p.Group]
			needs = needs || isOwnMajority(len(p.Wanted())) || g != nil && g.last() > 0 && o.hasVitalVoter(g)
		}
	}
	return needs
}

func (o *Oracle) hasVitalVoter(g *group) bool {
	needsAt := func(index api.Index) bool {
		conf := g.conf(index)
		return isOwnMajority(len(conf.GetVoters())) || isOwnMajority(len(conf.GetVotersOutgoing()))
	}
	return needsAt(g.last()) || slices.ContainsFunc(g.conf(g.last()).GetVoters(), func(voter uint64) bool {
		h := o.hosts.byName[o.holder(g, voter)]
		if h == nil {
			return false
		}
		im := h.durable.image(g.id)
		return needsAt(max(im.hard.Commit, im.checkpoint.Index))
	})
}

// isOwnMajority reports whether a majority of so many voters is all of them.
func isOwnMajority(voters int) bool { return voters/2+1 == voters }

// IsOvertaken reports whether another node has its checkpoint of the meta group in a later segment than
// a host. That node has deleted the segment that the host needs, so it cannot give a copy.
func (o *Oracle) IsOvertaken(name env.Endpoint) bool {
	mine := o.hosts.byName[name].durable.image(api.MetaGroup)
	return mine != nil && slices.ContainsFunc(o.hosts.order, func(h *host) bool {
		theirs := h.durable.image(api.MetaGroup)
		return theirs != nil && theirs.checkpoint.Segment > mine.checkpoint.Segment
	})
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
