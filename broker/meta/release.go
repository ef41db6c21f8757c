package meta

import "github.com/reprise-mq/reprise/broker/api"

// Release is the evidence that a node needs to remove a replica: what the meta group has committed about it.
type Release struct {
	Group   api.GroupID
	Replica api.ReplicaID
	Reason  ReleaseReason
}

// ReleaseReason says why a replica is needed no more.
type ReleaseReason string

// The reasons of a Release.
const (
	TopicDeleted      ReleaseReason = "its topic is deleted"
	ExcludedByPlan    ReleaseReason = "a recovery has removed it"
	SuccessorComplete ReleaseReason = "the partition is complete without it"
	ReplacedEmpty     ReleaseReason = "it was replaced before it had a log"
)

// ReleaseOf returns the evidence that a node may remove a replica, or false if the node must keep the replica.
// A release is final, so old metadata can only delay it. No replica of the meta group is ever released.
func (s *State) ReleaseOf(node api.NodeID, group api.GroupID, id api.ReplicaID, hasLog bool) (Release, bool) {
	if group == api.MetaGroup || group > s.LastGroup() {
		return Release{}, false
	}

	release := Release{Group: group, Replica: id}
	p := s.PartitionOf(group)
	switch {
	case p == nil:
		release.Reason = TopicDeleted
	case id > p.LastReplica() || p.NodeOf(id) != 0:
		// The replica is newer than this state, or listed in it.
		return Release{}, false
	case p.Recovery.Excludes(id):
		release.Reason = ExcludedByPlan
	case !p.MayHold(node, id):
		// Only the report of a complete configuration unlists a replica, or ends the addition of its successor.
		release.Reason = SuccessorComplete
	case !hasLog:
		release.Reason = ReplacedEmpty
	default:
		return Release{}, false
	}
	return release, true
}
