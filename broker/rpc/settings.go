package rpc

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"
)

// CheckNode examines the files of a node that advertises the given addresses. The error says that
// they are unreadable, damaged or expired. The warnings say why others may refuse the certificate,
// which depends on their settings.
func (t TLS) CheckNode(advertised []string) (warnings []error, err error) {
	l, err := t.load(nil)
	if err != nil || t.Cert == "" {
		return nil, err
	}
	own := l.Certificates[0].Leaf
	if err := t.flaw(l, time.Now()); err != nil {
		return nil, err
	}
	for _, address := range advertised {
		host, _, _ := net.SplitHostPort(address)
		if own.VerifyHostname(host) != nil {
			warnings = append(warnings, fmt.Errorf("it is valid for %v, but the node advertises %s", names(own), host))
		}
	}
	if t.CA == "" {
		return warnings, nil
	}
	chain := x509.NewCertPool()
	chain.AppendCertsFromPEM([]byte(l.texts.cert))
	if _, err := own.Verify(x509.VerifyOptions{Roots: l.RootCAs, Intermediates: chain}); err != nil {
		warnings = append(warnings, fmt.Errorf("verify it with %s: %w", t.CA, err))
	}
	if !t.Requested && !forClients(own) {
		warnings = append(warnings, errors.New(notForClients))
	}
	return warnings, nil
}

// ValidPeerSecret reports whether nodes can authenticate each other by a secret.
func ValidPeerSecret(secret string) bool {
	_, err := scramClient(peerUser, secret)
	return err == nil
}
