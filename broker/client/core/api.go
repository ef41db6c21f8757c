package core

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/timers"
)

// ListOffsets asks for the first offset of a partition or for its end, depending on spec. The
// answer is in Response.
func (c *Client) ListOffsets(topic string, p api.Partition, spec api.OffsetSpec, timeout env.Time, done func(Result)) {
	c.listOffsets(topic, p, &api.ListOffsetsRequest{Spec: spec}, timeout, done)
}

// OffsetAtTime asks for the offset of the first record whose timestamp is not before the given
// time. If there is no such record, the answer is the end of the log. The answer is in Response.
func (c *Client) OffsetAtTime(topic string, p api.Partition, time api.Milliseconds, timeout env.Time, done func(Result)) {
	c.listOffsets(topic, p, &api.ListOffsetsRequest{Spec: api.OffsetSpec_AT_TIME, Time: int64(time)}, timeout, done)
}

func (c *Client) listOffsets(topic string, p api.Partition, request *api.ListOffsetsRequest, timeout env.Time, done func(Result)) {
	request.Topic, request.Partition = &api.TopicRef{Name: topic}, int32(p)
	c.start(&operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p, done: done,
	}, timeout)
}

// DescribeProducers asks for the idempotent producers that a partition knows, the most recently
// used first. max limits their number; if it is 0, the node chooses the limit. The answer is in
// Response.
func (c *Client) DescribeProducers(topic string, p api.Partition, max int32, timeout env.Time, done func(Result)) {
	request := &api.DescribeProducersRequest{Topic: &api.TopicRef{Name: topic}, Partition: int32(p), Max: max}
	c.start(&operation{
		request: api.NewRequest(request),
		effect:  readOnly, target: targetPartition, topicRef: request.Topic, partition: p, done: done,
	}, timeout)
}

// DeleteRecords deletes the records below an offset; -1 deletes all. With -1, an attempt with an
// unknown outcome is not retried, because the retry would also delete newer records.
func (c *Client) DeleteRecords(topic string, p api.Partition, before api.Offset, timeout env.Time, done func(Result)) {
	c.DeleteRecordsOf(0, topic, p, before, timeout, done)
}

// DeleteRecordsOf does what DeleteRecords does, but only if the topic still has the given id. So an
// offset of a deleted topic is not applied to a new topic of the same name.
func (c *Client) DeleteRecordsOf(id api.TopicID, topic string, p api.Partition, before api.Offset, timeout env.Time, done func(Result)) {
	request := &api.DeleteRecordsRequest{Topic: &api.TopicRef{Name: topic}, Partition: int32(p), Before: int64(before)}
	o := &operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetPartition, topicRef: request.Topic, partition: p, incarnation: id, done: done,
	}
	if before < 0 {
		o.effect = notRepeatable
	}
	c.start(o, timeout)
}

// CreateTopic creates a topic.
func (c *Client) CreateTopic(request *api.CreateTopicRequest, timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(request),
		target:  targetMeta, done: done,
	}, timeout)
}

// DeleteTopic deletes a topic. A retry deletes the same topic, and not a newer one of the same
// name.
func (c *Client) DeleteTopic(topic string, timeout env.Time, done func(Result)) {
	request := &api.DeleteTopicRequest{Topic: &api.TopicRef{Name: topic}}
	o := &operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetMeta, topicRef: request.Topic,
	}
	o.done = func(r Result) {
		if r.Err == nil {
			c.cluster.topics[topic].forget(r.Topic)
		}
		done(r)
	}
	c.start(o, timeout)
}

// AlterTopic sets and unsets configs of a topic. A retry changes the same topic, and not a newer
// one of the same name.
func (c *Client) AlterTopic(topic string, request *api.AlterTopicRequest, timeout env.Time, done func(Result)) {
	request.Topic = &api.TopicRef{Name: topic}
	o := &operation{
		request: api.NewRequest(request),
		effect:  repeatable, target: targetMeta, topicRef: request.Topic,
	}
	o.done = func(r Result) {
		if t := c.cluster.topics[topic]; r.Err == nil && t != nil {
			c.metadata.refreshTopic(t, true)
		}
		done(r)
	}
	c.start(o, timeout)
}

// AddPartitions adds partitions to a topic, until it has the given number.
func (c *Client) AddPartitions(topic string, partitions int32, timeout env.Time, done func(Result)) {
	request := &api.AddPartitionsRequest{Topic: &api.TopicRef{Name: topic}, Partitions: partitions}
	o := &operation{
		request: api.NewRequest(request),
		target:  targetMeta, topicRef: request.Topic,
	}
	o.done = func(r Result) {
		if r.Err == nil {
			c.cluster.topics[topic].forget(r.Topic)
		}
		done(r)
	}
	c.start(o, timeout)
}

// Metadata asks for nodes, topics and leaders.
func (c *Client) Metadata(request *api.MetadataRequest, timeout env.Time, done func(Result)) {
	c.start(c.metadata.request(request, done), timeout)
}

// InitProducer asks for a new producer id if id and epoch are 0. Otherwise it asks for the next
// epoch of the id, which fences all earlier epochs. Produce does not need this: it gets its ids
// itself.
func (c *Client) InitProducer(id api.ProducerID, epoch api.Epoch, timeout env.Time, done func(Result)) {
	c.start(initProducer(id, epoch, done), timeout)
}

func initProducer(id api.ProducerID, epoch api.Epoch, done func(Result)) *operation {
	request := &api.InitProducerRequest{ProducerId: int64(id), Epoch: int32(epoch)}
	o := &operation{
		request: api.NewRequest(request),
		target:  targetMeta, done: done,
	}
	if id == 0 {
		o.effect = repeatable
	}
	return o
}

// MoveReplica moves a replica of a partition from one node to another. If from is 0, it only adds a
// replica. If to is 0, it only removes one.
func (c *Client) MoveReplica(topic string, p api.Partition, from, to api.NodeID, timeout env.Time, done func(Result)) {
	request := &api.MoveReplicaRequest{Topic: &api.TopicRef{Name: topic}, Partition: int32(p), From: uint64(from), To: uint64(to)}
	c.start(&operation{
		request: api.NewRequest(request),
		target:  targetMeta, topicRef: request.Topic, partition: p, done: done,
	}, timeout)
}

// Reassign names all nodes that should hold a replica of a partition. A target of nil cancels the
// reassignment that is under way.
func (c *Client) Reassign(topic string, p api.Partition, target *api.Assignment, timeout env.Time, done func(Result)) {
	request := &api.ReassignRequest{Topic: &api.TopicRef{Name: topic}, Partition: int32(p), Target: target}
	c.start(&operation{
		request: api.NewRequest(request),
		target:  targetMeta, topicRef: request.Topic, partition: p, done: done,
	}, timeout)
}

// ElectLeader makes a node the leader of a partition, or of the meta group if the topic is empty.
// If node is 0, the choice made by an earlier ElectLeader is cancelled.
func (c *Client) ElectLeader(topic string, p api.Partition, node api.NodeID, timeout env.Time, done func(Result)) {
	request := &api.ElectLeaderRequest{Topic: &api.TopicRef{Name: topic}, Partition: int32(p), Node: uint64(node)}
	o := &operation{
		request: api.NewRequest(request),
		target:  targetMeta, done: done,
	}
	if topic != "" {
		o.topicRef, o.partition = request.Topic, p
	}
	c.start(o, timeout)
}

// RemoveNode removes a node that holds no replicas from the cluster.
func (c *Client) RemoveNode(node api.NodeID, timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.RemoveNodeRequest{Node: uint64(node)}),
		target:  targetMeta, done: done,
	}, timeout)
}

// DrainNode marks a node as draining, so that it gets no new replica, or removes the mark.
func (c *Client) DrainNode(node api.NodeID, undo bool, timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.DrainNodeRequest{Node: uint64(node), Undo: undo}),
		target:  targetMeta, done: done,
	}, timeout)
}

// DemoteNode marks a node as demoted, so that it leads only what no other node can, or removes the mark.
func (c *Client) DemoteNode(node api.NodeID, undo bool, timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.DemoteNodeRequest{Node: uint64(node), Undo: undo}),
		target:  targetMeta, done: done,
	}, timeout)
}

// RecoverPartition carries out the plan for a partition without a majority. Without a plan, it asks for one.
func (c *Client) RecoverPartition(topic *api.TopicRef, p api.Partition, plan *api.RecoveryPlan, timeout env.Time, done func(Result)) {
	o := &operation{
		request: api.NewRequest(&api.RecoverPartitionRequest{Topic: topic, Partition: int32(p), Plan: plan}),
		target:  targetMeta, done: done,
	}
	if plan == nil {
		o.effect = readOnly
	}
	c.start(o, timeout)
}

// DescribeNode asks a node for its replicas.
func (c *Client) DescribeNode(node env.Endpoint, timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.DescribeNodeRequest{}),
		effect:  readOnly, target: targetNode, node: node, done: done,
	}, timeout)
}

// ProbeTime is how long to wait for a node before giving it up. One that is cut off takes over a second to refuse.
const ProbeTime = 3 * env.Second

// IsSignOfLife reports whether the error of a probe may come from a running node of the cluster. A node that
// is cut off has old users and ACLs. It answers META_UNAVAILABLE to a client that they do not admit.
func IsSignOfLife(e *api.Error) bool {
	if e.Code == api.Code_OVERLOADED {
		return true // the node has no memory for its description
	}
	return e.Code == api.Code_META_UNAVAILABLE || !e.Code.Retriable() && e.Code != api.Code_WRONG_CLUSTER
}

// ProbeNode is like DescribeNode, but a node that is still opening its replicas answers, too.
func (c *Client) ProbeNode(node env.Endpoint, timeout env.Time, done func(Result)) {
	c.start(&operation{
		request: api.NewRequest(&api.DescribeNodeRequest{EvenIfRecovering: true}),
		effect:  readOnly, target: targetNode, node: node, done: done,
	}, timeout)
}

// After schedules a callback for the first Flush after the pause. Code that shares the client's
// env.Process must use After, because calling env.Clock.WakeAt would overwrite the client's own
// wake-up time.
func (c *Client) After(pause env.Time, then func()) {
	t := &timers.Timer{Do: func() { c.callInNextFlush(then) }}
	c.timers.Set(t, c.clock.Now()+maxTime(pause))
}
