package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/sim/simtest/internal/memconn"
)

// lingerTime bounds the wait for a node to handle the last requests of a closed connection.
const lingerTime = 10 * time.Second

// relay is one connection between a program and a node.
type relay struct {
	*Session
	program, node net.Conn

	state sync.Mutex
	// lookups has the unanswered requests whose responses may need rewriting, oldest first. The flow control
	// of the node's connection bounds it.
	lookups []header
	// awaited is the latest request that must take effect although the program closes the connection. It
	// is nil once that is answered.
	awaited *header
	// closed: the program has closed the connection.
	closed bool
}

func (s *Session) relay(program net.Conn, address string) {
	node, err := s.hooks.Dial(s.ctx, "tcp", address)
	if err != nil {
		return
	}
	defer node.Close()
	defer context.AfterFunc(s.ctx, func() { node.Close() })()
	r := &relay{Session: s, program: program, node: node}
	s.serving.Go(func() {
		if err := r.forwardRequests(); errors.Is(err, errProtocol) {
			s.hooks.Failed(err)
		}
		r.linger()
	})
	r.forwardResponses()
}

func (r *relay) forwardRequests() error {
	for {
		h, frame, err := readRequest(r.program)
		if err != nil {
			return err
		}
		r.hooks.Requested(len(frame))
		handle := r.forward
		if h.key == kmsg.SASLHandshake {
			handle = r.logIn
		}
		if err := handle(h, frame); err != nil {
			return err
		}
	}
}

func (r *relay) forward(h header, frame []byte) error {
	r.note(h, frame)
	_, err := r.node.Write(frame)
	return err
}

func (r *relay) note(h header, frame []byte) {
	r.state.Lock()
	defer r.state.Unlock()
	switch h.key {
	case kmsg.Metadata, kmsg.FindCoordinator, kmsg.DescribeCluster, kmsg.SASLHandshake, kmsg.Fetch:
		r.lookups = append(r.lookups, h)
	case kmsg.Produce, kmsg.ShareFetch, kmsg.ShareAcknowledge:
		if r.awaited = &h; h.key != kmsg.Produce || !memconn.WantsNoAcks(frame[atVersion:]) {
			r.lookups = append(r.lookups, h)
		}
	case kmsg.JoinGroup, kmsg.SyncGroup, kmsg.ApiVersions: // only their responses matter
	default:
		r.awaited = &h
	}
}

// linger closes the node's connection once the node has handled what the program wrote. A produce with
// acks=0 has no response, so linger sends a request that has one. A node responds in order.
func (r *relay) linger() {
	r.state.Lock()
	if r.closed = true; r.awaited == nil {
		r.state.Unlock()
		r.node.Close()
		return
	}
	id := ^r.awaited.correlation
	r.awaited.correlation = id
	r.state.Unlock()
	// If one of these calls fails, forwardResponses fails too.
	_ = r.node.SetDeadline(time.Now().Add(lingerTime))
	_, _ = r.node.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), id))
}

func (r *relay) forwardResponses() {
	for {
		frame, err := readFrame(r.node, responseHeaderBytes)
		if err != nil {
			return
		}
		lookup, last := r.answered(int32At(frame, sizeBytes))
		if last {
			return
		}
		if lookup != nil {
			if frame, err = r.ports.rewrite(*lookup, frame); err != nil {
				r.hooks.Failed(fmt.Errorf("cannot be served: reading a response to %s: %w", lookup.key.Name(), err))
				return
			}
		}
		_, _ = r.program.Write(frame) // if the program is gone, its last requests are still to be read
	}
}

// answered returns the lookup that a response belongs to, if any, and whether linger waits for it.
func (r *relay) answered(correlation int32) (lookup *header, last bool) {
	r.state.Lock()
	defer r.state.Unlock()
	if i := slices.IndexFunc(r.lookups, func(h header) bool { return h.correlation == correlation }); i >= 0 {
		lookup, r.lookups = &r.lookups[i], r.lookups[i+1:]
	}
	if r.awaited != nil && r.awaited.correlation == correlation {
		r.awaited, last = nil, r.closed
	}
	return lookup, last
}
