package broker

import (
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/meta"
)

// This file handles the requests that describe the cluster, a node or the producers of a partition. It
// also has the roll call that precedes a change of voters (pingVoters).

// describeNode answers with the state of every replica on this node, or of the one that is asked for.
func (h *handlers) describeNode(c caller, q *api.Request) {
	if q.GetDescribeNode().GetMetaLeader() {
		h.describeMetaLeader(c, q)
		return
	}

	only := api.GroupID(q.GetDescribeNode().GetGroup())
	if only != 0 && h.hidesLog(only) {
		// A recovery would take the answer to mean that this node has no log, and would discard the log.
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d has yet to open its log of %s; retry after a pause",
			h.identity.Node, h.directory.groupName(only)))
		return
	}
	out := &api.DescribeNodeResponse{
		NodeId:       uint64(h.identity.Node),
		ClusterId:    h.identity.Cluster,
		Version:      h.cfg.Version,
		Level:        uint64(h.meta.state.Level()),
		HighestLevel: uint64(h.cfg.Level),
		LowSpace:     h.space.low,
		Address:      string(h.cfg.Address),
		FreeBytes:    h.space.disk.Free(),
		DeadLinks:    h.directory.deadLinks(),
		Disk:         h.diskReporter.health(),
		Unconfirmed:  !h.meta.lease.holds(),
	}
	out.YourRun, out.YourSynced = h.roster.outbox.witness.remembers(api.NodeID(q.GetDescribeNode().GetCounterOf()))
	for _, id := range h.directory.seenNodes() {
		last := h.directory.sightings[id]
		if h.clock.ticks-last.tick < h.cfg.stretch(silentTicks) {
			out.Heard = append(out.Heard, &api.NodeAddress{NodeId: uint64(id), Address: string(last.at)})
		}
	}

	for _, g := range h.local.order {
		if only != 0 && g.id != only {
			continue
		}
		if g.restoring {
			out.Unopened = append(out.Unopened, uint64(g.id))
		}
		if g.replica != nil {
			status := g.describe()
			if only != 0 && q.GetDescribeNode().GetIfRecovered() {
				status.IfRecovered = keptOffsets(g)
			}
			out.Groups = append(out.Groups, status)
		}
	}
	h.reply(c, api.NewResponse(out))
}

// hidesLog reports whether this node has a log of a group that is neither open nor under repair.
func (h *handlers) hidesLog(id api.GroupID) bool {
	g := h.local.groups[id]
	if g != nil && g.restoring && len(h.journal.Aside(id)) > 0 {
		return true // the log that is set aside may be intact, although its successor does not open
	}
	shows := g != nil && (g.restoring || g.replica != nil && g.replica.Store() != nil)
	return !shows && h.journal != nil && len(h.journal.Logs(id)) > 0
}

// metadata answers from this node's state of the meta group, which may be old. If the client asks
// for the latest state, or if a topic is not found, the node first brings its state up to date. A
// topic that the request names twice is answered once.
func (h *handlers) metadata(c caller, q *api.MetadataRequest) {
	lacksID := q.GetTopicId() > uint64(h.meta.state.LastTopic())
	response := h.metadataNow(q)
	needsLatest := response.GetError() != nil || q.GetLinearizable() || lacksID
	if !needsLatest {
		h.reply(c, h.boundedResponse(response))
		return
	}

	h.meta.group.replica.Read(func(err error) {
		if err != nil {
			h.refuse(c, h.directory.readError(api.MetaGroup, err))
			return
		}
		if h.lacksGroupsTopic(q) {
			h.createGroupsTopic(c)
			return
		}
		h.reply(c, h.boundedResponse(h.metadataNow(q)))
	})
}

func (h *handlers) metadataNow(q *api.MetadataRequest) *api.Response {
	state := h.meta.state
	topics := state.Topics()
	if len(q.GetTopics()) > 0 || q.GetOnlyNamed() {
		topics = nil
		// Skip repeated topics, or a small request could produce a huge response.
		named := make(map[api.TopicID]bool)
		for _, ref := range q.GetTopics() {
			t, e := state.ResolveTopic(ref)
			if e != nil {
				return &api.Response{Error: e}
			}
			if !named[t.ID] {
				named[t.ID] = true
				topics = append(topics, t)
			}
		}
		if t := state.TopicByID(api.TopicID(q.GetTopicId())); t != nil && !named[t.ID] {
			topics = append(topics, t)
		}
	}

	out := &api.MetadataResponse{
		ClusterId:           state.Cluster(),
		NodeId:              uint64(h.identity.Node),
		Level:               uint64(state.Level()),
		DefaultSegmentBytes: state.SegmentBytes(),
		Recovered:           state.RetiredProducers() > 0,
		Settings:            append(state.Settings(0), state.Settings(h.identity.Node)...),
	}
	if leader, ok := h.directory.leaderOf(api.MetaGroup); ok {
		out.MetaLeader = uint64(leader)
	}
	for _, node := range state.Nodes() {
		out.Nodes = append(out.Nodes, h.roster.describe(node))
	}
	if h.cfg.BrokerID != nil {
		ids := state.BrokerIDs()
		for _, node := range out.Nodes {
			node.BrokerId = new(ids[api.NodeID(node.Id)])
		}
	}
	for _, t := range topics {
		out.Topics = append(out.Topics, h.topicInfo(t))
	}
	h.roster.markDoubts(out)
	return api.NewResponse(out)
}

func (h *handlers) topicInfo(t *meta.Topic) *api.TopicInfo {
	segmentBytes, _ := h.meta.state.Config(t, meta.SegmentBytes)
	info := &api.TopicInfo{
		Name:         t.Name,
		Id:           uint64(t.ID),
		SegmentBytes: uint64(segmentBytes),
		Configs:      h.meta.state.Configs(t),
	}
	for _, p := range t.Partitions {
		part := &api.PartitionInfo{
			Partition:    int32(p.Number),
			Group:        uint64(p.Group),
			LostReplicas: int32(p.LostReplicas()),
			Recovering:   p.Recovery.Pending,
			RecoveryTerm: uint64(p.Recovery.Term),
			Spare:        p.HasSpare(),
		}
		if leader, ok := h.directory.leaderOf(p.Group); ok {
			part.Leader = uint64(leader)
			part.LeaderTerm = uint64(h.directory.leaderTerm(p.Group))
		}
		for _, r := range p.Replicas {
			part.Replicas = append(part.Replicas, &api.ReplicaInfo{
				Node:     uint64(r.Node),
				Replica:  uint64(r.ID),
				Adding:   r.Adding,
				Removing: r.Removing,
				Elected:  r.Elected,
				Behind:   h.directory.isBehind(p.Group, r, api.NodeID(part.Leader)),
			})
		}
		info.Partitions = append(info.Partitions, part)
	}
	return info
}

// maxAnswerBatches limits the size of a response, as a multiple of Config.MaxBatchBytes. The
// network does not carry larger messages.
const maxAnswerBatches = 16

// boundedResponse returns a response, or an error if the response is too large to be sent.
func (h *handlers) boundedResponse(r *api.Response) *api.Response {
	size := proto.Size(r)
	most := maxAnswerBatches * h.cfg.MaxBatchBytes
	if size <= most {
		return r
	}
	return &api.Response{Error: api.Errorf(api.Code_INVALID_REQUEST,
		"the answer has %d bytes, and %d is the most; name some of the partitions, or topics, at a time", size, most)}
}

// describeMetaLeader answers with the leader's view of the meta group, in which a replica has the id of its node.
func (h *handlers) describeMetaLeader(c caller, q *api.Request) {
	level := h.meta.state.Level()
	switch {
	case !h.serving || !h.meta.hasState():
		h.refuse(c, api.Errorf(api.Code_NOT_READY, "node %d is starting; retry after a pause", h.identity.Node))
	case level < api.SettingsLevel:
		h.refuse(c, api.Errorf(api.Code_INVALID_REQUEST,
			"the cluster is at level %d, and describes its quorum from level %d on; upgrade all nodes",
			level, api.SettingsLevel))
	case h.relays(q):
		h.relay(c, q)
	case !h.meta.group.replica.Leads():
		h.refuse(c, h.directory.notLeaderError(api.MetaGroup))
	default:
		status := h.meta.group.describe()
		now := int64(h.clock.now())
		for _, p := range status.Progress {
			node := api.NodeID(p.Replica)
			p.HeardAt = h.timeOf(h.directory.sightings[node].tick, now)
			p.InSyncAt = h.timeOf(h.roster.inSyncAt[node], now)
		}
		h.reply(c, api.NewResponse(&api.DescribeNodeResponse{
			NodeId: uint64(h.identity.Node),
			Groups: []*api.GroupStatus{status},
			Now:    now,
		}))
	}
}

// timeOf converts a past tick to the wall clock's milliseconds. 0 stands for never in both.
func (h *handlers) timeOf(tick uint64, now int64) int64 {
	if tick == 0 {
		return 0
	}
	return now - int64(env.Time(h.clock.ticks-tick)*h.cfg.Tick/env.Millisecond)
}

// pingTicks is how long a roll call waits for nodes. A node that is up answers several
// heartbeats of the meta group in this time.
const pingTicks = 20

// pingVoters finds out which nodes are live, for a request that may change the voters of a raft group.
//
// pingVoters refuses the request if the new voters would have no live majority. Otherwise it calls the
// function then with the nodes that are silent.
func (h *handlers) pingVoters(c caller, q *api.Request, then func(silent []api.NodeID)) {
	if q.GetCreateTopic() != nil || q.GetAddPartitions() != nil {
		then(h.meta.state.WithSuccessors(h.directory.silentNodes()))
		return
	}
	if !meta.ChangesVoters(q) || h.renewsItself(c, q.GetMoveReplica()) {
		then(h.directory.silentNodes())
		return
	}

	// A node counts only if the leader of the meta group hears from it after the request has arrived. It
	// is not enough that the node was heard lately, because operators act right after a failure.
	began := h.clock.ticks
	var look func()
	look = func() {
		if !h.meta.group.replica.Leads() {
			h.refuse(c, h.directory.notLeaderError(api.MetaGroup))
			return
		}
		silent := h.directory.unheardSince(began)
		e := h.meta.state.CheckMajority(q, silent)

		// A move goes ahead as soon as enough nodes have answered, because a drain makes many. The
		// other requests wait for all, because meta chooses their voters by who is silent.
		isMove := q.GetMoveReplica() != nil || q.GetReassign() != nil
		wantsMore := e != nil || !isMove
		mayHearMore := len(silent) > 0 && h.clock.ticks-began < pingTicks
		switch {
		case wantsMore && mayHearMore:
			h.clock.callAfter(h.cfg.Tick, look)
		case e != nil:
			h.refuse(c, e)
		default:
			then(silent)
		}
	}
	look()
}

// renewsItself reports whether a node asks to renew its own replica. It has lost that replica's log
// already, so the renewal takes nothing away.
func (h *handlers) renewsItself(c caller, q *api.MoveReplicaRequest) bool {
	address, known := h.directory.addressOf(api.NodeID(q.GetFrom()))
	return q.GetFrom() == q.GetTo() && known && address == c.endpoint
}

// How many producers one answer describes: by default, and at most.
const (
	defaultProducers = 1000
	maxProducers     = 10_000
)

// describeProducers answers with what a partition knows of its producers. First, a quorum must
// confirm that this replica is up to date.
func (h *handlers) describeProducers(c caller, q *api.DescribeProducersRequest) {
	refuse := func(e *api.Error) { h.refuse(c, e) }
	limit := int(q.GetMax())
	if limit < 0 || limit > maxProducers {
		refuse(api.Errorf(api.Code_INVALID_REQUEST, "describe %d producers of %s/%d: ask for 1 to %d, or with 0 for %d",
			limit, q.GetTopic().GetName(), q.GetPartition(), maxProducers, defaultProducers))
		return
	}
	if limit == 0 {
		limit = defaultProducers
	}

	h.withReplica(q, refuse, func(g *group) {
		g.replica.Read(func(err error) {
			if err != nil {
				refuse(h.directory.readError(g.id, err))
				return
			}
			state := g.partition().state
			out := &api.DescribeProducersResponse{Known: int32(state.KnownProducers())}
			for _, p := range state.Producers(limit, h.clock.now()) {
				out.Producers = append(out.Producers, &api.ProducerState{
					ProducerId:       int64(p.ID),
					Epoch:            int32(p.Epoch),
					LastSequence:     int32(p.LastSequence),
					LastOffset:       int64(p.LastOffset),
					IdleMs:           int64(p.Idle),
					LastUsed:         int64(h.clock.now() - p.Idle),
					TransactionStart: p.TransactionStart,
				})
			}
			h.reply(c, api.NewResponse(out))
		})
	})
}
