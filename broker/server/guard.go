package server

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/oauth"
	"github.com/reprise-mq/reprise/broker/rpc"
)

// published holds a snapshot of the node's users and ACLs, against which the network goroutines
// check requests. Only the node's driver updates it.
type published struct {
	view atomic.Pointer[access.View]
	// level is the cluster level, by which Kafka's clients are told their versions.
	level atomic.Uint64
	// hasQuotas: the produces of Kafka's clients, and those without an answer, need an admission.
	hasQuotas atomic.Bool
	// hasLease: the view is recent enough to permit requests.
	hasLease atomic.Bool
}

// refresh takes a new snapshot of the node's users and ACLs if they have changed.
func (p *published) refresh(n *broker.Node) {
	version, ok := n.AccessVersion()
	if last := p.view.Load(); ok && (last == nil || last.Version != version) {
		view := n.Access()
		p.view.Store(&view)
	}
	p.level.Store(uint64(n.Level()))
	p.hasQuotas.Store(n.HasQuotas())
	p.hasLease.Store(n.HasLease())
}

func (p *published) clusterLevel() api.Level { return api.Level(p.level.Load()) }

// publishing wraps the node's network. Before it sends an answer, it refreshes the snapshot of
// users and ACLs against which requests are checked. So a removed permission stops working before
// any client learns of the removal.
type publishing struct {
	env.Network
	server *Server
}

// Send implements env.Network.
func (p publishing) Send(to env.Endpoint, m *api.Message) {
	if m.GetResponse() != nil {
		p.server.access.refresh(p.server.node.Node)
	}
	p.Network.Send(to, m)
}

// confirmTime limits how long the node waits for the latest ACLs before it rejects a request that
// its current ACLs deny.
const confirmTime = time.Second

// secure gives each listener its security, and warns of those that are in the middle of a change.
func (s *Server) secure(listeners []rpc.Security) error {
	for i, l := range listeners {
		if l.Plain != "" && l.Encrypted != "" {
			s.log.Warn("a listener accepts both plain text and TLS", "listener", i+1,
				"try", "leave only "+string(l.Encrypted)+" in --listener-security when all nodes and clients use TLS")
		}
	}
	return s.network.SecureBy(listeners)
}

// guard configures authentication and authorization, and the log lines about them.
func (s *Server) guard(auth Auth) error {
	s.network.LogRenewalsTo(s.log)
	if auth.SecondPeerSecret != "" {
		s.log.Warn("the node accepts two peer secrets", "try", "remove the old one from --peer-secret-file when all nodes have the new one")
	}
	if auth.PeerAuthOptional {
		s.log.Warn("the node accepts peers that do not authenticate", "try", "remove --peer-auth optional when all nodes have the peer secret or their certificates")
	}
	guard := rpc.Guard{
		Required: auth.Required, SuperUsers: auth.SuperUsers, PeerSecret: auth.PeerSecret, SecondPeerSecret: auth.SecondPeerSecret,
		PlainWithoutTLS: auth.PlainWithoutTLS, PeerAuthOptional: auth.PeerAuthOptional, Mapping: auth.Mapping,
		View: s.access.view.Load, Confirm: s.confirm, HasQuotas: s.access.hasQuotas.Load, Report: newWarnings(s.log).warn,
	}
	guard.Audit = s.audit
	guard.HasLease = s.access.hasLease.Load
	running, stop := context.WithCancel(context.Background())
	if s.stopLookups = stop; auth.OAuth != nil {
		guard.VerifyToken = oauth.Start(running, *auth.OAuth, s.log).Verify
	}
	return s.network.GuardBy(guard)
}

// HasUsers reports whether the node knows of any user.
func (s *Server) HasUsers() bool {
	view := s.access.view.Load()
	return view != nil && len(view.Users) > 0
}

// confirm waits until the users and ACLs against which requests are checked include all changes
// that were committed before the call.
func (s *Server) confirm() *api.Error {
	done := make(chan *api.Error, 1)
	posted := s.driver.Post(func() {
		s.node.ConfirmAccess(func(err *api.Error) {
			s.access.refresh(s.node.Node)
			done <- err
		})
	})
	late := time.NewTimer(confirmTime)
	defer late.Stop()
	if posted {
		select {
		case err := <-done:
			return err
		case <-late.C:
		}
	}
	return api.Errorf(api.Code_META_UNAVAILABLE, "the node cannot tell in time who may do what; retry after a pause")
}
