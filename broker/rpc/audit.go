package rpc

import (
	"context"

	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// This file tells the audit log of the logins that no session sees: those of peers, and failed TLS handshakes.

// byPeerSecret is the mechanism of a peer that has proven the peer secret.
const byPeerSecret = "peer-secret"

// refusePeer logs why a peer is not let in, and returns the error for that peer.
func (n *Network) refusePeer(ctx context.Context, why string) error {
	n.report("a peer is not let in", remoteAddress(ctx), why)
	line := connectionOf(ctx).login(audit.Peer, audit.Failed)
	line.Error = why
	if owner, ok := certificateOwner(ctx); ok {
		line.Principal = owner.Name
	}
	n.gate.Audit.Write(line)
	return errStranger
}

// auditPeer logs that a peer has authenticated.
func (n *Network) auditPeer(ctx context.Context, mechanism string) {
	line := connectionOf(ctx).login(audit.Peer, audit.OK)
	line.Mechanism = mechanism
	if owner, ok := certificateOwner(ctx); ok && mechanism == session.ByCertificate {
		owner, _ = n.gate.PrincipalOf(owner, remoteAddress(ctx))
		line.Principal = owner.Name
	}
	n.gate.Audit.Write(line)
}

// login begins the line about a login on the connection.
func (c *accepted) login(protocol audit.Protocol, outcome audit.Outcome) audit.Line {
	source := audit.Source{Address: c.RemoteAddr().String(), Listener: c.listener, Protocol: protocol}
	return audit.Line{Event: audit.Login, Outcome: outcome, Source: source}
}
