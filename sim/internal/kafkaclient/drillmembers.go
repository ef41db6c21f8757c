package kafkaclient

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
)

// puppet is a static member that a drill plays.
type puppet struct {
	identity
	instance string
	// protocols are those that it offers in a classic group.
	protocols []string
	// topics are those that it subscribes to, and owned the partitions that KIP-848 has given it.
	topics []string
	owned  []place
}

// shuffled returns about half of some steps, in any order.
func (d *drill) shuffled(steps ...func()) []func() {
	d.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps[:(len(steps)+1)/2]
}

// do makes a step of something that sends no request.
func (d *drill) do(change func()) func() { return func() { change(); d.next() } }

// withClassicMembers returns the steps of two members with one protocol in common. One of them restarts, which
// must fence its former id, and cause no rebalance (KIP-345). Both may also restart before their first sync.
func (d *drill) withClassicMembers() []func() {
	a := &puppet{instance: "a", protocols: []string{"first", "common"}, topics: d.topics[:1]}
	b := &puppet{instance: "b", protocols: []string{"second", "common"}, topics: d.topics[len(d.topics)-1:]}
	both, former := []*puppet{a, b}, &puppet{}
	restarted := pick(d.random, both)
	return slices.Concat(
		[]func(){d.do(d.setDeadline), d.joinTogether(both)},
		pick(d.random, [][]func(){nil, {d.do(func() { a.id, b.id = "", "" }), d.joinTogether(both)}}),
		[]func(){
			d.syncAll(both),
			d.do(func() { *former, restarted.id = *restarted, "" }), d.rejoin(restarted), d.syncAll([]*puppet{restarted}),
		},
		d.shuffled(
			d.heartbeat(a, none), d.heartbeat(b, none), d.heartbeat(former, fencedInstanceID), d.commit(&former.identity, unknownMemberID),
			d.commitTwice(&restarted.identity), d.commit(&identity{generation: -1}, unknownMemberID), d.deleteGroup(nonEmptyGroup),
			d.deleteOffsets(slices.Concat(a.topics, b.topics)), d.describeClassic(both), d.list("Stable"), d.refuseJoin(consumerProtocol),
		),
		[]func(){d.remove(a), d.heartbeat(b, rebalanceInProgress), d.commit(&b.identity, none), d.remove(b), d.do(func() { d.deadline = 0 })},
	)
}

func (p *puppet) metadata(protocol string) []byte {
	return (&kmsg.ConsumerMemberMetadata{Topics: p.topics, UserData: []byte(p.instance + protocol)}).AppendTo(nil)
}

func (d *drill) joinRequest(p *puppet) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Group: d.name, MemberID: p.id, InstanceID: &p.instance, ProtocolType: consumerProtocol,
		SessionTimeoutMillis: int32(session / env.Millisecond), RebalanceTimeoutMillis: int32(patience / env.Millisecond),
		Protocols: mapped(p.protocols, func(name string) kmsg.JoinGroupRequestProtocol {
			return kmsg.JoinGroupRequestProtocol{Name: name, Metadata: p.metadata(name)}
		}),
	}
}

// connOf returns a connection on which a member can wait for others.
func (d *drill) connOf(member int) *conn { return d.connTo(d.address, d.purpose-kmsg.Key(100*member)) }

// joinTogether ends the drill if a member comes too late for the first generation.
func (d *drill) joinTogether(members []*puppet) func() {
	return func() {
		left := len(members)
		for i, p := range members {
			q := d.joinRequest(p)
			onceBy(d, d.connOf(i), q, func(_ *conn, a *kmsg.JoinGroupResponse) {
				p.identity, left = identity{a.MemberID, a.Generation}, left-1
				switch {
				case !d.gets(q, a.ErrorCode, none):
				case len(a.Members) == 1:
					d.end()
				case left == 0:
					d.compare(q, words(text(a.Protocol), members[0].generation), words("common", members[1].generation))
				}
			})
		}
	}
}

func (d *drill) rejoin(p *puppet) func() {
	return func() {
		q := d.joinRequest(p)
		once(d, q, func(_ *conn, a *kmsg.JoinGroupResponse) {
			if p.id = a.MemberID; d.gets(q, a.ErrorCode, none) {
				d.compare(q, words("generation", a.Generation, "assigns", a.LeaderID == p.id && !a.SkipAssignment), words("generation", p.generation, "assigns", false))
			}
		})
	}
}

// refuseJoin sends a join whose protocol, or whose type of protocol, some member lacks.
func (d *drill) refuseJoin(protocolType string) func() {
	return func() {
		q := d.joinRequest(&puppet{instance: "c", protocols: []string{pick(d.random, []string{"first", "second"})}})
		q.ProtocolType = protocolType
		once(d, q, func(_ *conn, a *kmsg.JoinGroupResponse) { d.expects(q, a.ErrorCode, inconsistentGroupProtocol) })
	}
}

// syncAll assigns each member its instance name. A member that syncs alone has restarted, and assigns nothing.
func (d *drill) syncAll(members []*puppet) func() {
	return func() {
		got, left := make([]string, len(members)), len(members)
		for i, p := range members {
			q := &kmsg.SyncGroupRequest{Group: d.name, Generation: p.generation, MemberID: p.id, InstanceID: &p.instance}
			q.ProtocolType, q.Protocol = new(consumerProtocol), new("common")
			if len(members) > 1 {
				q.GroupAssignment = mapped(members, func(p *puppet) kmsg.SyncGroupRequestGroupAssignment {
					return kmsg.SyncGroupRequestGroupAssignment{MemberID: p.id, MemberAssignment: []byte(p.instance)}
				})
			}
			onceBy(d, d.connOf(i), q, func(_ *conn, a *kmsg.SyncGroupResponse) {
				if got[i], left = string(a.MemberAssignment), left-1; d.gets(q, a.ErrorCode, none) && left == 0 {
					d.compare(q, words(got), words(mapped(members, func(p *puppet) string { return p.instance })))
				}
			})
		}
	}
}

func (d *drill) heartbeat(p *puppet, want code) func() {
	return func() {
		q := &kmsg.HeartbeatRequest{Group: d.name, Generation: p.generation, MemberID: p.id, InstanceID: &p.instance}
		once(d, q, func(_ *conn, a *kmsg.HeartbeatResponse) { d.expects(q, a.ErrorCode, want) })
	}
}

func (d *drill) describeClassic(members []*puppet) func() {
	return func() {
		q := &kmsg.DescribeGroupsRequest{Groups: []string{"nobody", d.name}}
		once(d, q, func(c *conn, a *kmsg.DescribeGroupsResponse) {
			g := exactly(c, 2, a.Groups)[1]
			got := mapped(g.Members, func(m kmsg.DescribeGroupsResponseGroupMember) string {
				return words(string(m.MemberAssignment), m.MemberID, m.ClientID, m.ProtocolMetadata)
			})
			want := mapped(members, func(p *puppet) string { return words(p.instance, p.id, d.Host.Name, p.metadata("common")) })
			if slices.Sort(got); d.gets(q, g.ErrorCode, none) {
				d.compare(q, words(g.State, g.ProtocolType, g.Protocol, got), words("Stable", consumerProtocol, "common", want))
			}
		})
	}
}

// remove removes a member by its instance name, as an operator does, along with one that does not exist.
func (d *drill) remove(p *puppet) func() {
	return func() {
		q := &kmsg.LeaveGroupRequest{Group: d.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: "nobody"}, {InstanceID: &p.instance}, {InstanceID: new("nobody")}}}
		once(d, q, func(_ *conn, a *kmsg.LeaveGroupResponse) {
			if d.gets(q, a.ErrorCode, none) {
				got := mapped(a.Members, func(m kmsg.LeaveGroupResponseMember) int16 { return m.ErrorCode })
				d.compare(q, words(got), words([]code{unknownMemberID, none, unknownMemberID}))
			}
		})
	}
}

// withAssignedMembers returns the steps of a static member by KIP-848. Its successor has to wait until it
// is away, and then gets its partitions at once. Later the successor changes its subscription.
func (d *drill) withAssignedMembers() []func() {
	a := &puppet{id: "first", instance: "a", topics: d.topics[d.random.Below(int64(len(d.topics))):]}
	b := &puppet{id: "second", instance: "a", topics: a.topics}
	inherits := func() { d.compare(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1}, words(b.owned), words(a.owned)) }
	return slices.Concat(
		[]func(){d.do(d.setDeadline), d.reconcile(a), d.beat(b, unreleasedInstanceID), d.depart(a, awayEpoch)},
		d.shuffled(d.commit(&a.identity, staleMemberEpoch), d.deleteGroup(nonEmptyGroup), d.beat(a, fencedMemberEpoch)),
		[]func(){d.beat(b, none), inherits},
		d.shuffled(
			d.beat(a, fencedInstanceID), d.commit(&a.identity, unknownMemberID), d.commit(&identity{generation: -1}, unknownMemberID),
			d.deleteOffsets(b.topics), d.describeAssigned(b), d.refuseJoin("connect"),
		),
		[]func(){
			d.do(func() { b.topics = d.topics[:1] }), d.reconcile(b), d.deleteOffsets(d.topics[:1]),
			pick(d.random, []func(){d.depart(b, leaveEpoch), d.remove(b)}), d.do(func() { d.deadline = 0 }),
		},
	)
}

// reconcile sends heartbeats until the only member owns just the partitions of its topics. That has no bound
// while faults last.
func (d *drill) reconcile(p *puppet) func() {
	return func() {
		want := sorted(slices.DeleteFunc(slices.Clone(d.partitions), func(at place) bool { return !slices.Contains(p.topics, at.Topic) }))
		if slices.Equal(p.owned, want) {
			d.beat(p, none)()
			return
		}
		d.lastError = fmt.Sprintf("the only member of group %s owns %v, and not %v", d.name, p.owned, want)
		d.steps = slices.Insert(d.steps, 0, d.reconcile(p))
		d.after(d.drawMillis(0, 200), d.beat(p, none))
	}
}

// beat sends a heartbeat with all fields.
func (d *drill) beat(p *puppet, want code) func() {
	return func() {
		q := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: d.name, MemberID: p.id, MemberEpoch: p.generation, InstanceID: &p.instance,
			RebalanceTimeoutMillis: int32(patience / env.Millisecond), SubscribedTopicNames: p.topics, Topics: d.ownedTopics(p.owned),
		}
		once(d, q, func(_ *conn, a *kmsg.ConsumerGroupHeartbeatResponse) {
			if a.ErrorCode != 0 || want != none {
				d.expects(q, a.ErrorCode, want)
				return
			}
			d.resolve(cmp.Or(a.Assignment, &kmsg.ConsumerGroupHeartbeatResponseAssignment{}), func(list []place) {
				p.generation, p.owned = a.MemberEpoch, sorted(slices.DeleteFunc(list, d.isAdded))
				d.next()
			})
		})
	}
}

func (d *drill) depart(p *puppet, epoch int32) func() {
	return func() {
		q := &kmsg.ConsumerGroupHeartbeatRequest{Group: d.name, MemberID: p.id, MemberEpoch: epoch, InstanceID: &p.instance, RebalanceTimeoutMillis: -1}
		once(d, q, func(_ *conn, a *kmsg.ConsumerGroupHeartbeatResponse) { d.expects(q, a.ErrorCode, none) })
	}
}

func (d *drill) describeAssigned(p *puppet) func() {
	return func() {
		q := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"nobody", d.name}}
		once(d, q, func(c *conn, a *kmsg.ConsumerGroupDescribeResponse) {
			g := exactly(c, 2, a.Groups)[1]
			got := mapped(g.Members, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) string {
				var owned []place
				for _, t := range m.Assignment.TopicPartitions {
					owned = append(owned, placesOf(t.Topic, t.Partitions)...)
				}
				return words(m.MemberID, text(m.InstanceID), m.SubscribedTopics, sorted(slices.DeleteFunc(owned, d.isAdded)))
			})
			if d.gets(q, g.ErrorCode, none) {
				d.compare(q, strings.Join(got, "; "), words(p.id, p.instance, slices.Sorted(slices.Values(p.topics)), p.owned))
			}
		})
	}
}
