package rpc

import (
	"crypto/tls"
	"errors"
	"net"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// This file lends the node's limits, certificates and users to an HTTP server on another port.

// webListener is the number of a listener for HTTP. Like any but the first, it leaves the reserve of places free.
const webListener = 1

// WebListener wraps l for an HTTP server. Its connections count towards the node's limit, and have the node's TLS.
// They are limited in time and bytes until Identify has succeeded on them.
func (n *Network) WebListener(l net.Listener) (net.Listener, error) {
	limited := n.listener(webListener, l)
	if !n.secure {
		return limited, nil
	}
	files, ok := n.peers.credentials.(*renewed)
	if !ok {
		return nil, errors.New("TLS: HTTP needs credentials that come from files")
	}
	return tls.NewListener(limited, &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			cfg := files.currentConfig().Clone()
			// A resumed session would keep a client certificate that the present CA no longer vouches for.
			cfg.SessionTicketsDisabled = true
			return cfg, nil
		},
	}), nil
}

// Identify authenticates a request that came by a connection of a WebListener; see session.Gate.Identify.
func (n *Network) Identify(conn net.Conn, authorization string) (*session.Caller, *api.Error) {
	from := conn.RemoteAddr().(origin)
	client := session.Client{Address: from.String(), Trust: from.connection.trust}
	if secured, ok := conn.(*tls.Conn); ok {
		client.Secure = true
		client.Owner, _ = verifiedOwner(secured.ConnectionState())
	}
	return n.gate.Identify(client, authorization)
}

// ReportRefusal logs why a closed connection of a WebListener has failed its TLS handshake, if it has.
func (n *Network) ReportRefusal(closed net.Conn) {
	secured, ok := closed.(*tls.Conn)
	if !ok {
		return
	}
	// Handshake repeats the result of the first attempt.
	if err := secured.Handshake(); err != nil {
		nodeCredentials{n.peers.credentials, n.report}.reportRefusal(closed, err)
	}
}
