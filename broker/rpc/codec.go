package rpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/inplace"
	"github.com/reprise-mq/reprise/broker/internal/bufferpool"
	"github.com/reprise-mq/reprise/broker/internal/pages"
)

// buffers is the buffer pool shared by all links of the process. Its buffers are reused, so a
// message must be copied out of them before it is passed to an Inbox.
var buffers mem.BufferPool = &bufferpool.Shared

// codec encodes protobuf, with few copies for the messages that carry records. It does not build on
// gRPC's codec, which is in a registry in which a program may replace it.
type codec struct{}

// Name returns the content subtype of gRPC's protobuf codec, whose bytes are the same.
func (codec) Name() string { return "proto" }

// encoded is a message that is already encoded. gRPC frees its buffers when it has written them.
type encoded mem.BufferSlice

// Marshal encodes a message, unless it is already encoded.
func (codec) Marshal(v any) (mem.BufferSlice, error) {
	if e, ok := v.(encoded); ok {
		return mem.BufferSlice(e), nil
	}
	data, err := proto.Marshal(v.(proto.Message))
	return mem.BufferSlice{mem.SliceBuffer(data)}, err
}

// Unmarshal decodes a message. It refuses a client's message with more than maxParts nested
// messages and strings.
func (codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch m := v.(type) {
	case *Requests, *api.Request:
		return unmarshalLimited(join(data), m.(proto.Message))
	case *frameReader:
		m.Reset(data)
		return nil
	case *Responses:
		return inplace.Unmarshal(join(data), m)
	}
	whole := data.MaterializeToBuffer(buffers)
	defer whole.Free()
	return proto.Unmarshal(whole.ReadOnlyData(), v.(proto.Message))
}

// join copies a message into memory of its own.
func join(data mem.BufferSlice) []byte {
	pieces := make([][]byte, len(data))
	for i, b := range data {
		pieces[i] = b.ReadOnlyData()
	}
	return pages.Join(pieces...)
}

// encode encodes a message into a pooled buffer.
func encode(m proto.Message) mem.Buffer {
	b := buffers.Get(proto.Size(m))
	*b = mustEncode(proto.MarshalOptions{UseCachedSize: true}.MarshalAppend((*b)[:0], m))
	return mem.NewBuffer(b, buffers)
}

// mustEncode returns an encoded message, and panics on an error. Only text that is not UTF-8 causes
// an error, and callers check such text before.
func mustEncode(b []byte, err error) []byte {
	if err != nil {
		panic("rpc: message cannot be encoded")
	}
	return b
}
