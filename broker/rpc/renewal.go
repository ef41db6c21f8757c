package rpc

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// renewalPause is the interval at which a node looks at its TLS files. Without that, a node with
// long-lived connections would report a failed renewal only at the next connection.
const renewalPause = 2 * time.Second

// renewalPatience is how long a connection waits for the TLS files to be read.
const renewalPatience = time.Second

// renewed provides credentials from TLS files. It reads the files again for each connection.
type renewed struct {
	files TLS
	// reading is held while the files are read, and mu never is, because their disk may hang.
	reading sync.Mutex
	// overdue counts the readings that have outlasted renewalPatience, and have not ended.
	overdue atomic.Int32

	mu  sync.Mutex
	log *slog.Logger
	// last is the configuration in effect.
	last *loadedTLS
	// said is the trouble that was logged last, "" if there is none.
	said string
}

// currentConfig reads the files, and returns the configuration in effect. While their disk hangs, the
// former configuration stays in effect, so that the operator can still ask the node what is wrong.
func (r *renewed) currentConfig() *tls.Config {
	if r.overdue.Load() == 0 {
		r.awaitRenewal()
	}
	return r.inEffect().Config
}

func (r *renewed) inEffect() *loadedTLS {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// awaitRenewal runs renew, and waits for it for at most renewalPatience.
func (r *renewed) awaitRenewal() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.renew()
	}()
	select {
	case <-done:
	case <-time.After(renewalPatience):
		r.overdue.Add(1)
		go func() {
			<-done
			r.overdue.Add(-1)
		}()
	}
}

// renew reads the files. Files with a flaw take effect only if the former ones have a flaw too. Each
// change is logged once.
func (r *renewed) renew() {
	r.reading.Lock()
	defer r.reading.Unlock()
	former := r.inEffect()
	next, err := r.files.load(former)

	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if err == nil {
		if err = r.files.flaw(next, now); err == nil || r.files.flaw(former, now) != nil {
			r.last = next
		}
	}
	said := r.said
	if r.said = ""; err != nil {
		r.said = err.Error()
	}
	switch {
	case r.said == said && r.last == former:
	case err == nil:
		r.log.Info("new TLS files are in use", "cert", r.files.Cert, "ca", r.files.CA)
	case r.last == next:
		r.log.Warn("the TLS files in use are faulty", "error", err)
	default:
		r.log.Warn("new TLS files cannot be used, so the former ones stay in use", "error", err)
	}
}

// LogRenewalsTo logs when the client's TLS files are replaced, and when they cannot be used. A nil
// logger changes nothing. Credentials that several networks share log to the last logger.
func (n *ClientNetwork) LogRenewalsTo(log *slog.Logger) {
	if r, ok := n.nodes.credentials.(*renewed); ok {
		r.logTo(log)
	}
}

// LogRenewalsTo is like that of ClientNetwork. The node also looks at its files now, and
// regularly until Close.
func (n *Network) LogRenewalsTo(log *slog.Logger) {
	for _, r := range n.tlsFiles {
		r.logTo(log)
		n.peers.running.Go(func() { r.watch(n.closing) })
	}
}

func (r *renewed) logTo(log *slog.Logger) {
	if log == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log, r.said = log, ""
}

// watch looks at the files regularly, until stop is closed.
func (r *renewed) watch(stop <-chan struct{}) {
	for {
		r.currentConfig()
		select {
		case <-time.After(renewalPause):
		case <-stop:
			return
		}
	}
}

// Certificates returns the certificates in effect: the chains of the node and its listeners, and the authorities
// that it trusts. Both are empty unless the credentials are from TLS files. The caller must not change them.
func (n *Network) Certificates() (chain, authorities []*x509.Certificate) {
	for _, r := range n.tlsFiles {
		loaded := r.inEffect()
		own, _ := parseCertificates(loaded.texts.cert)
		chain = append(chain, own...)
		authorities = append(authorities, loaded.authorities...)
	}
	return chain, authorities
}

// pemTexts are the contents of the files that a TLS names.
type pemTexts struct{ cert, key, ca string }

// loadedTLS is a configuration, with what it was made from.
type loadedTLS struct {
	*tls.Config
	texts pemTexts
	// authorities are the certificates in the CA's file. damaged counts those that do not parse.
	authorities []*x509.Certificate
	damaged     int
}

// load reads the files. If they still hold what last was made from, it returns last, so that
// connections share one configuration.
func (t TLS) load(last *loadedTLS) (*loadedTLS, error) {
	if (t.Cert == "") != (t.Key == "") {
		return nil, errors.New("TLS: a certificate and its key are given together, or neither")
	}
	cert, certErr := readIfNamed(t.Cert)
	key, keyErr := readIfNamed(t.Key)
	ca, caErr := readIfNamed(t.CA)
	switch err := cmp.Or(certErr, keyErr); {
	case err != nil:
		return nil, t.pairError(err)
	case caErr != nil:
		return nil, fmt.Errorf("TLS: certificates of the CA: %w", caErr)
	case last != nil && last.texts == pemTexts{cert, key, ca}:
		return last, nil
	}
	return t.parse(pemTexts{cert, key, ca})
}

func readIfNamed(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	data, err := os.ReadFile(file)
	return string(data), err
}

func (t TLS) pairError(err error) error {
	return fmt.Errorf("TLS: certificate %s with key %s: %w", t.Cert, t.Key, err)
}

func (t TLS) parse(texts pemTexts) (*loadedTLS, error) {
	l := &loadedTLS{Config: &tls.Config{MinVersion: tls.VersionTLS12}, texts: texts}
	if t.Cert != "" {
		pair, err := tls.X509KeyPair([]byte(texts.cert), []byte(texts.key))
		if err == nil {
			// X509KeyPair leaves Leaf nil in a program with GODEBUG=x509keypairleaf=0.
			pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
		}
		if err != nil {
			return nil, t.pairError(err)
		}
		l.Certificates = []tls.Certificate{pair}
	}
	if t.CA == "" {
		return l, nil
	}
	if l.authorities, l.damaged = parseCertificates(texts.ca); len(l.authorities) == 0 {
		return nil, fmt.Errorf("TLS: %s holds no certificate of a CA in PEM", t.CA)
	}
	pool := x509.NewCertPool()
	for _, c := range l.authorities {
		pool.AddCert(c)
	}
	l.RootCAs, l.ClientCAs, l.ClientAuth = pool, pool, tls.RequireAndVerifyClientCert
	l.VerifyConnection = checkIssuers
	if t.Requested {
		l.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return l, nil
}

// parseCertificates returns the certificates in a PEM text, and the number of those that begin
// there and cannot be read.
func parseCertificates(text string) (list []*x509.Certificate, damaged int) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			list = append(list, c)
		}
	}
	return list, strings.Count(text, "-----BEGIN CERTIFICATE-----") - len(list)
}

// flaw returns why handshakes may fail with files that could be loaded, nil if there is no reason.
func (t TLS) flaw(l *loadedTLS, now time.Time) error {
	isValid := func(c *x509.Certificate) bool { return !now.Before(c.NotBefore) && !now.After(c.NotAfter) }
	switch {
	case t.Cert != "" && !isValid(l.Certificates[0].Leaf):
		return fmt.Errorf("TLS: certificate %s has expired, or is not valid yet: %s", t.Cert, validity(l.Certificates[0].Leaf))
	case t.CA != "" && !slices.ContainsFunc(l.authorities, isValid):
		return fmt.Errorf("TLS: every certificate of a CA in %s has expired, or is not valid yet", t.CA)
	case l.damaged > 0:
		return fmt.Errorf("TLS: %d of the certificates of CAs in %s cannot be read", l.damaged, t.CA)
	}
	return nil
}
