package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/credentials"

	"github.com/reprise-mq/reprise/broker/internal/session"
)

// This file holds what each listener of a node demands of a connection.

// Protocol is a security protocol, under Kafka's name.
type Protocol string

// The protocols with SASL demand a password or a token. Logins are demanded only under Guard.Required.
const (
	Plaintext     Protocol = "PLAINTEXT"
	SASLPlaintext Protocol = "SASL_PLAINTEXT"
	SSL           Protocol = "SSL"
	SASLSSL       Protocol = "SASL_SSL"
)

// Security says what a listener demands. A listener with both protocols tells them apart by the first byte of a
// connection, so that clients and nodes can change over one by one.
type Security struct {
	// Plain is Plaintext or SASLPlaintext, or empty if the listener refuses plain text.
	Plain Protocol
	// Encrypted is SSL or SASLSSL, or empty if the listener has no TLS.
	Encrypted Protocol
	// Files are those of Encrypted. Without a CA, the listener asks for no certificate.
	Files TLS
}

// IsOpen reports whether a client gets in with neither a login nor a certificate.
func (s Security) IsOpen() bool { return s.Plain == Plaintext || s.isOpenOverTLS() }

func (s Security) isOpenOverTLS() bool { return s.Encrypted == SSL && s.Files.CA == "" }

// entrance is the security of a listener, ready for use.
type entrance struct {
	// tls is nil if the listener has no TLS.
	tls credentials.TransportCredentials
	// takesPlain: the listener accepts connections without TLS.
	takesPlain bool
	// openPlain and openTLS: on a connection of that kind, a client need not say who it is.
	openPlain, openTLS bool
	// needsSASL: a certificate does not replace a login.
	needsSASL bool
	// clientsOnly: other nodes are refused.
	clientsOnly bool
}

// SecureBy gives each listener a security of its own, in place of Credentials.Server. Nodes then reach each other
// only through the first listener, and use TLS if that has TLS. Call SecureBy before LogRenewalsTo and Serve.
func (n *Network) SecureBy(listeners []Security) error {
	if len(listeners) == 0 {
		return nil
	}
	_, fromFiles := n.peers.credentials.(*renewed)
	if listeners[0].Encrypted != "" && !fromFiles {
		return errors.New("TLS: a node whose first listener has TLS needs a certificate for its links to other nodes")
	}
	if listeners[0].Encrypted == "" {
		n.peers.credentials = Credentials{}.client()
		n.tlsFiles = nil
	}
	n.peers.fallsBack = listeners[0].Encrypted != "" && listeners[0].Plain != ""

	n.entrances = nil
	for number, s := range listeners {
		e := &entrance{
			takesPlain: s.Plain != "", openPlain: s.Plain == Plaintext, openTLS: s.isOpenOverTLS(),
			needsSASL: s.Encrypted == SASLSSL, clientsOnly: number > 0,
		}
		if s.Encrypted != "" {
			files, err := n.watchFiles(s.Files)
			if err != nil {
				return fmt.Errorf("listener %d: %w", number+1, err)
			}
			e.tls = files
		}
		n.entrances = append(n.entrances, e)
	}
	return nil
}

// watchFiles returns the credentials from some files. Listeners with the same files share them, so that a renewal is
// logged once.
func (n *Network) watchFiles(files TLS) (*renewed, error) {
	if i := slices.IndexFunc(n.tlsFiles, func(r *renewed) bool { return r.files == files }); i >= 0 {
		return n.tlsFiles[i], nil
	}
	c, err := files.ServerCredentials()
	if err != nil {
		return nil, err
	}
	r := c.Server.(*renewed)
	n.tlsFiles = append(n.tlsFiles, r)
	return r, nil
}

// entranceOf returns the security of a listener. Without SecureBy, all listeners have the same.
func (n *Network) entranceOf(number uint32) *entrance {
	if n.entrances == nil {
		return n.common
	}
	return n.entrances[number]
}

// PlaintextConnections counts the open incoming connections without TLS, for each listener. It returns nil unless
// SecureBy was called.
func (n *Network) PlaintextConnections() []int {
	if n.entrances == nil {
		return nil
	}
	counts := make([]int, len(n.entrances))
	n.places.each(func(c *accepted) {
		if c.plain.Load() {
			counts[slices.Index(n.entrances, c.entrance)]++
		}
	})
	return counts
}

// chooseTLS reports whether a new connection is to be encrypted, and notes the choice. It may wait for the first byte.
func (c *accepted) chooseTLS(buffered *bufferedConn) bool {
	encrypted := c.entrance.tls != nil
	if encrypted && c.entrance.takesPlain {
		// After an error there is no byte. The reader of plain text then meets the error again.
		first, _ := buffered.peek(1)
		encrypted = len(first) > 0 && first[0] == clientHello
	}
	c.plain.Store(!encrypted)
	return encrypted
}

// client describes the other end of a connection, for every protocol. state is the result of its TLS handshake.
func (c *accepted) client(state tls.ConnectionState) session.Client {
	client := session.Client{
		Address: c.Conn.RemoteAddr().String(), Listener: c.listener, Trust: c.trust,
		Secure: !c.plain.Load(), LoginOptional: c.entrance.openPlain, ClientsOnly: c.entrance.clientsOnly,
	}
	if client.Secure {
		client.LoginOptional = c.entrance.openTLS
	}
	if !c.entrance.needsSASL {
		client.Owner, _ = verifiedOwner(state)
	}
	return client
}

// clientOf describes the client of a stream or call.
func clientOf(ctx context.Context) session.Client { return connectionOf(ctx).client(tlsStateOf(ctx)) }
