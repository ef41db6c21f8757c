package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/credentials"
)

// TLS names the PEM files that secure connections. To renew a certificate, replace its file: the
// files are read again for every new connection. If the new files are damaged or have expired, the
// old ones stay in effect, and the log of the node or client says so.
type TLS struct {
	// Cert and Key identify this process. Every node needs them. A client needs them if the nodes
	// require certificates.
	Cert, Key string
	// CA is the file with the authority that has to sign the other side's certificate. A node with
	// a CA requires a certificate from every client (mutual TLS), unless Requested is set. Without
	// a CA, a node requires none, and a client trusts the system's authorities.
	CA string
	// Requested: a node with a CA also accepts clients without a certificate. They can authenticate
	// by a password.
	Requested bool
}

// Given reports whether any field is set.
func (t TLS) Given() bool { return t != TLS{} }

// ServerCredentials returns the credentials of a node.
func (t TLS) ServerCredentials() (Credentials, error) {
	if t.Cert == "" {
		return Credentials{}, errors.New("TLS: a node needs a certificate and its key")
	}
	c, err := t.ClientCredentials()
	return Credentials{Server: c.Client, Client: c.Client}, err
}

// ClientCredentials returns the credentials of a client.
func (t TLS) ClientCredentials() (Credentials, error) {
	loaded, err := t.load(nil)
	if err != nil {
		return Credentials{}, err
	}
	return Credentials{Client: &renewed{files: t, last: loaded, log: slog.New(slog.DiscardHandler)}}, nil
}

// ClientTLS reads the files once, for a client that does not use gRPC.
func ClientTLS(files TLS) (*tls.Config, error) {
	loaded, err := files.load(nil)
	if err != nil {
		return nil, err
	}
	return loaded.Config, nil
}

var _ credentials.TransportCredentials = (*renewed)(nil)

// notForClients explains what is wrong with a certificate that is valid only for servers.
const notForClients = "it is not for clients (its extended key usage lacks client authentication, as in all new certificates of public authorities such as Let's Encrypt), " +
	"and nodes are each other's clients; have an authority of your own sign one for both uses"

// leaf returns this process's certificate, nil if it has none.
func (r *renewed) leaf() *x509.Certificate {
	if own := r.currentConfig().Certificates; len(own) > 0 {
		return own[0].Leaf
	}
	return nil
}

// forClients reports whether a certificate is valid for clients.
func forClients(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// describeCertificate describes the certificate that this process shows, and what is wrong with it.
func (r *renewed) describeCertificate() string {
	own := r.leaf()
	if own == nil {
		return "none is shown here: name one, and its key, with --tls-cert and --tls-key"
	}
	name := "the one here is of " + ownerOf([]*x509.Certificate{own})
	switch now := time.Now(); {
	case now.After(own.NotAfter), now.Before(own.NotBefore):
		return name + ", and has expired, or is not valid yet: " + validity(own)
	case !forClients(own):
		return name + "; " + notForClients
	}
	return fmt.Sprintf("%s, signed by %q, and valid for %v", name, own.Issuer, names(own))
}

// ClientHandshake implements credentials.TransportCredentials.
func (r *renewed) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	cfg := r.currentConfig()
	// If client certificates are optional (Requested) and ours is valid only for servers, present
	// none: the peer would refuse this certificate, but accepts a connection without one.
	if own := r.leaf(); r.files.Requested && own != nil && !forClients(own) {
		cfg = cfg.Clone()
		cfg.Certificates = nil
	}
	return credentials.NewTLS(cfg).ClientHandshake(ctx, authority, conn)
}

// ServerHandshake implements credentials.TransportCredentials. Unlike gRPC's own, it accepts a client
// that names no application protocol.
func (r *renewed) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	cfg := r.currentConfig().Clone()
	cfg.NextProtos = []string{http2ALPN}
	for _, suite := range tls.CipherSuites() {
		if !strings.Contains(suite.Name, "_CBC_") { // HTTP/2 forbids these: RFC 9113, appendix A
			cfg.CipherSuites = append(cfg.CipherSuites, suite.ID)
		}
	}
	secured := tls.Server(conn, cfg)
	if err := secured.Handshake(); err != nil {
		secured.Close()
		return nil, nil, err
	}
	info := credentials.TLSInfo{State: secured.ConnectionState(),
		SecurityLevel: credentials.PrivacyAndIntegrity}
	return secured, info, nil
}

// Info implements credentials.TransportCredentials.
func (r *renewed) Info() credentials.ProtocolInfo { return credentials.NewTLS(&tls.Config{}).Info() }

// Clone implements credentials.TransportCredentials.
func (r *renewed) Clone() credentials.TransportCredentials { return r }

// OverrideServerName implements credentials.TransportCredentials. It always fails: a server's name
// is always the one in its address.
func (r *renewed) OverrideServerName(string) error {
	return errors.New("TLS: the server's name is that of its address")
}

// warn logs a warning at startup if other nodes will refuse this node's certificate.
func (n *Network) warn() {
	own, ok := n.peers.credentials.(*renewed)
	if !ok || own.files.CA == "" || own.files.Requested && (n.gate.PeerSecret != "" || !n.gate.Required) {
		return
	}
	if leaf := own.leaf(); leaf != nil && !forClients(leaf) {
		n.report("other nodes will refuse the certificate of this one", ownerOf([]*x509.Certificate{leaf}), notForClients)
	}
}
