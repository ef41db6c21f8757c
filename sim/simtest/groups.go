package simtest

import (
	"maps"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/transaction"
)

// census is a view of the groups and transactions. It comes from the coordinator's committed log, because
// no message shows that a session has expired.
type census struct {
	// shard is the raft group of the only coordinator; see run.Configure.
	shard       api.GroupID
	members     []member
	rebalancing bool
	// open has the transactions that are not complete.
	open []transaction.Status
}

// member is a member of a consumer group.
type member struct {
	group string
	name  memberName
	// in is nil if its join has not been answered.
	in   *instance
	owns []partition
	// static: it has a group.instance.id, so it keeps its partitions if it restarts within its session timeout.
	static  bool
	session env.Time
}

// memberName identifies a member by one of its fields.
type memberName struct {
	kafka  string
	native uint64
}

func (r *run) takeCensus() (c census) {
	t := r.Oracle.Meta().TopicByName(api.GroupsTopic)
	if t == nil {
		return c
	}
	c.shard = t.Partitions[0].Group
	state := r.Oracle.Shard(c.shard)
	if state == nil {
		return c
	}
	for _, g := range state.Groups() {
		d, _ := state.Describe(g.Name)
		for _, m := range d.Members {
			c.members = append(c.members, r.memberOf(g.Name, m))
		}
		c.rebalancing = c.rebalancing || g.Members > 0 && state.Rebalancing(g.Name)
	}
	c.open = state.Transactions().Active()
	return c
}

func (r *run) memberOf(group string, info consumergroup.MemberInfo) member {
	m := member{group: group, name: memberName{native: uint64(info.ID)}}
	if info.Kafka != nil {
		m.name = memberName{kafka: info.Kafka.Member.Id}
		m.static = info.Kafka.Member.Instance != ""
	}
	m.session = env.Time(info.Session) * env.Millisecond
	m.in = r.joiners[m.name]
	for _, p := range info.Keeps {
		m.owns = append(m.owns, r.partitionOf(&api.TopicRef{Id: uint64(p.Topic)}, int32(p.Number)))
	}
	for _, topic := range slices.Sorted(maps.Keys(info.Assigned)) {
		for _, number := range info.Assigned[topic] {
			m.owns = append(m.owns, partition{Topic: topic, Number: number})
		}
	}
	return m
}

func (m member) isDead() bool { return m.in == nil || m.in.down.Load() }

func (c *census) isMember(in *instance) bool {
	return slices.ContainsFunc(c.members, func(m member) bool { return m.in == in })
}

func (c *census) ownedBy(in *instance) (list []groupPartition) {
	for _, m := range c.members {
		if m.in == in {
			for _, p := range m.owns {
				list = append(list, groupPartition{m.group, p})
			}
		}
	}
	return list
}

// isDisturbed reports whether partitions are about to move, or a process has yet to get back to work.
func (j *injector) isDisturbed() bool {
	return j.rebalancing || slices.ContainsFunc(j.members, member.isDead) || slices.ContainsFunc(j.run.processes, j.isReturning)
}

// isReturning reports whether a process is on its way back to what it did before a fault.
func (j *injector) isReturning(p *process) bool {
	in := p.current
	if p.stopping || p.hitAt == 0 || j.run.since(p.hitAt) > recoveryTime || in != nil && in == j.victim {
		return false
	}
	return in == nil || p.hasJoined && !j.isMember(in) || !p.hasJoined && p.hasWorked && !in.working
}

// isSteady reports whether the whole program can work.
func (j *injector) isSteady() bool { return j.victim == nil && !j.disturbed }

// shortSession takes the place of a longer session or transaction timeout that ends early.
const shortSession = 2 * env.Second

// cutTimeoutsShort does what an operator could do: it removes the members of dead and frozen processes, and
// aborts their transactions. It asks again at each patrol, until the census shows the effect.
func (j *injector) cutTimeoutsShort() {
	for _, m := range j.members {
		switch {
		case m.in == nil:
		case m.name.kafka == "":
			// Our own client relies on its lease for as long as its goroutines run.
			if m.isDead() && j.isOverdue(m.in, 0) {
				j.ask(&api.LeaveGroupRequest{Shard: groupsTopic(), Group: m.group, Member: m.name.native})
			}
		case m.in.delays&beforeHeartbeat != 0, j.hasTimedOut(m.in) && j.mayEndSession(m):
			j.remove(m)
		}
	}
	for _, t := range j.open {
		in := j.run.transactors[t.Name]
		switch {
		case t.Phase != transaction.Ongoing || in == nil || !j.isOverdue(in, shortSession):
		case in.down.Load():
			j.abortEarly(t, in)
		case !j.hasOffsets(j.run, t):
			// A zombie keeps its transaction, unless that has offsets, for which the successor would wait.
		case in == j.victim || j.expiresEarly("the transaction", in):
			j.abort(t)
		}
	}
}

// mayEndSession reports whether the session of a dead or frozen member may end now. That only saves time if the
// member was sure to lose it. In the other cases it is a shortcut.
func (j *injector) mayEndSession(m member) bool {
	in := m.in
	switch {
	case in.down.Load() && (!m.static || in.process.stopping):
		return true
	case in == j.victim && !j.outlivesTransaction(m):
		return true
	}
	return j.expiresEarly("the session", in)
}

// mayEndLocks is mayEndSession for the locks that an instance has in a share group.
func (j *injector) mayEndLocks(in *instance) bool {
	return in.down.Load() || in == j.victim || j.expiresEarly("a lock", in)
}

// hasOffsets reports whether one of the open transactions has offsets.
func (c *census) hasOffsets(r *run, t transaction.Status) bool {
	return r.Oracle.Shard(c.shard).OpenTransaction(t.Holder) != 0
}

func (j *injector) abort(t transaction.Status) {
	j.ask(&api.AbortTransactionRequest{Shard: groupsTopic(), TransactionalId: t.Name, Number: uint64(t.Number)})
}

// remove ends the session of a Kafka client. A share group has no request for that, so it leaves in the member's name.
func (j *injector) remove(m member) {
	if j.run.Oracle.Shard(j.shard).IsShare(m.group) {
		j.ask(&api.ConsumerBeatRequest{Shard: groupsTopic(), Group: m.group, Share: true, Member: &api.KafkaMember{Id: m.name.kafka, Generation: -1}})
	} else {
		j.ask(&api.RemoveMembersRequest{Shard: groupsTopic(), Group: m.group, Members: []*api.KafkaMember{{Id: m.name.kafka}}})
	}
}

// hasTimedOut reports whether the sessions and locks of a Kafka client are to end now.
func (j *injector) hasTimedOut(in *instance) bool {
	return j.isOverdue(in, shortSession) || (in.down.Load() || in == j.victim) && j.isOverdue(in, 0)
}

// isOverdue reports whether an instance has been dead or frozen for long enough to end its timeouts.
func (j *injector) isOverdue(in *instance, least env.Time) bool {
	c := j.run.config
	return !c.FullTimeouts && in.silentAt != 0 && j.run.since(in.silentAt) >= max(least, c.timing().timeout)
}

func groupsTopic() *api.TopicRef { return &api.TopicRef{Name: api.GroupsTopic} }

// ask sends a request to the coordinator.
func (j *injector) ask(body api.RequestBody) { j.askLeader(j.shard, body) }

// askLeader sends a request from the body's machine to a leader. The body's client ignores the answer,
// because its own requests have lower ids.
func (j *injector) askLeader(of api.GroupID, body api.RequestBody) {
	const firstID = 1 << 62
	if leader, _, ok := j.run.Oracle.Leader(of); ok {
		q := api.NewRequest(body)
		q.Id = firstID + j.asks
		j.asks++
		j.run.processes[0].latest.gate.Network.Send(leader, &api.Message{Body: &api.Message_Request{Request: q}})
	}
}

// noteVictim keeps other faults from expelling a member while this one does, so that a successor is left.
func (j *injector) noteVictim(f Fault, in *instance) {
	if f.Kind&expulsions != 0 && j.isMember(in) {
		j.victim = in
	}
}

// handover returns the steps in which an instance loses its partitions to others. expelled is called when it
// is in no group any more.
func (j *injector) handover(in *instance, expelled func()) []step {
	const successorTime = 5 * env.Second
	r, lost, begun := j.run, j.ownedBy(in), j.run.worldTime()
	var heirs []*instance
	var deliveredAt env.Time
	hasRecords := func(heir *instance) bool {
		return slices.ContainsFunc(lost, func(p groupPartition) bool { return heir.deliveredAt[p.partition] > begun })
	}
	hasWritten := func(heir *instance) bool { return heir.wroteAt > deliveredAt }
	return []step{
		// The limit is for a coordinator that stays down until Settle.
		{limit: env.Time(r.config.TimeLimit) / 3, until: func() bool { return in.down.Load() || !j.isMember(in) }, then: expelled},
		{limit: recoveryTime, until: func() bool { return in.down.Load() || !j.disturbed }, then: func() { heirs = j.ownersOf(lost) }},
		{limit: successorTime, until: func() bool {
			deliveredAt = r.worldTime() - patrolEvery
			j.burst()
			return len(heirs) == 0 || slices.ContainsFunc(heirs, hasRecords)
		}},
		{limit: env.Second, until: func() bool { return len(heirs) == 0 || slices.ContainsFunc(heirs, hasWritten) }},
	}
}

func (c *census) ownersOf(partitions []groupPartition) (owners []*instance) {
	for _, m := range c.members {
		if !m.isDead() && slices.ContainsFunc(m.owns, func(p partition) bool { return slices.Contains(partitions, groupPartition{m.group, p}) }) {
			owners = append(owners, m.in)
		}
	}
	return owners
}
