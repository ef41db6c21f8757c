package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-mq/reprise/broker/api"
)

// A firewall, load balancer or proxy may silently forget a connection. The sent bytes are then
// lost, and nothing comes back. gRPC's keepalive takes 13 seconds to notice that. By then a
// consumer may have lost its place in its group. So a link checks its connection earlier:
//
//  1. If nothing arrives for a while, the link sends a probe. This is a call of a method that does
//     not exist, so every node answers it with an error.
//  2. If no answer comes, the link sends the same probe on a new connection.
//  3. If the new connection is answered first, the old one is dead, and the link ends.
//
// A slow node does not lose its links. If it is busy, it answers the old connection first. If it is
// frozen, it answers neither.

const (
	// quietTime is how long a link waits for any incoming data after a send, before it probes
	// whether its connection is still alive.
	quietTime = 750 * time.Millisecond
	// headStart is how long a link waits after probing its old connection before it probes a new
	// one. If the new connection answers first, the link waits another headStart for the old one,
	// because a node that resumes after a freeze answers the two probes in any order.
	headStart = 250 * time.Millisecond
	// slowest is the lowest speed that a connection is assumed to have, in bytes per second. If
	// many bytes were sent before a liveness probe, the link waits longer for the answer.
	slowest = 128 << 10
	// answerless is the gRPC method that liveness probes call. No node implements it, so any live
	// node answers with the error Unimplemented.
	answerless = "/reprise.rpc.v1.Broker/Alive"
)

// errSilent is the error of a link that ended because nothing arrived on its connection.
var errSilent = errors.New("nothing came back on the connection, and a new one was answered at once: something on the way has forgotten it")

// silence observes for how long nothing has arrived on a link's connection.
type silence struct {
	// unheard is the number of bytes sent since data last arrived.
	unheard atomic.Int64
	// timer starts at the first send since data last arrived. After quietTime, it calls
	// link.suspect.
	timer *time.Timer
	// connection is the link's connection. It is nil until the link is open.
	connection atomic.Pointer[grpc.ClientConn]
	// broken: the link ended because nothing arrived on its connection.
	broken atomic.Bool
}

func (s *silence) noteSent(bytes int) {
	if s.unheard.Add(int64(bytes)) == int64(bytes) {
		s.timer.Reset(quietTime)
	}
}

// watchedConn is a connection that resets silence.unheard when data arrives.
type watchedConn struct {
	net.Conn
	silence *silence
}

// Read implements net.Conn.
func (l watchedConn) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if n > 0 {
		l.silence.unheard.Store(0)
	}
	return n, err
}

// suspect is called when nothing has arrived for a while. It closes the link if the node answers a
// probe on a new connection, but not on the existing one.
func (l *link) suspect() {
	s := &l.silence
	connection := s.connection.Load()
	switch {
	case l.ctx.Err() != nil || s.unheard.Load() == 0:
		return
	case connection == nil:
		s.timer.Reset(quietTime)
		return
	}
	if l.isOutrun(connection) && s.unheard.Load() > 0 {
		s.broken.Store(true)
		l.cancel()
		return
	}
	s.unheard.Store(0) // the next message starts the timer again
}

// isOutrun probes the node on the link's connection, and after a delay on a new one. It reports
// whether only the new connection gets an answer, which means that the old one is dead.
func (l *link) isOutrun(connection *grpc.ClientConn) bool {
	ctx, cancel := context.WithTimeout(l.ctx, maxDialTimeout)
	defer cancel()
	own := make(chan bool, 1)
	go func() { own <- isAnswered(ctx, connection) }()
	// Bytes from before the last answer may still wait, too.
	ahead := max(l.silence.unheard.Load(), int64(l.out.queued()))
	select {
	case <-own:
		return false
	case <-time.After(headStart + time.Duration(ahead)*time.Second/slowest):
	case <-ctx.Done():
		return false
	}
	fresh, err := l.newConnection(&attempt{}, &silence{})
	if err != nil {
		return false
	}
	defer fresh.Close()
	other := make(chan bool, 1)
	go func() { other <- isAnswered(ctx, fresh) }()
	select {
	case <-own:
		return false
	case answered := <-other:
		if !answered {
			return false
		}
	}
	select {
	case <-own:
		return false
	case <-time.After(headStart):
		return true
	}
}

// isAnswered reports whether a node answers a probe on a connection.
func isAnswered(ctx context.Context, connection *grpc.ClientConn) bool {
	err := connection.Invoke(ctx, answerless, &api.Request{}, &api.Response{})
	return status.Code(err) == codes.Unimplemented
}
