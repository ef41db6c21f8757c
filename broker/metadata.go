package broker

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/meta"
	"google.golang.org/protobuf/proto"
)

// boundedResponse returns a response, or an error if the response is too large to be sent.
func (h *handlers) boundedResponse(r *api.Response) *api.Response {
	size, most := proto.Size(r), maxAnswerBatches*h.cfg.MaxBatchBytes
	if size <= most {
		return r
	}
	return &api.Response{Error: api.Errorf(api.Code_INVALID_REQUEST,
		"the answer has %d bytes, and %d is the most; name some of the partitions, or topics, at a time", size, most)}
}

// describeNode answers with the state of every replica on this node, or of the one that is asked for.
func (h *handlers) describeNode(c caller, q *api.Request) {
	if q.GetDescribeNode().GetMetaLeader() {
		h.describeMetaLeader(c, q)
		return
	}
	only := api.GroupID(q.GetDescribeNode().GetGroup())
	out := &api.DescribeNodeResponse{
		NodeId: uint64(h.identity.Node), ClusterId: h.identity.Cluster, Version: h.cfg.Version,
		Level: uint64(h.meta.state.Level()), HighestLevel: uint64(h.cfg.Level), LowSpace: h.space.low,
		Address: string(h.cfg.Address), FreeBytes: h.space.disk.Free(), DeadLinks: h.directory.deadLinks(),
	}
	for _, id := range h.directory.seenNodes() {
		if last := h.directory.sightings[id]; h.clock.ticks-last.tick < h.cfg.stretch(silentTicks) {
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
			out.Groups = append(out.Groups, g.describe())
		}
	}
	h.reply(c, api.NewResponse(out))
}

// describe returns the state of an open replica.
func (g *group) describe() *api.GroupStatus {
	s := g.replica.Status()
	conf, _ := g.replica.Conf()
	status := &api.GroupStatus{
		Group: uint64(g.id), Replica: uint64(g.replica.ID()), Role: s.Role, Term: uint64(s.Term),
		LeaderReplica: uint64(s.Leader), Commit: uint64(s.Commit), Applied: uint64(g.replica.Applied()),
		Voters: conf.GetVoters(), VotersOutgoing: conf.GetVotersOutgoing(), Learners: conf.GetLearners(),
		Progress: s.Progress,
	}
	if store := g.replica.Store(); store != nil {
		status.FirstIndex = uint64(store.First()) + 1
		status.LogBytes = store.Bytes()
	}
	last, lastTerm := g.replica.Last()
	status.LastIndex, status.LastTerm = uint64(last), uint64(lastTerm)
	if end, damaged := g.replica.DamagedBelow(); damaged {
		status.DamagedBelow = new(int64(end))
	}
	status.CopiedBytes, status.CopyBytes = g.replica.Copying()
	if g.id != api.MetaGroup {
		start, end := g.bounds()
		status.LogStart, status.LogEnd = int64(start), int64(end)
		status.Compaction = g.compactionStatus()
	}
	return status
}

// metadata answers from this node's state of the meta group, which may be old. If the client asks
// for the latest state, or if a topic is not found, the node first brings its state up to date. A
// topic that the request names twice is answered once.
func (h *handlers) metadata(c caller, q *api.MetadataRequest) {
	lacksID := q.GetTopicId() > uint64(h.meta.state.LastTopic())
	if response := h.metadataNow(q); response.GetError() == nil && !q.GetLinearizable() && !lacksID {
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
	out := &api.MetadataResponse{ClusterId: state.Cluster(), NodeId: uint64(h.identity.Node), Level: uint64(state.Level())}
	out.DefaultSegmentBytes, out.Recovered = state.SegmentBytes(), state.RetiredProducers() > 0
	out.Settings = append(state.Settings(0), state.Settings(h.identity.Node)...)
	if leader, ok := h.directory.leaderOf(api.MetaGroup); ok {
		out.MetaLeader = uint64(leader)
	}
	for _, node := range state.Nodes() {
		out.Nodes = append(out.Nodes, h.roster.describe(node))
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
		Name: t.Name, Id: uint64(t.ID), SegmentBytes: uint64(segmentBytes), Configs: h.meta.state.Configs(t),
	}
	for _, p := range t.Partitions {
		part := &api.PartitionInfo{Partition: int32(p.Number), Group: uint64(p.Group), LostReplicas: int32(p.LostReplicas()), Recovering: p.Recovery.Pending}
		part.RecoveryTerm, part.Spare = uint64(p.Recovery.Term), p.HasSpare()
		if leader, ok := h.directory.leaderOf(p.Group); ok {
			part.Leader, part.LeaderTerm = uint64(leader), uint64(h.directory.leaderTerm(p.Group))
		}
		for _, r := range p.Replicas {
			part.Replicas = append(part.Replicas, &api.ReplicaInfo{
				Node: uint64(r.Node), Replica: uint64(r.ID), Adding: r.Adding, Removing: r.Removing, Elected: r.Elected,
				Behind: h.directory.isBehind(p.Group, r, api.NodeID(part.Leader)),
			})
		}
		info.Partitions = append(info.Partitions, part)
	}
	return info
}

// maxAnswerBatches limits the size of a response, as a multiple of Config.MaxBatchBytes. The
// network does not carry larger messages.
const maxAnswerBatches = 16
