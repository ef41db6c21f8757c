package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"

	"github.com/reprise-mq/reprise/broker/access"
	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/session"
)

// reportRefusal reports a connection whose TLS handshake has failed.
func (n *Network) reportRefusal(c *accepted, protocol audit.Protocol, err error) {
	own, _ := c.entrance.tls.(*renewed)
	why := refusal(own, err)
	if why == "" {
		return
	}
	n.report("a connection is refused", c.RemoteAddr().String(), why)

	line := c.login(protocol, audit.Failed)
	line.Error = why
	line.Mechanism = session.ByNothing
	if _, shown := errors.AsType[*tls.CertificateVerificationError](err); shown {
		line.Mechanism = session.ByCertificate
	}
	n.gate.Audit.Write(line)
}

// refusal explains why the TLS handshake with a client or peer failed. It returns "" if the
// connection only tested the port, as load balancers do. own is nil unless the credentials are from files.
func refusal(own *renewed, err error) string {
	failed, invalid := (*tls.CertificateVerificationError)(nil), x509.CertificateInvalidError{}
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded):
		return ""
	case errors.As(err, new(tls.RecordHeaderError)):
		return "it speaks plain text, and this node TLS: it has to be given --tls-ca, or --tls"
	case errors.As(err, &failed):
		why := failed.Err.Error()
		if errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage {
			why = notForClients
		}
		return "its certificate, of " + ownerOf(failed.UnverifiedCertificates) + ", is not accepted: " + why
	case strings.Contains(err.Error(), "client didn't provide a certificate"):
		return "it shows no certificate of an authority that this node trusts: it has to be given --tls-cert and --tls-key, with one that an authority in the node's --tls-ca has signed"
	case strings.Contains(err.Error(), remoteAlert) && own != nil:
		_, alert, _ := strings.Cut(err.Error(), remoteAlert)
		return "it refuses the certificate of this node (" + alert + "); " + own.describeCertificate()
	}
	return strings.TrimPrefix(err.Error(), "tls: ")
}

func ownerOf(chain []*x509.Certificate) string {
	if len(chain) == 0 {
		return "nobody"
	}
	owner, err := access.OwnerOf(chain[0])
	if err != nil {
		return "somebody"
	}
	return owner.Name
}

// clientHello is the first byte of a TLS connection.
const clientHello = 22

// speaksTLS reports a client that speaks TLS to a node without TLS.
func (n *Network) speaksTLS(who string) {
	n.report("a connection is refused", who, "it speaks TLS, and this node plain text: give the node --tls-cert and --tls-key (or see its --listener-security), or leave out --tls and --tls-ca there")
}
