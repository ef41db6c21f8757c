package recovery

import (
	"cmp"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
)

// candidate is a survivor's log of one raft group.
type candidate struct {
	*Log
	node api.NodeID
}

// candidates are all readable logs of a raft group, by node.
type candidates []candidate

// best returns the log to keep: the newest, unless it is damaged and another log has more intact
// offsets, or is an intact copy. Offsets that the newest log has deleted on purpose do not count.
func (cs candidates) best(load map[api.NodeID]int) candidate {
	newest := cs.newest(load)
	intact := func(c candidate) api.Offset {
		n := c.End - max(c.Start, newest.Start)
		for _, g := range c.Destroyed {
			n -= max(0, g.To-max(g.From, newest.Start))
		}
		return n
	}
	others := slices.DeleteFunc(slices.Clone(cs), func(c candidate) bool {
		return intact(c) <= intact(newest) && (c.Rebuilt || c.Last != newest.Last || c.LastTerm != newest.LastTerm)
	})
	if newest.Rebuilt && len(others) > 0 {
		return others.best(load)
	}
	return newest
}

// newest returns the most up-to-date log, as an election would. Of equal logs it prefers that of the
// node with the least load.
func (cs candidates) newest(load map[api.NodeID]int) candidate {
	return slices.MaxFunc(cs, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.Last, b.Last), cmp.Compare(load[b.node], load[a.node]))
	})
}

// hasMajority reports whether the intact logs are a majority of the voters that a log knows.
func (cs candidates) hasMajority(of *Log) bool {
	if of.Rebuilt && of.Conf == nil {
		return false // the voters are unknown
	}
	for _, voters := range [][]uint64{of.Conf.GetVoters(), of.Conf.GetVotersOutgoing()} {
		present := 0
		for _, c := range cs {
			if !c.LostTail && slices.Contains(voters, uint64(c.Replica)) {
				present++
			}
		}
		if len(voters) > 0 && present <= len(voters)/2 {
			return false
		}
	}
	return true
}

// lastReplica returns the highest replica id that the logs know. The metadata may be older.
func (cs candidates) lastReplica() (last api.ReplicaID) {
	for _, c := range cs {
		ids := slices.Concat(c.Conf.GetVoters(), c.Conf.GetVotersOutgoing(), c.Conf.GetLearners(), []uint64{uint64(c.Replica)})
		last = max(last, api.ReplicaID(slices.Max(ids)))
	}
	return last
}
