package coretest

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// arrive lets a node handle a request, unless a fault prevents it.
func (w *World) arrive(h *Host, to env.Endpoint, frame []byte) {
	n := w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.name == to })]
	m, err := api.DecodeFrame(frame)
	if err != nil {
		panic("coretest: " + err.Error())
	}
	request := m.GetRequest()
	switch {
	case !n.up:
		h.cut(n)
		return
	case w.chance(w.Faults.LoseRequest):
		return
	case w.chance(w.Faults.Break):
		if w.chance(500) {
			w.executeOrRedirect(n, request)
		}
		h.cut(n)
		return
	}
	response := w.answer(n, request)
	if response == nil || silent(request) || w.chance(w.Faults.LoseAnswer) {
		return
	}
	if response.Id = request.Id; request.ClusterId == "" && response.Error == nil {
		response.ClusterId = n.cluster()
	}
	if w.chance(w.Faults.LateAnswer) {
		w.At(w.now+env.Time(w.random.Below(int64(longest))), func() { h.answer(n, response) })
		return
	}
	h.answer(n, response)
	if w.chance(w.Faults.Twice) {
		h.answer(n, response)
	}
}

func (w *World) answer(n *node, request *api.Request) *api.Response {
	if response := n.checkCluster(request); response != nil {
		return response
	}
	if w.Script != nil {
		if response, ok := w.Script(n.id, request); ok {
			return response
		}
	}
	return w.executeOrFault(n, request)
}

// executeOrFault executes a request, or at random injects a fault: a retriable error
// (Faults.Refuse) or an unknown outcome (Faults.Doubt).
func (w *World) executeOrFault(n *node, request *api.Request) *api.Response {
	if w.chance(w.Faults.Refuse) {
		codes := []api.Code{api.Code_OVERLOADED, api.Code_NOT_READY, api.Code_STORAGE_FULL, api.Code_META_UNAVAILABLE}
		return errorResponse(codes[w.random.Below(int64(len(codes)))])
	}
	if !Changes(request) || !w.chance(w.Faults.Doubt) {
		return w.executeOrRedirect(n, request)
	}
	if redirect := w.redirect(n, request); redirect != nil {
		return redirect
	}
	switch w.random.Below(3) {
	case 0:
		w.executeOrRedirect(n, request)
	case 1:
		w.At(w.now+env.Time(w.random.Below(int64(longest))), func() { w.executeOrRedirect(n, request) })
	}
	return errorResponse(api.Code_LEADERSHIP_LOST)
}

// silent reports whether a request gets no answer.
func silent(request *api.Request) bool {
	return request.GetProduce() != nil && request.GetProduce().Acks == api.Acks_NONE
}

// Changes reports whether a request changes anything.
func Changes(request *api.Request) bool {
	switch request.Body.(type) {
	case *api.Request_Metadata, *api.Request_Fetch, *api.Request_ListOffsets, *api.Request_DescribeNode, *api.Request_DescribeProducers,
		*api.Request_FetchOffsets, *api.Request_DescribeGroup, *api.Request_ListGroups:
		return false
	}
	return true
}

func errorResponse(code api.Code) *api.Response {
	return &api.Response{Error: api.Errorf(code, "as told")}
}

// executeOrRedirect executes a request if the node leads, or redirects it.
func (w *World) executeOrRedirect(n *node, request *api.Request) *api.Response {
	if n.otherCluster != "" {
		return n.answerAlone(request)
	}
	if redirect := w.redirect(n, request); redirect != nil {
		return redirect
	}
	switch body := request.Body.(type) {
	case *api.Request_Metadata:
		return w.metadata(n, body.Metadata)
	case *api.Request_CreateTopic:
		return w.createTopic(body.CreateTopic)
	case *api.Request_DeleteTopic:
		return w.deleteTopic(body.DeleteTopic)
	case *api.Request_InitProducer:
		return w.initProducer(body.InitProducer)
	case *api.Request_Produce:
		return w.find(body.Produce.Topic, body.Produce.Partition).produce(body.Produce.Batch)
	case *api.Request_Fetch:
		return w.find(body.Fetch.Topic, body.Fetch.Partition).fetch(body.Fetch)
	case *api.Request_ListOffsets:
		return w.find(body.ListOffsets.Topic, body.ListOffsets.Partition).listOffsets(body.ListOffsets)
	case *api.Request_DescribeProducers:
		return w.find(body.DescribeProducers.Topic, body.DescribeProducers.Partition).describeProducers()
	case *api.Request_DeleteRecords:
		return w.find(body.DeleteRecords.Topic, body.DeleteRecords.Partition).deleteRecords(body.DeleteRecords)
	case *api.Request_DescribeNode:
		return api.NewResponse(&api.DescribeNodeResponse{NodeId: uint64(n.id)})
	}
	if _, _, ok := w.shardOf(request); ok {
		return w.actGroup(request)
	}
	return errorResponse(api.Code_INVALID_REQUEST)
}

// redirect returns an error response if n is not the leader that the request needs, or if the
// partition is unknown. It returns nil if n may execute the request.
func (w *World) redirect(n *node, request *api.Request) *api.Response {
	var ref *api.TopicRef
	var number int32
	switch body := request.Body.(type) {
	case *api.Request_DescribeNode:
		return nil
	case *api.Request_Metadata:
		if n.past == nil || !body.Metadata.Linearizable {
			return nil
		}
	case *api.Request_Produce:
		ref, number = body.Produce.Topic, body.Produce.Partition
	case *api.Request_Fetch:
		ref, number = body.Fetch.Topic, body.Fetch.Partition
	case *api.Request_ListOffsets:
		ref, number = body.ListOffsets.Topic, body.ListOffsets.Partition
	case *api.Request_DescribeProducers:
		ref, number = body.DescribeProducers.Topic, body.DescribeProducers.Partition
	case *api.Request_DeleteRecords:
		ref, number = body.DeleteRecords.Topic, body.DeleteRecords.Partition
	default:
		ref, number, _ = w.shardOf(request)
	}
	switch {
	case n.past != nil:
		return w.outdatedAnswer(n, ref, number)
	case ref == nil:
		return w.sendOn(n, w.meta)
	}
	p := w.find(ref, number)
	if p == nil {
		return errorResponse(api.Code_UNKNOWN_TOPIC_OR_PARTITION)
	}
	return w.sendOn(n, p.Leader)
}

func (w *World) sendOn(n *node, leader api.NodeID) *api.Response {
	if n.id == leader {
		return nil
	}
	r := errorResponse(api.Code_NOT_LEADER)
	if leader != 0 && !w.chance(w.Faults.NoHint) {
		r.Error.LeaderId, r.Error.LeaderAddress = uint64(leader), string(w.node(leader).name)
	}
	return r
}

// find returns the partition of a topic with the given number, or nil if it does not exist.
func (w *World) find(ref *api.TopicRef, number int32) *Partition {
	t := w.topics[ref.GetName()]
	if t == nil || ref.GetId() != 0 && ref.GetId() != uint64(t.ID) || number < 0 || int(number) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[number]
}

func (w *World) createTopic(q *api.CreateTopicRequest) *api.Response {
	if w.topics[q.Name] != nil {
		return errorResponse(api.Code_TOPIC_ALREADY_EXISTS)
	}
	t := w.CreateTopic(q.Name, int(q.Partitions))
	return api.NewResponse(&api.CreateTopicResponse{Id: uint64(t.ID)})
}

func (w *World) deleteTopic(q *api.DeleteTopicRequest) *api.Response {
	t := w.topics[q.Topic.Name]
	if t == nil || q.Topic.Id != 0 && q.Topic.Id != uint64(t.ID) {
		return errorResponse(api.Code_UNKNOWN_TOPIC_OR_PARTITION)
	}
	w.DeleteTopic(t.Name)
	return api.NewResponse(&api.DeleteTopicResponse{})
}

func (w *World) initProducer(q *api.InitProducerRequest) *api.Response {
	id, epoch := api.ProducerID(q.ProducerId), api.Epoch(0)
	if id == 0 {
		w.lastProducer++
		id = w.lastProducer
	} else {
		if w.epochs[id] != api.Epoch(q.Epoch) {
			return errorResponse(api.Code_PRODUCER_FENCED)
		}
		epoch = w.epochs[id] + 1
	}
	w.epochs[id] = epoch
	return api.NewResponse(&api.InitProducerResponse{ProducerId: int64(id), Epoch: int32(epoch)})
}
