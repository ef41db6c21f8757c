package rpc

import (
	"context"
	"crypto/tls"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// Guard says which clients and peers a node accepts, and what they may do. The zero value allows
// everything.
type Guard = session.Guard

// peerUser is the user name with which nodes prove the peer secret.
const peerUser = "node"

// refusalTime is how long a rejected client's link stays open. The client needs this time to get
// the error.
const refusalTime = time.Second

// GuardBy configures authentication and authorization. Call it before Serve.
func (n *Network) GuardBy(g Guard) (err error) {
	n.gate.GuardBy(g)
	if g.PeerSecret != "" {
		n.secret, err = derive(peerUser, g.PeerSecret, randomBytes(access.SaltBytes))
	}
	if g.SecondPeerSecret != "" && err == nil {
		n.secondSecret, err = derive(peerUser, g.SecondPeerSecret, n.secret.Salt)
	}
	return err
}

// requiresLogin reports whether a method requires authentication.
func (n *Network) requiresLogin(method string) bool {
	return n.gate.Required || n.gate.PeerSecret != "" && method == Peer_Exchange_FullMethodName
}

// certificateOwner returns the owner of the other side's certificate. It returns false if the other
// side has shown no valid certificate.
func certificateOwner(ctx context.Context) (access.Principal, bool) {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return access.Principal{}, false
	}
	info, _ := p.AuthInfo.(credentials.TLSInfo)
	return verifiedOwner(info.State)
}

func verifiedOwner(state tls.ConnectionState) (access.Principal, bool) {
	if len(state.VerifiedChains) == 0 {
		return access.Principal{}, false
	}
	owner, err := access.OwnerOf(state.PeerCertificates[0])
	if err != nil {
		return access.Principal{}, false
	}
	return owner, true
}

// remoteAddress returns the remote address of a link.
func remoteAddress(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return "somewhere"
}

// clientOf describes the client of a stream or call, whose answers go to the given function.
func (n *Network) clientOf(ctx context.Context, answer func(*api.Response)) session.Client {
	owner, _ := certificateOwner(ctx)
	client := session.Client{Address: remoteAddress(ctx), Owner: owner, Secure: n.secure, Trust: func() { trust(ctx) }, Answer: answer}
	if c := connectionOf(ctx); c != nil {
		client.Listener = c.listener
	}
	return client
}
