package recovery

import (
	"slices"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/files"
	"github.com/reprise-mq/reprise/broker/meta"
)

// Holdings says what would be lost with a data folder, as far as the metadata in that folder knows.
type Holdings struct {
	// Alone is set if the node is the only one of its cluster, so that the metadata would be lost too.
	Alone bool
	// Sole has the names of the partitions that have no complete replica on another node.
	Sole []string
	// Unknown counts the logs of partitions that are newer than the readable metadata.
	Unknown int
}

// ReadHoldings returns a process that finds out what only the data folder of a stopped node has, and
// calls done once. It changes nothing. Of the logs it reads only the metadata's, so it is quick.
func ReadHoldings(o Options, w broker.World, done func(Holdings, error)) env.Process {
	var found Holdings
	in := &inspector{
		Files: files.New(readOnly{w.Disk}), Options: o, world: w, done: func(err error) { done(found, err) },
		onlyMeta: true,
	}
	in.readStage(func(*Folder) {
		in.takeSurvey(func() {
			state, ok := in.surveyedMetadata()
			if in.lostIdentity() {
				in.identity.Node = in.journalNode()
			}
			if !ok || in.lostIdentity() {
				in.end(ErrNoNode)
				return
			}
			in.listGroups(func(groups []api.GroupID) {
				found = holdingsOf(state, in.identity.Node, groups)
				in.end(nil)
			})
		})
	})
	return in
}

// holdingsOf looks up the raft groups of which a node has a log.
func holdingsOf(state *meta.State, node api.NodeID, groups []api.GroupID) Holdings {
	h := Holdings{Alone: len(state.Nodes()) == 1 && state.Node(node) != nil}
	for _, group := range groups {
		switch p := state.PartitionOf(group); {
		case group > state.LastGroup():
			h.Unknown++
		case p != nil && isSole(p.Replicas, node):
			h.Sole = append(h.Sole, p.String())
		}
	}
	return h
}

// isSole reports whether a node has one of a partition's replicas, and no other is sure to have its records.
func isSole(replicas []meta.Replica, node api.NodeID) bool {
	at := slices.IndexFunc(replicas, func(r meta.Replica) bool { return r.Node == node })
	if at < 0 {
		return false
	}
	return !slices.ContainsFunc(replicas, func(other meta.Replica) bool {
		// A replica that is being added may have no record yet. One that is being removed may be gone,
		// unless it still waits for this one.
		mayBeGone := other.Removing && !replicas[at].Adding
		return other.Node != node && !other.Adding && !mayBeGone
	})
}
