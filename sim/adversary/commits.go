package adversary

import (
	"fmt"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/ownership"
	"github.com/reprise-mq/reprise/sim/plan"
)

// futureEpoch is a member epoch that no run reaches, so the coordinator must refuse it. Real epochs
// can start as high as api.FencingEpochs, hence the large multiple.
const futureEpoch = 1000 * api.FencingEpochs

// neverHad is the remark in a failure message about a commit in epoch 0 or in futureEpoch.
const neverHad = "the member never had that epoch"

// commitment is an offset commit for one partition, as a rogueMember sends it.
type commitment struct {
	member, epoch, sequence uint64
	partition               int32
	offset                  api.Offset
}

// commit sends a commit and checks that the answer has one of the allowed codes. OK stands for
// success. Retriable errors and missing answers are always allowed.
func (m *rogueMember) commit(c commitment, what string, allowed ...api.Code) {
	r, topic := m.run, m.run.Plan.Workload.Topic
	process := r.Recorder.NewProcess()
	r.Recorder.Invoke(r.Now(), process, histories.Call{
		Op: histories.Commit, Group: plan.GroupName, Member: c.member,
		Offsets: []histories.GroupOffset{{Topic: topic, Partition: api.Partition(c.partition), Offset: c.offset}},
	})
	m.ask(api.NewRequest(&api.CommitOffsetsRequest{
		Shard: shard(), Group: plan.GroupName, Member: c.member, Epoch: c.epoch, Sequence: c.sequence,
		Offsets: []*api.GroupOffset{{Partition: m.partition(c.partition), Offset: int64(c.offset)}},
	}), func(answer *api.Response) {
		code := answer.GetError().GetCode()
		if answer != nil && code == api.Code_OK {
			r.Recorder.Ok(r.Now(), process, histories.Answer{})
			if m.membership != nil && m.membership.ID == c.member {
				m.acknowledged = max(m.acknowledged, c.sequence)
			}
		} else {
			m.adversary.recordError(process, answer)
		}
		about := r.AboutPartition(topic, api.Partition(c.partition), oracle.Consumers).On(rawName).Of(c.member)
		switch {
		case answer == nil || code.Retriable() || slices.Contains(allowed, code):
		case code == api.Code_OK:
			r.FailAbout(BadInputTaken, about,
				"%s. The commit must be refused, but is accepted. %s", c.describe(topic, what), m.standing(c))
		default:
			r.FailAbout(GoodInputRefused, about,
				"%s. The answer must be one of %v, but is %v. %s", c.describe(topic, what), allowed, answer.GetError(), m.standing(c))
		}
	})
}

// describe formats the commit for a failure message. The last argument is a remark to put in
// parentheses, such as why the commit is invalid.
func (c commitment) describe(topic, what string) string {
	epoch := fmt.Sprint("epoch ", c.epoch)
	if c.epoch == futureEpoch {
		epoch = "an epoch far in the future"
	}
	return fmt.Sprintf("the client raw commits offset %d of partition %d of %s as member %d with %s (%s)", c.offset, c.partition, topic, c.member, epoch, what)
}

// standing describes the coordinator's view of the member that a commit names: its epoch, and
// whether it owns the commit's partition.
func (m *rogueMember) standing(c commitment) string {
	p := consumergroup.Partition{Topic: m.run.SharedTopic(), Number: api.Partition(c.partition)}
	for _, known := range m.run.Oracle.Members(plan.GroupName) {
		if uint64(known.ID) != c.member {
			continue
		}
		owns := "does not own"
		if slices.Contains(known.Keeps, p) || slices.Contains(known.Gives, p) {
			owns = "owns"
		}
		return fmt.Sprintf("At the coordinator, the member now has epoch %d and %s the partition", known.Epoch, owns)
	}
	return "The coordinator has no such member now"
}

// commitOwn sends a valid but harmless commit: it repeats the committed offset of a partition that
// m owns. That offset cannot be stale, because only the owner may commit. If m does not know the
// offset yet, commitOwn only fetches it.
func (m *rogueMember) commitOwn() {
	s := m.membership
	mine := s.Owned()
	if len(mine) == 0 {
		m.beat()
		return
	}
	p := mine[m.draw(drawValue, int64(len(mine)))]
	at, known := m.committed[p]
	if !known {
		m.locate(p)
		return
	}
	m.commits++
	m.commit(commitment{s.ID, s.Epoch, m.commits, p, at}, "the member owns the partition", api.Code_OK, api.Code_UNKNOWN_MEMBER)
}

// locate fetches the consumer group's committed offset of partition p, and records it as this
// member's read position.
func (m *rogueMember) locate(p int32) {
	r, s := m.run, m.membership
	process := r.Recorder.NewProcess()
	r.Recorder.Invoke(r.Now(), process, histories.Call{
		Op: histories.FetchOffset, Group: plan.GroupName, Topic: r.Plan.Workload.Topic, Partition: api.Partition(p),
	})
	m.ask(api.NewRequest(&api.FetchOffsetsRequest{
		Shard: shard(), Group: plan.GroupName, Partitions: m.partitions([]int32{p}),
	}), func(answer *api.Response) {
		told := answer.GetFetchOffsets().GetOffsets()
		if len(told) != 1 {
			m.adversary.recordError(process, answer)
			m.expect(answer, "asks for an offset")
			return
		}
		at := api.Offset(told[0].GetOffset())
		r.Recorder.Ok(r.Now(), process, histories.Answer{Offset: at})
		// If the group has no committed offset, this member must not commit one, because the group
		// would then skip all records before it.
		if at >= 0 && s == m.membership && s.StartReading(p, at) {
			m.committed[p] = at
		}
	})
}

// commitLost sends a commit that the coordinator must refuse: under one of m's former member ids,
// with an invalid epoch, or for a partition that m does not own.
func (m *rogueMember) commitLost() {
	s := m.membership
	id, epoch, what := s.ID, s.Epoch, "the member does not own the partition"
	p := int32(m.draw(drawValue, int64(m.run.Plan.Workload.Partitions)))
	refusals := []api.Code{api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER}
	switch kind := m.draw(drawVariant, 6); {
	case kind == 0 && len(m.former) > 0:
		id, what = m.former[m.draw(drawDetail, int64(len(m.former)))], "that membership has ended"
		epoch = 0 // ensures a refusal even if the coordinator still knows the former member
	case kind == 1:
		epoch, what = futureEpoch, neverHad
	case kind == 2:
		epoch, what = 0, neverHad
	case s.Keeps[p] || s.Gives[p]:
		m.beat()
		return
	case kind == 3:
		epoch = uint64(m.draw(drawDetail, int64(epoch)))
	}
	m.commit(commitment{id, epoch, 0, p, 0}, what, refusals...)
}

// commitAs commits in the name of another member. It commits to a partition that the other member
// does not own, or it uses a wrong epoch.
func (m *rogueMember) commitAs() {
	if len(m.others) == 0 {
		m.describe()
		return
	}
	o := m.others[m.draw(drawVariant, int64(len(m.others)))]
	p := int32(m.draw(drawValue, int64(m.run.Plan.Workload.Partitions)))
	owned, epoch := ownership.SharedPartitions(m.run, slices.Concat(o.GetKeeps(), o.GetGives())), o.GetEpoch()
	what := "the member does not own the partition in that epoch"
	if owned[p] {
		epoch, what = []uint64{0, futureEpoch}[m.draw(drawDetail, 2)], neverHad
	}
	m.commit(commitment{o.GetMember(), epoch, 0, p, 0}, what, api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER)
}

// commitOlder sends an earlier commit again, with the same sequence number but another offset. The
// committed offset must not change. A repetition of the last commit may get the old answer. A
// repetition of an older commit must get an error.
func (m *rogueMember) commitOlder() {
	s := m.membership
	read := s.Reading()
	if m.acknowledged < 2 || len(read) == 0 {
		m.commitOwn()
		return
	}
	p := read[m.draw(drawValue, int64(len(read)))]
	c := commitment{s.ID, s.Epoch, m.acknowledged, p, 0}
	refusals := []api.Code{api.Code_STALE_COMMIT, api.Code_MEMBER_FENCED, api.Code_UNKNOWN_MEMBER}
	if m.draw(drawVariant, 2) == 0 {
		m.commit(c, "with the sequence of the member's last commit", append(refusals, api.Code_OK)...)
		return
	}
	c.sequence--
	m.commit(c, "with a sequence below that of the member's last commit", refusals...)
}
