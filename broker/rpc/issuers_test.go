package rpc

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"strings"
	"testing"
	"time"
)

// A certificate that OpenSSL has made a CA by default must not vouch for other names.
func TestOnlyAnIntendedCAMaySign(t *testing.T) {
	issue := func(name string, usage x509.KeyUsage, by *tls.Certificate) *tls.Certificate {
		public, key, _ := ed25519.GenerateKey(nil)
		own := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: usage,
		}
		if by == nil {
			by = &tls.Certificate{Leaf: own, PrivateKey: key}
		}
		der, err := x509.CreateCertificate(rand.Reader, own, by.Leaf, public, by.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		leaf, _ := x509.ParseCertificate(der)
		return &tls.Certificate{Certificate: append([][]byte{der}, by.Certificate...), PrivateKey: key, Leaf: leaf}
	}
	text := func(c *tls.Certificate) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Leaf.Raw}))
	}
	root := issue("root", 0, nil)
	app, intermediate := issue("app", 0, root), issue("intermediate", x509.KeyUsageCertSign, root)
	for name, c := range map[string]struct {
		client  *tls.Certificate
		trusted string
		refused bool
	}{
		"the root itself":       {root, text(root), false},
		"by the root":           {app, text(root), false},
		"by an intermediate":    {issue("admin", 0, intermediate), text(root), false},
		"by a client":           {issue("admin", 0, app), text(root), true},
		"by a CA that is named": {issue("admin", 0, app), text(root) + text(app), false},
	} {
		loaded, err := TLS{CA: "ca.pem"}.parse(pemTexts{ca: c.trusted})
		if err != nil {
			t.Fatal(err)
		}
		loaded.Certificates, loaded.SessionTicketsDisabled = []tls.Certificate{*app}, true
		here, there := net.Pipe()
		go func() {
			show := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.client, nil }
			client := tls.Client(there, &tls.Config{RootCAs: loaded.RootCAs, ServerName: "app", GetClientCertificate: show})
			_, _ = client.Read(make([]byte, 1)) // until the alert, or the end
			there.Close()
		}()
		_ = here.SetDeadline(time.Now().Add(10 * time.Second))
		err = tls.Server(here, loaded.Config).Handshake()
		here.Close()
		if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "keyCertSign") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
