// Package ownership checks that a member of the consumer group reads a partition only when it may.
//
// The package learns from the coordinator's answers which member owns a partition. As long as that
// member surely owns it, no other member may start to read it. The package sends no messages.
//
// This package is not a stable API.
package ownership

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/testbed"
)

const (
	// LeaseBroken: a member lost a partition although its session was not over, or two members read
	// a partition at the same time.
	LeaseBroken oracle.Name = "lease-broken"
	// Unfenced: a new owner of a partition got an epoch that is not higher than the epoch of an
	// earlier owner. An external store that compares epochs could not tell the two apart, or would
	// refuse the new one.
	Unfenced oracle.Name = "unfenced-owner"
	// LateStart: the consumer group skipped the first records of a partition that is newer than the
	// group.
	LateStart oracle.Name = "late-start"
)

// Judge checks that each member of the consumer group reads a partition only when it may.
type Judge struct {
	// Replaceable is the instance name of a static member whose place a misbehaving client may take
	// permanently. It is "" if no member can be spared.
	Replaceable string
	// Contacts has the last heartbeat of each member.
	Contacts *Contacts

	run *testbed.Run
	// memberships has an entry for each client that is currently a member of the consumer group.
	memberships []*Membership
	// latest maps each partition of the shared topic to the last member that started to read it.
	latest map[int32]reader
	// owners maps each partition, of any topic, to its last owner and that owner's epoch.
	owners map[core.TopicPartition]owner
	// newestAtStart is the highest raft group id at the time when the consumer group began to read
	// the shared topic, 0 before that. Ids only grow, so a partition with a higher raft group id is
	// newer than the consumer group.
	newestAtStart api.GroupID
}

// reader is a member that has begun to read. skewed: its lease may have been over by then.
type reader struct {
	member uint64
	skewed bool
}

// owner is a member with the epoch of its assignment.
type owner struct{ member, epoch uint64 }

// New returns a Judge that checks partition ownership in the run's consumer group.
func New(run *testbed.Run) *Judge {
	return &Judge{
		Contacts: newContacts(run), run: run,
		latest: make(map[int32]reader), owners: make(map[core.TopicPartition]owner),
	}
}

// Observe checks an event of the clients' history.
func (j *Judge) Observe(e histories.Event) {
	switch topic := j.run.Plan.Workload.Topic; {
	case e.Note != nil && e.Note.Topic == topic && e.Op == histories.Assigned && e.Note.Group == plan.GroupName && !e.Note.Stale:
		j.checkNewReader(e.Note.Member, int32(e.Note.Partition), true)
	case e.Call != nil && e.Call.Topic == topic && e.Op == histories.Fetch && e.Call.Group == plan.GroupName:
		j.checkRecordReceiver(e.Call.Member, int32(e.Call.Partition))
	}
}

// checkNewReader checks that a member does not start to read a partition that another member still
// owns. byLease says that the member goes by its own clock.
func (j *Judge) checkNewReader(member uint64, p int32, byLease bool) {
	j.latest[p] = reader{member, j.Contacts.skewed(member)}
	for _, m := range j.memberships {
		if m.ID != member && m.Owns(p) && !(byLease && j.excusesSkew(member, m.ID)) {
			j.run.FailAbout(LeaseBroken, j.about(p).Of(member, m.ID),
				"member %d begins to read partition %d of %s, which member %d still owns and has not given up: %s",
				member, p, j.run.Plan.Workload.Topic, m.ID, j.Contacts.Describe(m.ID))
		}
	}
}

// checkRecordReceiver checks that a member gets no records of a partition after another member has
// started to read it.
func (j *Judge) checkRecordReceiver(member uint64, p int32) {
	switch latest, known := j.latest[p]; {
	case !known:
	case latest.member == member:
		j.latest[p] = reader{member, latest.skewed && j.Contacts.skewed(member)}
	case j.excusesStaleLease(member):
	case j.run.Excuses().Use(excuse.SkewedLease, latest.skewed):
		j.latest[p] = reader{member: member} // its lease is sound, so the other's was over
	default:
		j.run.FailAbout(LeaseBroken, j.about(p).Of(member, latest.member),
			"member %d is still handed records of partition %d of %s, which member %d has begun to read: %s",
			member, p, j.run.Plan.Workload.Topic, latest.member, j.Contacts.Describe(member))
	}
}

// Overtaken reports whether another member has begun to read a partition of this one, which has an
// excuse for not knowing that.
func (j *Judge) Overtaken(member uint64, p core.TopicPartition) bool {
	last := j.owners[p].member
	if p.Topic == j.run.Plan.Workload.Topic {
		last = j.latest[int32(p.Partition)].member // includes the rogues
	}
	return last != member && j.excusesStaleLease(member)
}

// excusesStaleLease reports whether a member may trust a lease that the coordinator has ended.
func (j *Judge) excusesStaleLease(member uint64) bool {
	return j.run.Excuses().Use(excuse.RivalInstance, j.Contacts.contested(member) && j.Contacts.mayHoldLease(member)) || j.excusesSkew(member)
}

func (j *Judge) excusesSkew(members ...uint64) bool {
	return j.run.Excuses().Use(excuse.SkewedLease, slices.ContainsFunc(members, j.Contacts.skewed))
}

// about returns the subject of a failure in a partition of the shared topic.
func (j *Judge) about(p int32, aspects ...oracle.Aspect) oracle.Subject {
	return j.run.AboutPartition(j.run.Plan.Workload.Topic, api.Partition(p), append(aspects, oracle.Consumers)...)
}

// Assigned checks the offset at which a member starts to read a partition.
func (j *Judge) Assigned(member uint64, p core.AssignedPartition) {
	if p.Epoch != 0 { // the oldest release sends no epoch, and does not track new partitions
		j.checkStart(member, p)
	}
}

// CheckEpoch checks that a new owner of a partition has a higher epoch than the owner before. A member with a
// lower epoch and an excuse for it is stale, and does not become the owner.
func (j *Judge) CheckEpoch(member uint64, p core.AssignedPartition) (stale bool) {
	before := j.owners[p.TopicPartition]
	if before.member != member && p.Epoch < before.epoch && j.excusesStaleLease(member) {
		return true
	}
	if before.member != member && before.epoch != 0 && p.Epoch <= before.epoch {
		j.run.FailAbout(Unfenced, j.run.AboutPartition(p.Topic, p.Partition, oracle.Consumers).Of(member, before.member),
			"member %d begins to read partition %d of %s in epoch %d, which must be higher than that of the owner before: member %d had epoch %d",
			member, p.Partition, p.Topic, p.Epoch, before.member, before.epoch)
	}
	j.owners[p.TopicPartition] = owner{member, p.Epoch}
	return false
}

// checkStart checks that a partition created after the consumer group began reading is read from
// its first record, even if the group normally starts at the end of the log.
func (j *Judge) checkStart(member uint64, p core.AssignedPartition) {
	m := j.run.Oracle.Meta()
	// A group from the first release has no beginning. It gets one an entry later than its epochs.
	config := &j.run.Plan.Config
	upgraded := config.Older && config.OlderLevel == 0
	if j.newestAtStart == 0 && p.Topic == j.run.Plan.Workload.Topic && (!upgraded || j.run.Oracle.HasBeginning(plan.GroupName)) {
		j.newestAtStart = m.LastGroup()
	}
	t := m.TopicByID(p.ID)
	if t == nil || j.newestAtStart == 0 || p.Committed {
		return
	}
	group := t.Partitions[p.Partition].Group
	if start := j.run.Oracle.LogStart(group); group > j.newestAtStart && p.Offset > start {
		j.run.FailAbout(LateStart, oracle.About(oracle.Consumers).In(group).Of(member),
			"member %d begins to read partition %d of %s at offset %d: the partition is newer than the consumer group, and begins at offset %d",
			member, p.Partition, p.Topic, p.Offset, start)
	}
}
