package coordinator

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/consumergroup"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file reads, resets and deletes the shares of a share group, which are in the partitions' own logs.

// readPatience is how long a read of shares waits for leaders. It outlasts most elections.
const readPatience api.Milliseconds = 1500

// fullPause is the time between two attempts to begin an added partition that is at a limit of shares.
const fullPause = 5 * env.Second

// checkShareLevel returns an error unless the shard may have share groups.
func (s *Shard) checkShareLevel() *api.Error {
	if level := s.state.Level(); level < api.ShareLevel {
		return api.Errorf(api.Code_NOT_READY, "share groups need cluster level %d, and the coordinator is at level %d; upgrade all nodes", api.ShareLevel, level)
	}
	return nil
}

// joinShareGroup proposes a join, unless the group is full. A refusal writes nothing, however often clients retry.
func (s *Shard) joinShareGroup(who sender, q *api.ConsumerBeatRequest) {
	var most int
	check := func() *api.Error {
		setting, _ := s.cluster.Meta().Setting(meta.ShareGroupSize)
		most = int(setting)
		if most < consumergroup.MaxMembers && s.state.Level() < api.ProductionLevel {
			return risingTo(api.ProductionLevel)
		}
		return s.state.CheckShareSize(who.group, who.member, most)
	}
	s.withMeta(who.client, check, func() {
		s.proposeAndWait(waiter{who, s.state.Beaten}, func(tag command.Tag, now api.Milliseconds) []byte {
			if most < consumergroup.MaxMembers {
				return consumergroup.EncodeCappedJoin(tag, now, q, most)
			}
			return consumergroup.EncodeConsumerBeat(tag, now, q)
		})
	})
}

// withShares asks the partitions' leaders about a group's shares. It calls then only while this node leads.
func (s *Shard) withShares(c client, group string, list []consumergroup.Partition, then func([]*api.GroupOffset)) {
	if e := s.checkShareLevel(); e != nil {
		c.refuse(e)
		return
	}
	var offsets []*api.GroupOffset
	for _, p := range s.partitions(list) {
		offsets = append(offsets, &api.GroupOffset{Partition: p, Offset: int64(noneCommitted), Lag: -1})
	}
	deadline := s.cluster.Uptime() + readPatience
	r := s.describing(group, list, func() bool { return s.cluster.Uptime() < deadline })
	r.answered = func(i int, answer *api.Response) {
		o, d := offsets[i], answer.GetDescribeShares()
		o.Unavailable = answer.GetError() != nil
		for _, share := range d.GetShares() {
			o.Offset, o.Lag = share.GetStart(), share.GetLag()
		}
	}
	r.done = func() {
		if !s.leads {
			c.refuse(api.Errorf(api.Code_NOT_LEADER, "the coordinator of group %q has changed; ask the new one", group))
			return
		}
		then(offsets)
	}
	r.advance()
}

// describing prepares a round that asks for a group's shares.
func (s *Shard) describing(group string, list []consumergroup.Partition, goesOn func() bool) *round {
	return &round{shard: s, partitions: list, goesOn: goesOn, request: func(i int, topic *api.TopicRef) api.RequestBody {
		return &api.DescribeSharesRequest{Topic: topic, Partition: int32(list[i].Number), Group: group}
	}}
}

// fetchShares answers with the start offsets in the asked partitions, or else in all that the group has used.
// A partition's leader asks in the name of a member, to learn whether a share may begin.
func (s *Shard) fetchShares(c client, q *api.FetchOffsetsRequest, asked []consumergroup.Partition) {
	group := q.GetGroup()
	s.afterBarrier(c, func() {
		for _, p := range asked {
			if q.GetKafka() != nil && !s.state.MayBeginShare(group, p) {
				c.refuse(api.Errorf(api.Code_UNKNOWN_MEMBER, "group %q has not assigned the partition; join again", group))
				return
			}
		}
		if len(asked) == 0 {
			asked = s.state.Shares(group)
		}
		s.withShares(c, group, asked, func(offsets []*api.GroupOffset) {
			c.answer(api.NewResponse(&api.FetchOffsetsResponse{Offsets: offsets}))
		})
	})
}

func (s *Shard) resetShares(c client, q *api.ResetOffsetsRequest) {
	c = c.onSuccess(func(r *api.Response) { r.Body = api.NewResponse(&api.ResetOffsetsResponse{}).Body })
	reset := func(starts []consumergroup.Offset) {
		s.changeShares(c, q.GetGroup(), partitionsIn(starts), func(tag command.Tag, now api.Milliseconds) []byte {
			return consumergroup.EncodeResetShares(tag, now, q.GetGroup(), starts)
		})
	}
	if len(q.GetOffsets()) == 0 {
		reset(nil) // a Kafka client that names only unknown topics still hears the group's errors
		return
	}
	s.withOffsets(c, q.GetOffsets(), consumergroup.Forget, reset)
}

func (s *Shard) deleteShares(c client, q *api.DeleteOffsetsRequest) {
	shares, _ := s.state.SharesIn(q.GetGroup(), q.GetPartitions())
	s.changeShares(c, q.GetGroup(), shares, func(tag command.Tag, now api.Milliseconds) []byte {
		return consumergroup.EncodeDeleteShares(tag, now, q)
	})
}

func partitionsIn(offsets []consumergroup.Offset) (list []consumergroup.Partition) {
	for _, o := range offsets {
		list = append(list, o.Partition)
	}
	return list
}

// deleteShareGroup first ends a blocked change of an empty group. Otherwise the groups that have used up a limit
// could all be blocked by it, and none could be deleted.
func (s *Shard) deleteShareGroup(c client, group string, encode func(command.Tag, api.Milliseconds) []byte) {
	s.withLeaders(c, group, s.state.Shares(group), func() {
		if d := s.blockedChange(group); d != nil {
			if members := len(s.state.Sessions(group)); members > 0 {
				c.refuse(api.Errorf(api.Code_GROUP_NOT_EMPTY, "group %q has %d members; stop them first", group, members))
				return
			}
			d.end()
		}
		s.proposeAndDeliver(c, group, encode)
	})
}

func (s *Shard) changeShares(c client, group string, list []consumergroup.Partition, encode func(command.Tag, api.Milliseconds) []byte) {
	if d := s.blockedChange(group); d != nil {
		c.refuse(d.blocked)
		return
	}
	s.withLeaders(c, group, list, func() { s.proposeAndDeliver(c, group, encode) })
}

// blockedChange returns a group's change if an added partition has refused it, or else nil.
func (s *Shard) blockedChange(group string) *changeDelivery {
	if change := s.state.ShareChange(group); change != nil {
		if d := s.changing[change.Epoch]; d != nil && d.blocked != nil {
			return d
		}
	}
	return nil
}

// withLeaders calls then only if all partitions of a change answer, because the group takes no members until
// the change has ended.
func (s *Shard) withLeaders(c client, group string, list []consumergroup.Partition, then func()) {
	s.withShares(c, group, list, func(offsets []*api.GroupOffset) {
		for _, o := range offsets {
			if o.Unavailable {
				c.refuse(api.Errorf(api.Code_COORDINATOR_UNAVAILABLE, "a partition of group %q has no leader that answers; see group describe", group))
				return
			}
		}
		then()
	})
}

// proposeAndDeliver proposes a command. If that begins a change of shares, the answer waits for its end.
func (s *Shard) proposeAndDeliver(c client, group string, encode func(command.Tag, api.Milliseconds) []byte) {
	applied := func(r *api.Response) {
		if r.GetError() != nil || s.state.ShareChange(group) == nil {
			c.answer(r)
			return
		}
		if !s.leads {
			c.refuse(api.Errorf(api.Code_LEADERSHIP_LOST, "the coordinator of group %q has changed; the next one finishes the request", group))
			return
		}
		d := s.deliverChange(group)
		s.altering.hold(group, heldRequest{c, s.cluster.Uptime(), func() {
			if d.failure != nil {
				r = &api.Response{Error: d.failure}
			}
			c.answer(r)
		}})
	}
	s.propose(asker{answer: applied}, encode, func(*api.Response) {})
}

// changeDelivery is a leader's work on a group's change. The next leader begins it again.
type changeDelivery struct {
	*consumergroup.ShareChange
	shard *Shard
	group string
	// failure is the first error of a partition that no quick retry would cure.
	failure *api.Error
	// blocked is nil until an added partition has refused to begin.
	blocked *api.Error
}

// deliverChange sends a group's change to its partitions, unless that is under way, and then logs its end.
func (s *Shard) deliverChange(group string) *changeDelivery {
	change := s.state.ShareChange(group)
	if s.changing[change.Epoch] == nil {
		d := &changeDelivery{ShareChange: change, shard: s, group: group}
		s.changing[change.Epoch] = d
		s.connections.After(0, d.begin) // not while an entry is applied
	}
	return s.changing[change.Epoch]
}

func (d *changeDelivery) goesOn() bool { return d.shard.changing[d.Epoch] == d }

func (d *changeDelivery) begin() {
	if !d.goesOn() {
		return
	}
	if !d.KeepsShares() {
		d.send(d.Starts)
		return
	}
	var missing []consumergroup.Offset
	r := d.shard.describing(d.group, partitionsIn(d.Starts), d.goesOn)
	r.answered = func(i int, answer *api.Response) {
		if answer.GetError() == nil && len(answer.GetDescribeShares().GetShares()) == 0 {
			missing = append(missing, d.Starts[i])
		}
	}
	r.done = func() { d.send(missing) }
	r.advance()
}

func (d *changeDelivery) send(starts []consumergroup.Offset) {
	r := round{shard: d.shard, partitions: partitionsIn(starts), goesOn: d.goesOn, done: d.sent}
	r.request = func(i int, topic *api.TopicRef) api.RequestBody {
		o := starts[i]
		return &api.AlterShareRequest{
			Topic: topic, Partition: int32(o.Partition.Number), Group: d.group, Epoch: uint64(d.Epoch),
			Delete: o.Offset == consumergroup.Forget, Next: int64(max(0, o.Offset)),
		}
	}
	r.answered = func(_ int, answer *api.Response) { d.failure = cmp.Or(d.failure, answer.GetError()) }
	r.advance()
}

// sent ends the change, unless an added partition has refused it. That partition must stay unassigned, because a
// member's fetch could later begin its share at the end of the log.
func (d *changeDelivery) sent() {
	if d.failure == nil || !d.KeepsShares() || !d.goesOn() {
		d.end()
		return
	}
	if d.blocked == nil {
		d.blocked = api.Errorf(d.failure.Code, "group %q waits to begin an added partition: %s", d.group, d.failure.Message)
		d.shard.log.WarnBlocked(d.blocked.Message)
	}
	d.failure = nil
	d.shard.connections.After(fullPause, d.begin)
}

func (d *changeDelivery) end() {
	if !d.goesOn() {
		return
	}
	d.shard.log.Propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return consumergroup.EncodeSharesChanged(tag, now, d.group, d.Epoch), nil
	}, func(answer *api.Response) {
		if answer.GetError() != nil {
			d.shard.connections.After(roundPause, d.end)
		} else if d.goesOn() { // a deletion of the group may have ended the change first
			delete(d.shard.changing, d.Epoch)
			d.shard.altering.release(d.group)
		}
	})
}

// checkChanges delivers the changes for added partitions, and those of former leaders.
func (s *Shard) checkChanges() {
	s.altering.expire(s.cluster.Uptime())
	for _, g := range s.state.Groups() {
		if s.state.ShareChange(g.Name) != nil && s.log.Serves() {
			s.deliverChange(g.Name)
		}
	}
}
