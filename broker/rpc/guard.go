package rpc

import (
	"context"
	"crypto/tls"
	"time"

	"github.com/reprise-mq/reprise/broker/access"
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

// checksPeers reports whether a peer has to authenticate.
func (n *Network) checksPeers() bool {
	return !n.gate.PeerAuthOptional && (n.gate.Required || n.gate.PeerSecret != "")
}

// certificateOwner returns the owner of the other side's certificate. It returns false if the other
// side has shown no valid certificate.
func certificateOwner(ctx context.Context) (access.Principal, bool) {
	return verifiedOwner(tlsStateOf(ctx))
}

// tlsStateOf returns the result of the TLS handshake of a stream's connection. It is zero for plain text.
func tlsStateOf(ctx context.Context) tls.ConnectionState {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return tls.ConnectionState{}
	}
	info, _ := p.AuthInfo.(credentials.TLSInfo)
	return info.State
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
