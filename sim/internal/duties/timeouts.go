package duties

import (
	"cmp"
	"math"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/transaction"
	"github.com/reprise-mq/reprise/sim/internal/excuse"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// TimeoutIgnored: a session or a transaction outlasts its timeout.
const TimeoutIgnored oracle.Name = "timeout-ignored"

const (
	// A coordinator checks transactions every roundTicks, and members every sessionTicks.
	roundTicks, sessionTicks ticks = 4, 20
	// handoverTicks is the longest time for which a failing hand-over makes raft drop proposals.
	handoverTicks ticks = 16
)

// contacts has what a process has heard from the members of groups.
type contacts struct {
	members map[memberName]*contact
	asking  map[testbed.RequestKey]memberName
	// timed has the number of members and active transactions of each shard, at the last look.
	// mostTimed has the highest such number.
	timed, mostTimed map[api.GroupID]int
}

// memberName has the id of our own client, or that of a Kafka client.
type memberName struct {
	group, kafka string
	own          uint64
}

type contact struct {
	// open counts the member's requests without an answer, and answered the others.
	open, answered uint64
	// session is what the group's configs said at the member's last heartbeat.
	session api.Milliseconds
}

func newContacts() contacts {
	return contacts{make(map[memberName]*contact), make(map[testbed.RequestKey]memberName), make(map[api.GroupID]int), make(map[api.GroupID]int)}
}

func (c *contacts) with(name memberName) *contact {
	if c.members[name] == nil {
		c.members[name] = &contact{}
	}
	return c.members[name]
}

// beginContact notes a request that may renew a session.
func (c *contacts) beginContact(key testbed.RequestKey, q *api.Request) {
	join, beat, commit := q.GetJoinGroup(), q.GetBeat(), q.GetCommitOffsets()
	classicJoin, sync, classicBeat, consumerBeat := q.GetClassicJoin(), q.GetClassicSync(), q.GetClassicBeat(), q.GetConsumerBeat()
	name := memberName{
		group: cmp.Or(join.GetGroup(), beat.GetGroup(), commit.GetGroup(), classicJoin.GetGroup(), sync.GetGroup(), classicBeat.GetGroup(), consumerBeat.GetGroup()),
		kafka: cmp.Or(commit.GetKafka(), classicJoin.GetMember(), sync.GetMember(), classicBeat.GetMember(), consumerBeat.GetMember()).GetId(),
		own:   cmp.Or(join.GetMember(), beat.GetMember()),
	}
	if name.group != "" {
		c.asking[key] = name
		c.with(name).open++
	}
}

func (p *process) endContact(key testbed.RequestKey, r *api.Response) {
	name, asked := p.asking[key]
	if !asked {
		return
	}
	delete(p.asking, key)
	c := p.with(name)
	c.open, c.answered = c.open-1, c.answered+1
	p.with(memberName{group: name.group, own: r.GetMembership().GetMember()}).answered++ // a repeated join names no member
	if r.GetConsumerBeat() != nil {
		c.session = p.configuredSession(name.group, p.broker.Replicas()[0].Applied)
	}
}

// configuredSession has no end unless the process has applied meta's whole log.
func (p *process) configuredSession(group string, applied api.Index) api.Milliseconds {
	o := p.run.Oracle
	shards := o.Meta().TopicByName(api.GroupsTopic)
	if shards == nil || applied != o.LastCommitted(api.MetaGroup) {
		return math.MaxInt32
	}
	if s := o.Shard(shards.Partitions[api.GroupShard(group, len(shards.Partitions))].Group); s != nil && s.IsShare(group) {
		return o.Meta().GroupConfig(group).Share.Session
	}
	return o.Meta().GroupConfig(group).Consumer.Session
}

// stays is the fact that a leader has no cause to hand over.
func (r replica) stays() fact { return r.about("stays", 0) }

// checkTimeouts judges a reigning replica, if it is a coordinator.
func (p *process) checkTimeouts(r replica, shard *meta.Partition) {
	state := p.run.Oracle.Shard(r.Group)
	if state == nil || p.node.Stopping() {
		return
	}
	m := p.run.Oracle.Meta()
	preferred := shard.Replicas[0].Node == p.id && !shard.Changing() && !m.Demotions().Has(p.id) && p.replicas[api.MetaGroup].isCurrent()
	if preferred && p.node.Host.Disk.Free() >= 2*p.config.ReserveBytes && !p.node.FailsCalls() {
		p.holds(r.stays())
	}
	count := len(state.Transactions().Active())
	for _, g := range state.Groups() {
		count += int(g.Members)
	}
	p.noteTimed(r, count)
	for _, t := range state.Transactions().Active() {
		if t.Phase == transaction.Ongoing {
			p.expectEnd(r, fact{what: "transaction", name: t.Name, numbers: [2]uint64{uint64(t.Number)}}, t.Timeout, roundTicks)
		}
	}
	for _, g := range state.Groups() {
		if g.Members > 0 {
			p.checkMembers(r, state, g.Name)
		}
	}
}

// endsNone is the fact that a coordinator's members and transactions have not become fewer.
func (r replica) endsNone() fact { return r.about("ends none", 0) }

// noteTimed takes their number.
func (p *process) noteTimed(r replica, count int) {
	if count >= p.timed[r.Group] {
		p.holds(r.endsNone())
	}
	p.timed[r.Group] = count
	p.mostTimed[r.Group] = max(p.mostTimed[r.Group], count)
}

func (p *process) checkMembers(r replica, state *consumergroup.State, group string) {
	d, _ := state.Describe(group)
	for i, s := range state.Sessions(group) {
		m, name := d.Members[i], memberName{group: group, own: uint64(s.Member)}
		if m.Kafka != nil {
			name = memberName{group: group, kafka: m.Kafka.GetMember().GetId()}
		}
		c := p.with(name)
		if s.Configured {
			s.Session = max(c.session, p.configuredSession(group, p.replicas[api.MetaGroup].Applied))
		}
		// A new coordinator begins a session at its first check, and ends it at a later one.
		if c.open == 0 {
			p.expectEnd(r, fact{"silent member", r.Group, group, [2]uint64{uint64(m.ID), c.answered}}, s.Session, 2*sessionTicks)
		}
	}
}

// expectEnd fails the run if a fact outlasts its timeout by the coordinator's checks. Unless the leader is sure to
// stay, one more check and a hand-over may pass, and only a calm cluster counts, in which no second hand-over fails.
func (p *process) expectEnd(r replica, f fact, timeout api.Milliseconds, checks ticks) {
	f.group = r.Group
	age := min(p.holds(f).age, p.present[r.reign()].age)
	lasted := api.Milliseconds(env.Time(age) * min(p.config.Tick, env.Second) / env.Millisecond)
	short := p.lowers("Proposals") || p.lowers("UncommittedBytes")
	if lasted <= timeout || short && r.Proposals > 0 || !p.hasHeld(r.stays(), 0) && !p.calm() {
		return
	}
	if checks += roundTicks; !p.hasHeld(r.stays(), checks+handoverTicks) {
		checks += handoverTicks + sessionTicks
	}
	overdue := fact{"overdue " + f.what, f.group, f.name, f.numbers}
	// The checks count from a moment of rest, because they may wait for an earlier proposal.
	if p.past[overdue] == nil && !p.isAtRest(r) {
		return
	}
	late := p.holds(overdue).age
	// Others may come and go for ever, so their ends excuse only as many checks as can have been ahead.
	queued := short && !p.hasHeld(r.endsNone(), checks) && late <= checks*ticks(1+p.mostTimed[r.Group])
	if late > checks && p.isAtRest(r) && !p.run.Excuses().Use(excuse.ShortQueue, queued) {
		p.fail(TimeoutIgnored, oracle.About(oracle.Consumers).In(r.Group), "has kept %s %d of %q for %d ms, with a timeout of %d ms", f.what, f.numbers[0], f.name, lasted, timeout)
	}
}
