package replica

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/segment"
)

// The functions of this file serve package recovery, which works on the logs of a stopped node.

// LogFolder returns the folder of a replica's log with the given number, below the group's folder.
func LogFolder(groupFolder string, id api.ReplicaID, number uint64) string {
	return folderName(Config{Folder: groupFolder, ID: id}, number)
}

// ConfAfter returns the configuration after an entry that changes it.
func ConfAfter(conf *raftpb.ConfState, change segment.Frame) (*raftpb.ConfState, error) {
	return applyConfChange(conf, decodeConfChange(change))
}

// ChangesToSoleVoter returns the changes, at least one, after which a replica is the only member of
// its group. The replica need not be a member before.
func ChangesToSoleVoter(conf *raftpb.ConfState, id api.ReplicaID) (changes []*raftpb.ConfChangeV2) {
	if len(conf.GetVotersOutgoing()) > 0 {
		changes = append(changes, &raftpb.ConfChangeV2{}) // leaves the joint configuration
	}
	changes = append(changes, &raftpb.ConfChangeV2{Changes: singleChange(raftpb.ConfChangeAddNode, id)})
	for _, other := range ids(slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetLearnersNext())) {
		if other != id {
			changes = append(changes, &raftpb.ConfChangeV2{Changes: singleChange(raftpb.ConfChangeRemoveNode, other)})
		}
	}
	return changes
}
