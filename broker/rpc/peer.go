package rpc

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// peerService implements the service for peers.
type peerService struct {
	UnimplementedPeerServer
	network *Network
}

var (
	errFrom     = status.Error(codes.InvalidArgument, "the sender does not say, in one way, at which HOST:PORT it is reached")
	errStranger = status.Error(codes.Unauthenticated, "only nodes of the cluster are let in here, and this is none: it shows neither the peer secret nor the certificate of a super user")
	errNotHere  = status.Error(codes.Unauthenticated, "this listener is only for clients; nodes reach each other at the first address of --listen, so name that in --join")
	errReplaced = status.Error(codes.Aborted, "a later link of the same sender has taken this one's place")
	errFrame    = status.Error(codes.DataLoss, "a frame was damaged on the way")
)

// Exchange receives what a peer sends; see service.proto. A damaged frame ends the link, and the
// peer opens a new one. A blocked read ends only when Exchange returns, so reading has its own
// goroutine.
func (s *peerService) Exchange(stream grpc.BidiStreamingServer[Frames, Sasl]) error {
	if connectionOf(stream.Context()).entrance.clientsOnly {
		_ = s.network.refusePeer(stream.Context(), errNotHere.Error()) // this error says more
		return errNotHere
	}
	peers := &s.network.gate.Peers
	if !peers.Enter() {
		return errFull
	}
	settled := sync.OnceFunc(peers.Leave)
	defer settled()
	ended, admitted := make(chan error, 1), make(chan struct{})
	heard := &peerLink{connectionOf(stream.Context()), make(chan struct{})}
	go func() { ended <- s.read(stream, heard, func() { close(admitted); settled() }) }()
	late := time.NewTimer(handshakeTime)
	defer late.Stop()
	for {
		select {
		case err := <-ended:
			return err
		case <-heard.replaced:
			return errReplaced
		case <-s.network.closing:
			return errEnded
		case <-late.C:
			select {
			case <-admitted:
			default:
				return errStranger
			}
		}
	}
}

// read authenticates a peer, calls admitted() on success, and then delivers the peer's frames to
// the inbox until the stream ends.
func (s *peerService) read(stream grpc.BidiStreamingServer[Frames, Sasl], heard *peerLink, admitted func()) error {
	batch, err := s.network.admitPeer(stream)
	if err != nil {
		return err
	}
	admitted()
	s.network.places.keep(connectionOf(stream.Context()))
	from := batch.From
	if _, port, err := net.SplitHostPort(from); err != nil || port == "" || session.IsClient(env.Endpoint(from)) {
		return errFrom
	}
	s.network.peers.noteReachable(env.Endpoint(from))
	s.network.replaceLink(env.Endpoint(from), heard)
	defer s.network.removeLink(env.Endpoint(from), heard)
	var next frameReader
	first := encode(batch)
	next.Reset(mem.BufferSlice{first})
	for first.Free(); err == nil; err = stream.RecvMsg(&next) {
		if err := s.deliver(env.Endpoint(from), &next); err != nil {
			return err
		}
	}
	return err
}

// deliver passes the message of each frame to the inbox.
func (s *peerService) deliver(from env.Endpoint, r *frameReader) error {
	sender, arrivals, ok := r.frames()
	if sender != from && len(arrivals) > 0 {
		return errFrom
	}
	for _, a := range arrivals {
		if !s.network.inbox.Receive(from, a.message, a.bytes) {
			return errEnded
		}
	}
	if !ok {
		return errFrame
	}
	return nil
}

// peerLink is a link that a peer has opened.
type peerLink struct {
	connection *accepted
	replaced   chan struct{}
}

// replaceLink registers a peer's new link, and reports its old link as lost. The report cannot wait
// until the old connection ends: Inbox.Lost names only the peer, so the node would take a late
// report for the loss of the new link.
func (n *Network) replaceLink(from env.Endpoint, h *peerLink) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if older := n.heard[from]; older != nil {
		close(older.replaced)
		n.inbox.Lost(from)
	}
	n.heard[from] = h
}

// removeLink removes a peer's link, and reports it as lost unless a newer link has replaced it.
func (n *Network) removeLink(from env.Endpoint, h *peerLink) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.heard[from] == h {
		delete(n.heard, from)
		n.inbox.Lost(from)
	}
}

// admitPeer returns the first frames of a peer after it has authenticated.
func (n *Network) admitPeer(stream grpc.BidiStreamingServer[Frames, Sasl]) (*Frames, error) {
	batch, err := stream.Recv()
	switch {
	case err != nil:
		return nil, err
	case n.gate.PeerAuthOptional && batch.Sasl == nil:
	case n.gate.PeerSecret != "":
		return n.authenticatePeer(stream, batch)
	case n.gate.Required && !n.showsSuperUser(stream.Context()):
		return nil, n.refusePeer(stream.Context(), errStranger.Error())
	case batch.Sasl != nil:
		return nil, n.refusePeer(stream.Context(), "it shows a peer secret, and this node was given none: all nodes have it, or none")
	case n.gate.Required:
		n.auditPeer(stream.Context(), session.ByCertificate)
	}
	return batch, nil
}

// showsSuperUser reports whether the other side has shown the certificate of a super user.
func (n *Network) showsSuperUser(ctx context.Context) bool {
	owner, _ := certificateOwner(ctx)
	owner, ok := n.gate.PrincipalOf(owner, remoteAddress(ctx))
	return ok && n.gate.IsSuperUser(owner, remoteAddress(ctx))
}

// authenticatePeer makes a peer prove that it knows the peer secret.
func (n *Network) authenticatePeer(stream grpc.BidiStreamingServer[Frames, Sasl], batch *Frames) (*Frames, error) {
	login := session.Converse(access.ScramSHA256, n.lookUpPeer, "")
	for {
		if batch.Sasl == nil {
			return nil, n.refusePeer(stream.Context(), errStranger.Error())
		}
		second := login.Fork(n.secondSecret)
		data, err := login.Step(batch.Sasl.Data)
		if err != nil && n.gate.SecondPeerSecret != "" {
			login = second
			data, err = login.Step(batch.Sasl.Data)
		}
		if err != nil {
			time.Sleep(session.FailurePause)
			return nil, n.refusePeer(stream.Context(), "it shows another peer secret; all nodes of a cluster have the same")
		}
		if login.Proven() {
			trust(stream.Context())
			n.auditPeer(stream.Context(), byPeerSecret)
		}
		if err := stream.Send(&Sasl{Data: data}); err != nil {
			return nil, err
		}
		if batch, err = stream.Recv(); err != nil {
			return nil, err
		}
		if login.Proven() {
			return batch, nil
		}
	}
}

// lookUpPeer is a session.Lookup with one user, whose password is the peer secret.
func (n *Network) lookUpPeer(name string) access.User {
	if name != peerUser {
		return access.User{Name: name}
	}
	return access.User{Name: name, Credential: n.secret}
}
