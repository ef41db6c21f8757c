package recording

import (
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
)

// kind returns the kind of a request.
func kind(q *api.Request) Request {
	if field := bodyOf(q.ProtoReflect()); field != nil {
		return Request(field.Name())
	}
	return Ping
}

// bodyOf returns the field that holds the body of a request or response, nil if there is none.
func bodyOf(m protoreflect.Message) protoreflect.FieldDescriptor {
	return m.WhichOneof(m.Descriptor().Oneofs().Get(0))
}

// requestCall returns the fields of a request. Requests of all kinds name a topic, a partition or a
// member in the same way, so a new kind needs no code here.
func requestCall(q *api.Request) *Call {
	c, m := &Call{Request: kind(q)}, q.ProtoReflect()
	if c.Request == Ping {
		return c
	}
	body := m.Get(bodyOf(m)).Message().Interface()
	if b, ok := body.(interface{ GetName() string }); ok {
		c.Name = b.GetName()
	}
	if b, ok := body.(interface{ GetTopic() *api.TopicRef }); ok {
		c.Name = b.GetTopic().GetName()
	}
	if b, ok := body.(interface{ GetPartition() int32 }); ok {
		c.Partition = api.Partition(b.GetPartition())
	}
	if b, ok := body.(interface{ GetGroup() uint64 }); ok {
		c.Group = api.GroupID(b.GetGroup())
	}
	if b, ok := body.(interface{ GetMember() uint64 }); ok {
		c.Member = b.GetMember()
	}
	c.Transactor, c.Producer = q.GetAbortTransaction().GetTransactionalId(), api.ProducerID(q.GetWriteMarker().GetProducerId())
	if b, ok := body.(interface{ GetTransactor() *api.Transactor }); ok {
		c.Transactor, c.Producer = b.GetTransactor().GetTransactionalId(), api.ProducerID(b.GetTransactor().GetProducerId())
	}
	c.Commit = q.GetEndTransaction().GetCommit() || q.GetWriteMarker().GetCommit()
	for _, id := range []uint64{q.GetMoveReplica().GetFrom(), q.GetMoveReplica().GetTo(), q.GetElectLeader().GetNode()} {
		if id != 0 {
			c.Nodes = append(c.Nodes, api.NodeID(id))
		}
	}
	c.Session = env.Time(q.GetJoinGroup().GetSessionMs()) * env.Millisecond
	return c
}

// responseCall returns the fields of the response to q.
func responseCall(q *api.Request, a *api.Response) *Call {
	return &Call{Request: kind(q), Response: true, Code: a.GetError().GetCode(), Member: a.GetMembership().GetMember()}
}
