package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
)

// Trouble says why a link broke or could not be made.
type Trouble struct {
	// Why says what is wrong, and what to try. It is empty if no problem is known.
	Why string
	// Lasting: the problem stays until the configuration of one side changes.
	Lasting bool
	// sniffed: the client has already tested whether the other side speaks TLS.
	sniffed bool
}

// errLate is the error of a link that did not open in time.
var errLate = errors.New("no link within the time allowed")

// attempt records how far an attempt to connect has come, and its error.
type attempt struct {
	mu      sync.Mutex
	reached bool  // the TCP connection was accepted
	err     error // why the attempt failed
}

func (a *attempt) noteConnectResult(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reached, a.err = err == nil, err
}

func (a *attempt) noteHandshakeError(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.err = err
}

func (a *attempt) state() (reached bool, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reached, a.err
}

// handshakeRecorder wraps credentials, and records the error of a handshake in attempt.
type handshakeRecorder struct {
	credentials.TransportCredentials
	attempt *attempt
}

// ClientHandshake implements credentials.TransportCredentials.
func (n handshakeRecorder) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secured, info, err := n.TransportCredentials.ClientHandshake(ctx, authority, conn)
	if err != nil {
		n.attempt.noteHandshakeError(err)
	}
	return secured, info, err
}

// Clone implements credentials.TransportCredentials.
func (n handshakeRecorder) Clone() credentials.TransportCredentials {
	return handshakeRecorder{n.TransportCredentials.Clone(), n.attempt}
}

// explain returns why the link ended with an error.
func (l *link) explain(err error) Trouble {
	reached, cause := l.attempt.state()
	switch {
	case l.silence.broken.Load():
		return Trouble{Why: errSilent.Error()}
	case err == nil, l.lasted > 0 && errors.Is(err, io.EOF):
		return Trouble{}
	case l.lasted > 0, isRefusal(err):
		return Trouble{Why: status.Convert(err).Message()}
	case errors.Is(err, errLate) && !reached:
		return Trouble{Why: fmt.Sprintf("no answer to the attempt to connect within %v; is the machine on, and does a firewall let the port through?", l.patience)}
	case errors.Is(err, errLate):
		return Trouble{Why: fmt.Sprintf("something takes the connection and says nothing within %v; is it a node? it may stand still, or have as many connections as it takes", l.patience)}
	case cause != nil && !reached:
		return explainUnreachable(cause)
	case cause != nil:
		return explainMistrust(cause)
	}
	return l.explainUnwelcome(status.Convert(err).Message())
}

// isRefusal reports whether one side rejected the other, as opposed to a broken connection or a
// timeout. codes.Unknown is included because status.Code returns it for errors made on this side,
// such as a failed check of the other side's SCRAM proof.
func isRefusal(err error) bool {
	if errors.Is(err, errLate) || errors.Is(err, context.Canceled) {
		return false
	}
	switch status.Code(err) {
	case codes.Unauthenticated, codes.InvalidArgument, codes.ResourceExhausted, codes.Unknown:
		return true
	}
	return false
}

// explainUnreachable explains why no TCP connection was made.
func explainUnreachable(err error) Trouble {
	unknown := (*net.DNSError)(nil)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return Trouble{Why: "connection refused: nothing listens there; is the node running, and is the port right?"}
	case errors.As(err, &unknown) && unknown.IsNotFound:
		return Trouble{Why: fmt.Sprintf("there is no host %q; is the name right?", unknown.Name)}
	case errors.As(err, &unknown):
		return Trouble{Why: fmt.Sprintf("the address of host %q cannot be looked up: %s", unknown.Name, unknown.Err)}
	}
	return Trouble{Why: err.Error()}
}

// explainMistrust explains why this side ended the TLS handshake.
func explainMistrust(err error) Trouble {
	why := err.Error()
	invalid, other := x509.CertificateInvalidError{}, x509.HostnameError{}
	switch {
	case errors.As(err, new(tls.RecordHeaderError)):
		why = "it speaks plain text, and TLS was asked for; leave out --tls and --tls-ca, or is it another port?"
	case errors.As(err, new(x509.UnknownAuthorityError)):
		why = "its certificate is signed by an authority that is not trusted here; name the file of that authority with --tls-ca"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		why = "its certificate has expired, or is not valid yet: " + validity(invalid.Cert) + "; give the node a new one"
	case errors.As(err, &other):
		why = fmt.Sprintf("its certificate is valid for %v, not for %s; ask at a name that it has, or give the node one for that name", names(other.Certificate), other.Host)
	case !errors.As(err, new(*tls.CertificateVerificationError)) && !strings.Contains(why, remoteAlert):
		return Trouble{Why: "the TLS handshake failed: " + why} // for example, because the connection broke
	}
	return Trouble{Why: why, Lasting: true}
}

func validity(c *x509.Certificate) string {
	return fmt.Sprintf("it is valid from %s until %s", c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
}

// names returns the names and addresses for which a certificate is valid.
func names(c *x509.Certificate) []string {
	list := slices.Clone(c.DNSNames)
	for _, address := range c.IPAddresses {
		list = append(list, address.String())
	}
	return list
}

// remoteAlert is the beginning of package tls's error texts for an alert from the other side.
const remoteAlert = "remote error: tls: "

// explainUnwelcome explains why the other side closed the connection before the link was open.
func (l *link) explainUnwelcome(why string) Trouble {
	_, alert, alerted := strings.Cut(why, remoteAlert)
	alert = strings.Trim(alert, `\"`)
	own, secure := l.credentials.(*renewed)
	switch {
	case !secure && l.dialer.trouble(l.to).sniffed:
		return l.dialer.trouble(l.to)
	case !secure && l.wantsTLS():
		return Trouble{Why: "it speaks TLS, and was asked in plain text; give --tls-ca, or --tls where the system trusts its certificate", Lasting: true, sniffed: true}
	case !secure:
		return Trouble{Why: "the connection ended before a node said anything: " + why, sniffed: true}
	case alerted && alert == "certificate required":
		return Trouble{Why: "it asks for a certificate of an authority that it trusts; " + own.describeCertificate(), Lasting: true}
	case alerted:
		return Trouble{Why: fmt.Sprintf("it refuses the certificate that it was shown (%s); %s", alert, own.describeCertificate()), Lasting: true}
	}
	return Trouble{Why: "the connection ended after the TLS handshake, as it does where a certificate is asked for or refused; " + own.describeCertificate()}
}

// wantsTLS tests whether the other side speaks TLS, after a link in plain text has failed.
func (l *link) wantsTLS() bool {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	conn, err := l.dialer.connect(ctx, string(l.to))
	if err != nil {
		return false
	}
	defer conn.Close()
	// The connection carries no data, so the certificate need not be verified.
	err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}).HandshakeContext(ctx)
	return err == nil || strings.Contains(err.Error(), remoteAlert)
}
