package broker

import (
	"cmp"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/command"
	"github.com/reprise-mq/reprise/broker/internal/dispatch"
	"github.com/reprise-mq/reprise/broker/internal/share"
	"github.com/reprise-mq/reprise/broker/meta"
	"github.com/reprise-mq/reprise/broker/partition"
)

// ShareView is the progress of a share group in a partition, for monitoring.
type ShareView struct {
	Topic     string
	Partition api.Partition
	Info      *api.ShareInfo
}

// ShareCount says to how many records of share groups something has happened, such as "accept".
type ShareCount struct {
	Action  string
	Records uint64
}

// Shares returns the shares of the partitions that this node leads. It changes nothing.
func (n *Node) Shares() (views []ShareView) {
	for _, g := range n.local.order {
		if p := n.meta.state.PartitionOf(g.id); p != nil && g.hasRecords() && g.partition().serves() {
			for _, info := range g.partition().state.DescribeShares("", false) {
				views = append(views, ShareView{p.Topic.Name, p.Number, info})
			}
		}
	}
	return views
}

// ShareCounts returns what this node has done as a leader since its start, for every action.
func (n *Node) ShareCounts() (counts []ShareCount) {
	for action, records := range n.host.dispatcher.Counts() {
		counts = append(counts, ShareCount{share.Action(action).String(), records})
	}
	return counts
}

func (n *Node) newDispatcher() *dispatch.Dispatcher {
	return &dispatch.Dispatcher{
		Clock: n.clock.source, Timers: n.clock, Limits: n.limits, MaxBytes: n.reader.MaxBytes,
		Config: func(group string) meta.GroupConfig { return n.meta.state.GroupConfig(group) },
	}
}

// measureSharesEvery is the number of ticks between two measurements of the node's shares.
const measureSharesEvery = 10

func (n *Node) tickShares() {
	d := n.host.dispatcher
	if d.Tick(); n.clock.ticks%measureSharesEvery != 0 {
		return
	}
	d.Shares, d.StateBytes = 0, 0
	for _, g := range n.local.order {
		if g.hasRecords() {
			table := g.partition().state.Shares()
			d.Shares, d.StateBytes = d.Shares+len(table.All()), d.StateBytes+table.Bytes()
		}
	}
}

// shareLog implements dispatch.Log.
type shareLog struct{ *group }

func (l shareLog) NotLeader() *api.Error { return l.host.directory.notLeaderError(l.id) }
func (l shareLog) TraceMark(name string) { l.traceMark(name) }

// Propose implements dispatch.Log.
func (l shareLog) Propose(changes []byte, done func(*api.Error)) {
	l.propose(func(tag command.Tag, now api.Milliseconds) ([]byte, *api.Error) {
		return partition.EncodeShares(tag, now, changes), nil
	}, func(r *api.Response) { done(r.Error) })
}

// ConfirmGroup implements dispatch.Log.
func (l shareLog) ConfirmGroup(q *api.AcquireRequest, done func(*api.Error)) {
	unconfirmed := func(why api.Code) *api.Error {
		return api.Errorf(api.Code_NOT_READY, "the group's coordinator has not confirmed that it uses the partition (%s); join the group, and retry", why)
	}
	l.host.meta.confirm(func(e *api.Error) {
		p, shards := l.host.meta.state.PartitionOf(l.id), l.host.meta.state.TopicByName(api.GroupsTopic)
		if e != nil || p == nil || shards == nil {
			done(cmp.Or(e, unconfirmed(api.Code_UNKNOWN_GROUP)))
			return
		}
		l.host.callLeader(shards.Partitions[api.GroupShard(q.Group, len(shards.Partitions))].Group, api.NewRequest(&api.FetchOffsetsRequest{
			Shard: &api.TopicRef{Name: shards.Name, Id: uint64(shards.ID)}, Group: q.Group, Share: true, Kafka: &api.KafkaMember{Id: q.Member},
			Partitions: []*api.GroupPartition{{Topic: p.Topic.Name, TopicId: uint64(p.Topic.ID), Partition: int32(p.Number)}},
		}), func(r *api.Response) {
			if r.Error != nil {
				e = unconfirmed(r.Error.Code)
			}
			done(e)
		})
	})
}

// CheckSpace implements dispatch.Log. Like a large pass of compaction, a queue may use a part of the reserve.
// So it can be drained before its records are deleted.
func (l shareLog) CheckSpace() *api.Error {
	if e := l.host.space.checkRoom(l.group); e != nil && !l.host.space.canClean(l.group, 0, l.host.cfg.ReserveBytes) {
		return e
	}
	return nil
}

// dispatching returns what serves the share groups of a partition that this node leads.
func (m *partitionMachine) dispatching() *dispatch.Partition {
	if m.shares == nil || m.shares.Closed() {
		m.shares = m.group.host.dispatcher.Open(shareLog{m.group}, m.readers)
	}
	return m.shares
}

// shares handles a request about the shares of partitions. It returns false for any other.
func (h *handlers) shares(c caller, request *api.Request) bool {
	answer := responder(func(r *api.Response) { h.reply(c, r) })
	switch body := request.GetBody().(type) {
	case *api.Request_Acquire:
		h.acquire(c, body.Acquire)
	case *api.Request_Acknowledge:
		q := body.Acknowledge
		h.withShares(q, dispatch.CheckAcknowledge(q), answer.refuse, func(g *group) { g.partition().dispatching().Acknowledge(c.endpoint, q, answer) })
	case *api.Request_AlterShare:
		q := body.AlterShare
		h.withShares(q, dispatch.CheckAlter(q), answer.refuse, func(g *group) { g.partition().dispatching().Alter(q, answer) })
	case *api.Request_DescribeShares:
		q := body.DescribeShares
		h.withPartitionLeader(q.GetTopic(), q.GetPartition(), answer.refuse, func(g *group) { g.describeShares(q, answer) })
	default:
		return false
	}
	return true
}

type shareRequest interface {
	GetTopic() *api.TopicRef
	GetPartition() int32
}

// withShares is withPartitionLeader for a request that changes shares, unless that is wrong.
func (h *handlers) withShares(q shareRequest, wrong *api.Error, refuse func(*api.Error), then func(*group)) {
	if wrong != nil {
		refuse(wrong)
		return
	}
	h.withPartitionLeader(q.GetTopic(), q.GetPartition(), refuse, func(g *group) {
		if g.machine.level() >= api.ShareLevel {
			then(g)
			return
		}
		h.refuseLevel("a share group", api.ShareLevel, refuse, func(level api.Level) *api.Error {
			return api.Errorf(api.Code_INVALID_REQUEST, "share groups need cluster level %d, and the cluster has %d; upgrade all nodes", api.ShareLevel, level)
		})
	})
}

// acquire passes a request to the dispatcher, if this node can serve all its sources at once. If one has to wait
// for meta, the answer has no records, because the others may lose their leader meanwhile.
func (h *handlers) acquire(c caller, q *api.AcquireRequest) {
	if e := cmp.Or(dispatch.CheckAcquire(q), h.quotas.beginFetch(c.metered, &q.MaxBytes)); e != nil {
		h.refuse(c, e)
		return
	}
	var sources []*dispatch.Partition
	out, open := &api.Acquisition{LockMs: int32(h.dispatcher.Config(q.Group).LockDuration)}, len(q.Sources)+1
	looked := func() {
		if open--; open == 0 {
			h.reply(c, api.NewResponse(&api.FetchResponse{Acquisition: out}))
		}
	}
	for i, source := range q.Sources {
		refuse := func(e *api.Error) {
			out.Refusals = append(out.Refusals, &api.Acquisition_Refusal{Source: int32(i), Error: e})
			looked()
		}
		h.withShares(source, nil, refuse, func(g *group) {
			if e := (shareLog{g}).CheckSpace(); e != nil {
				refuse(e)
				return
			}
			sources = append(sources, g.partition().dispatching())
			looked()
		})
	}
	if len(sources) < len(q.Sources) {
		looked()
		return
	}
	h.dispatcher.Acquire(c.endpoint, q, sources, func(out *api.FetchResponse, memory []byte) bool {
		response := h.complete(c, api.NewResponse(out))
		allowed, source, bytes := response.Error == nil, out.Acquisition.Source, len(out.Batches) // give takes out apart
		sent := h.give(c, response, memory) && allowed
		if sent && bytes > 0 {
			h.traffic.addFetched(q.Sources[source].GetTopic(), bytes, false)
		}
		return sent
	})
}

func (g *group) describeShares(q *api.DescribeSharesRequest, answer responder) {
	g.confirm(func(e *api.Error) {
		if e != nil {
			answer.refuse(e)
			return
		}
		answer(api.NewResponse(&api.DescribeSharesResponse{
			Shares: g.partition().state.DescribeShares(q.GetGroup(), q.GetWithRanges()), LeaderTerm: uint64(g.replica.Role().Term),
		}))
	})
}
