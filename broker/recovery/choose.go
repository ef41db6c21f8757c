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

// best returns the most up-to-date log, as an election would. Of equal logs it prefers that of the
// node with the least load. A log with damage in its older segments gives way to one with more intact
// offsets, because the other logs are dropped.
func (cs candidates) best(load map[api.NodeID]int) candidate {
	best := slices.MaxFunc(cs, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.Last, b.Last), cmp.Compare(load[b.node], load[a.node]))
	})
	others := slices.DeleteFunc(slices.Clone(cs), func(c candidate) bool { return c.intactOffsets() <= best.intactOffsets() })
	if (best.LostHead || best.DamagedBelow > 0) && len(others) > 0 {
		return others.best(load)
	}
	return best
}

func (l *Log) intactOffsets() api.Offset { return l.End - max(l.Start, l.DamagedBelow) }

// hasMajority reports whether the intact logs are a majority of the voters that a log knows.
func (cs candidates) hasMajority(of *Log) bool {
	for _, voters := range [][]uint64{of.Conf.GetVoters(), of.Conf.GetVotersOutgoing()} {
		present := 0
		for _, c := range cs {
			if !c.LostTail && !c.LostHead && slices.Contains(voters, uint64(c.Replica)) {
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
