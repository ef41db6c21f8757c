package rpc

import (
	"context"

	"google.golang.org/grpc/metadata"

	"github.com/reprise-mq/reprise/broker/internal/session"
)

// authorizationHeader carries the token of a call or link, as "Bearer TOKEN".
const authorizationHeader = "authorization"

// bearerOf returns the token among the values of authorizationHeader. A node that accepts no tokens ignores the
// header, because it may be meant for a proxy.
func (n *Network) bearerOf(values []string) (token string, ok bool) {
	if n.gate.VerifyToken == nil || len(values) == 0 {
		return "", false
	}
	return session.CutBearer(values[0])
}

// logInByHeader authenticates a session by the token of its call or link, if there is one.
func (n *Network) logInByHeader(ctx context.Context, s *session.Session) {
	if token, ok := n.bearerOf(metadata.ValueFromIncomingContext(ctx, authorizationHeader)); ok {
		_, _ = s.Authenticate(session.OAuthBearer, session.BearerMessage(token)) // each request gets the error
	}
}

// vet trusts a connection if a stream's header has a valid token. That cannot wait for the handler, because gRPC
// first reads a call's request, which may exceed strangerBytes. vet runs in the connection's reader and must
// not block, so the check has a goroutine; a connection has one at a time.
func (n *Network) vet(c *accepted, header metadata.MD) {
	token, ok := n.bearerOf(header[authorizationHeader])
	if !ok || c.trusted.Load() || !c.vetting.TryLock() {
		return
	}
	go func() {
		defer c.vetting.Unlock()
		if _, err := n.gate.CheckToken(token, !c.plain.Load()); err == nil {
			c.trust()
		}
	}()
}

// awaitTrust waits for the end of vet, and reports whether the connection is trusted.
func (c *accepted) awaitTrust() bool {
	c.vetting.RLock()
	defer c.vetting.RUnlock()
	return c.trusted.Load()
}
