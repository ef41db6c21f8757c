package rpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// Allocate implements env.Lender.
func (n *Network) Allocate(length int) []byte { return *buffers.Get(length) }

// Give is Deliver without its result, for programs of earlier releases.
func (n *Network) Give(to env.Endpoint, r *api.Response, memory []byte) { n.Deliver(to, r, memory) }

// Deliver implements env.Lender. It never waits.
func (n *Network) Deliver(to env.Endpoint, r *api.Response, memory []byte) (sent bool) {
	if session.IsClient(to) {
		return n.gate.Give(to, r, memory)
	}
	n.Send(to, &api.Message{Body: &api.Message_Response{Response: r}})
	return true
}

// encodeAround encodes Responses with the answer to one fetch. The batches come last, as a piece of their
// own that is not copied. encodeAround takes r apart.
func encodeAround(r *api.Response, pool mem.BufferPool) mem.BufferSlice {
	fetched := r.GetFetch()
	batches := fetched.Batches
	r.Body, fetched.Batches = nil, nil
	// wrap encodes m with a further field, which consists of head and the batches.
	wrap := func(m proto.Message, field protoreflect.Name, head []byte) []byte {
		number := m.ProtoReflect().Descriptor().Fields().ByName(field).Number()
		b := protowire.AppendTag(mustEncode(proto.Marshal(m)), number, protowire.BytesType)
		return append(protowire.AppendVarint(b, uint64(len(head)+len(batches))), head...)
	}
	head := wrap(&Responses{}, "responses", wrap(r, "fetch", wrap(fetched, "batches", nil)))
	return mem.BufferSlice{mem.SliceBuffer(head), mem.NewBuffer(&batches, pool)}
}

// givenPool recycles the memory around some batches when gRPC has written them.
type givenPool struct {
	mem.BufferPool
	memory []byte
}

// Put implements mem.BufferPool.
func (p givenPool) Put(*[]byte) { p.BufferPool.Put(&p.memory) }
