package rpc

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// This file lends the node's limits, certificates and users to an HTTP server on another port.

// webListener is the number of a listener for HTTP. Like any but the first, it leaves the reserve of places free.
const webListener = 1

// WebListener wraps l for an HTTP server. Its connections count towards the node's limit, and have the security of
// the node's listener with the number like. They are limited in time and bytes until Identify has succeeded on them.
func (n *Network) WebListener(l net.Listener, like uint32) (net.Listener, error) {
	limited := n.listener(like, l)
	limited.number = webListener
	if limited.entrance.tls == nil {
		return webPort{Listener: limited}, nil
	}
	files, ok := limited.entrance.tls.(*renewed)
	if !ok {
		return nil, errors.New("TLS: HTTP needs credentials that come from files")
	}
	config := &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			cfg := files.currentConfig().Clone()
			// A resumed session would keep a client certificate that the present CA no longer vouches for.
			cfg.SessionTicketsDisabled = true
			return cfg, nil
		},
	}
	if limited.entrance.takesPlain {
		return webPort{Listener: limited, config: config}, nil
	}
	// An HTTP server that sees a tls.Conn tells a client in plain text about its mistake.
	return tls.NewListener(limited, config), nil
}

// webPort is a listener for HTTP that accepts plain text, and TLS too if it has a config.
type webPort struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (p webPort) Accept() (net.Conn, error) {
	conn, err := p.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &webConn{Conn: conn, config: p.config, chosen: conn}, nil
}

// webConn chooses between TLS and plain text at its first Read, because Accept must not wait for a client.
type webConn struct {
	net.Conn
	config *tls.Config
	choice sync.Once
	// chosen is Conn, or TLS on top of Conn.
	chosen net.Conn
}

// Read implements net.Conn.
func (c *webConn) Read(b []byte) (int, error) {
	c.choice.Do(func() {
		buffered := c.Conn.(*bufferedConn)
		if buffered.Conn.(*accepted).chooseTLS(buffered) {
			c.chosen = tls.Server(buffered, c.config)
		}
	})
	return c.chosen.Read(b)
}

// Write implements net.Conn. An HTTP server writes only after it has read.
func (c *webConn) Write(b []byte) (int, error) { return c.chosen.Write(b) }

// tlsOf returns the TLS of a connection of a WebListener. It returns false if the connection has none.
func tlsOf(conn net.Conn) (*tls.Conn, bool) {
	if either, ok := conn.(*webConn); ok {
		conn = either.chosen
	}
	secured, ok := conn.(*tls.Conn)
	return secured, ok
}

// Identify authenticates a request that came by a connection of a WebListener; see session.Gate.Identify.
func (n *Network) Identify(conn net.Conn, authorization string) (*session.Caller, *api.Error) {
	var state tls.ConnectionState
	if secured, ok := tlsOf(conn); ok {
		state = secured.ConnectionState()
	}
	return n.gate.Identify(conn.RemoteAddr().(origin).connection.client(state), authorization)
}

// ReportRefusal logs why a closed connection of a WebListener has failed its TLS handshake, if it has.
func (n *Network) ReportRefusal(closed net.Conn) {
	secured, ok := tlsOf(closed)
	if !ok {
		return
	}
	// Handshake repeats the result of the first attempt.
	if err := secured.Handshake(); err != nil {
		n.reportRefusal(closed.RemoteAddr().(origin).connection, audit.HTTP, err)
	}
}
