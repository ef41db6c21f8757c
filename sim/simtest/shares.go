package simtest

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

const shareStart = "share.auto.offset.reset"

// share is a share group in a partition of which a process has asked for records.
type share struct {
	groupPartition
	// log is the partition's raft group.
	log api.GroupID
}

// acquires notes a request for records, and returns its partitions.
func (in *instance) acquires(q *api.AcquireRequest) (sources []partition) {
	r := in.run
	for _, from := range q.Sources {
		p := groupPartition{q.Group, r.partitionOf(from.Topic, from.Partition)}
		sources = append(sources, p.partition)
		s, found := r.shareOf(p)
		if found && !slices.Contains(r.shares, s) {
			r.shares = append(r.shares, s)
		}
		// A feed must wait until a group that starts at the latest offset has found its place.
		if found && (r.Oracle.Meta().GroupConfig(q.Group).Start == api.OffsetSpec_EARLIEST || r.Oracle.DescribeShare(s.log, s.group) != nil) {
			in.fetches(p.partition, 0)
		}
	}
	return sources
}

func (r *run) shareOf(p groupPartition) (_ share, found bool) {
	t := r.Oracle.Meta().TopicByName(p.Topic)
	if t == nil || p.Number < 0 || int(p.Number) >= len(t.Partitions) {
		return share{}, false
	}
	return share{p, t.Partitions[p.Number].Group}, true
}

// settles reports whether a request accepts or rejects records. Faults take that for a commit.
func settles(q *api.AcknowledgeRequest) bool {
	return slices.ContainsFunc(q.GetAcknowledgements(), func(a *api.Acknowledgement) bool { return applog.FateOf(a) != 0 })
}

func (in *instance) acknowledges(q *api.AcknowledgeRequest) {
	r := in.run
	if len(q.Acknowledgements) > 0 {
		r.busyAt, in.holds = r.worldTime(), false
	}
	if settles(q) && r.faults.isFed(r.partitionOf(q.Topic, q.Partition).Topic) {
		r.advancedAt = r.worldTime()
	}
}

// lacksStart reports whether nobody has said where a share group begins.
func (r *run) lacksStart(group string) bool {
	return group != "" && !slices.ContainsFunc(r.Oracle.Meta().DescribeGroupConfigs(group).Groups[0].Configs, func(c *api.TopicConfig) bool { return c.Name == shareStart })
}

// tendShares does at each patrol what an operator would do: it lets a new share group begin at the earliest
// offset, because a consumer has no setting for that. It also cuts the locks of dead and frozen processes short.
func (j *injector) tendShares() {
	r, asked := j.run, map[string]bool{}
	for _, s := range r.shares {
		if !asked[s.group] && r.lacksStart(s.group) {
			asked[s.group], r.startedEarliest[s.group] = true, true
			j.askLeader(api.MetaGroup, &api.AlterGroupConfigsRequest{Group: s.group, Set: []*api.TopicConfig{{Name: shareStart, Value: "earliest"}}})
		}
		for _, held := range r.Oracle.DescribeShare(s.log, s.group).GetRanges() {
			if in := r.joiners[memberName{kafka: held.Member}]; held.Member != "" && in != nil && j.hasTimedOut(in) && j.mayEndLocks(in) {
				j.askLeader(s.log, &api.AcknowledgeRequest{Topic: &api.TopicRef{Name: s.Topic}, Partition: int32(s.Number), Group: s.group, Member: held.Member, ReleaseRest: true})
				break
			}
		}
	}
}

// placeIn returns below which offsets a member's group has finished and fetched a partition. offsets has
// those of consumer groups.
func (in *instance) placeIn(p groupPartition, offsets map[groupPartition]api.Offset) (finished, fetched api.Offset) {
	if s, found := in.run.shareOf(p); found {
		if state := in.run.Oracle.DescribeShare(s.log, s.group); state != nil {
			return api.Offset(state.Start), api.Offset(state.Next)
		}
	}
	return offsets[p], in.positions[p.partition]
}
