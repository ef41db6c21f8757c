package rpc_test

import (
	"bytes"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

// logged collects what a node logs.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logged) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await fails the test unless the given text (says) appears in the log within a minute. The failure
// message begins with the given label (what).
func (l *logged) await(t *testing.T, what, says string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !strings.Contains(l.String(), says); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Errorf("%s: %q is not in the log of the node:\n%s", what, says, l)
			return
		}
	}
}

// startLoggedNode starts a node, and returns its address and log. The node joins the cluster of the
// given nodes. If there are none, it founds a cluster.
func startLoggedNode(t *testing.T, c rpc.Credentials, join ...string) (string, *logged) {
	t.Helper()
	log := &logged{}
	cfg := server.Config{
		Node: server.NodeConfig("v1"), Data: t.TempDir(), Listen: "127.0.0.1:0",
		Log: slog.New(slog.NewTextHandler(log, nil)), Credentials: c,
	}
	cfg.Node.Init, cfg.Node.JournalFileBytes = len(join) == 0, 1<<20
	for _, address := range join {
		cfg.Node.Join = append(cfg.Node.Join, env.Endpoint(address))
	}
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Kill)
	return node.Address(), log
}

// authority issues certificates, some of them unusable.
type authority struct {
	*tlstest.Authority
	t *testing.T
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	a, err := tlstest.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return authority{a, t}
}

func (a authority) issue(name string, changes ...func(*x509.Certificate)) rpc.TLS {
	a.t.Helper()
	files, err := a.Issue(name, changes...)
	if err != nil {
		a.t.Fatal(err)
	}
	return files
}

func (a authority) startNode(files rpc.TLS, join ...string) (string, *logged) {
	a.t.Helper()
	c, err := files.ServerCredentials()
	if err != nil {
		a.t.Fatal(err)
	}
	return startLoggedNode(a.t, c, join...)
}

func makeExpired(c *x509.Certificate) {
	c.NotBefore, c.NotAfter = time.Now().Add(-48*time.Hour), time.Now().Add(-24*time.Hour)
}

func setOtherHost(c *x509.Certificate) {
	c.IPAddresses, c.DNSNames = nil, []string{"kafka.example.org"}
}

func onlyServer(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }

// failure tries to create a topic through a client with the given TLS files and timeout, and
// returns the error.
func failure(t *testing.T, address string, files rpc.TLS, timeout time.Duration) error {
	t.Helper()
	c := rpc.Credentials{}
	if files.Given() {
		var err error
		if c, err = files.ClientCredentials(); err != nil {
			t.Fatal(err)
		}
	}
	cl, err := client.New(client.Config{Bootstrap: []string{address}, Credentials: c, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(t.Context())
	return cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1})
}

// For each TLS misconfiguration, both the client's error and the node's log name the cause. The
// client fails immediately, because retries cannot help.
func TestCausesAreTold(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	good := ca.issue("client")
	only := rpc.TLS{CA: good.CA}
	served := func(name string, changes ...func(*x509.Certificate)) rpc.TLS {
		files := ca.issue(name, changes...)
		return rpc.TLS{Cert: files.Cert, Key: files.Key}
	}
	foreign := other.issue("stranger")
	for _, c := range []struct {
		what               string
		node, client       rpc.TLS
		clientSays, heSays string
	}{
		{"an expired certificate", served("late", makeExpired), only, "its certificate has expired", "has expired"},
		{"one for another name", served("elsewhere", setOtherHost), only, "its certificate is valid for [kafka.example.org], not for 127.0.0.1", "valid for [kafka.example.org]"},
		{"an unknown authority", served("node"), rpc.TLS{CA: foreign.CA}, "signed by an authority that is not trusted here", "refuses the certificate of this node"},
		{"plain text against TLS", served("node"), rpc.TLS{}, "it speaks TLS, and was asked in plain text", "it speaks plain text"},
		{"TLS against plain text", rpc.TLS{}, only, "it speaks plain text, and TLS was asked for", "it speaks TLS"},
		{"no certificate", ca.issue("mutual"), only, "it asks for a certificate of an authority that it trusts; none is shown here", "it shows no certificate of an authority that this node trusts"},
		{"a client's expired one", ca.issue("mutual"), ca.issue("old", makeExpired), "of User:CN=old, and has expired", "its certificate, of User:CN=old, is not accepted"},
		{"a client's of an unknown authority", ca.issue("mutual"), rpc.TLS{Cert: foreign.Cert, Key: foreign.Key, CA: good.CA}, "unknown certificate authority", "its certificate, of User:CN=stranger, is not accepted"},
		{"a client's that is only for servers", ca.issue("mutual"), ca.issue("server", onlyServer), "its extended key usage lacks client authentication", "its extended key usage lacks client authentication"},
	} {
		address, log := "", (*logged)(nil)
		if c.node.Given() {
			address, log = ca.startNode(c.node)
		} else {
			address, log = startLoggedNode(t, rpc.Credentials{})
		}
		err := failure(t, address, c.client, time.Hour)
		if !errors.Is(err, client.ErrAuthentication) || !strings.Contains(err.Error(), c.clientSays) || strings.Contains(err.Error(), "may have happened") {
			t.Errorf("%s: the client says %v, want %q", c.what, err, c.clientSays)
		}
		log.await(t, c.what, c.heSays)
	}
}

// If nobody listens at an address, the client waits until its timeout, because a node may still
// start there. The error then says that the operation did not happen.
func TestNobodyListens(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	l.Close()
	failed := &client.Error{}
	if err := failure(t, address, rpc.TLS{}, time.Second); !errors.As(err, &failed) || !failed.Definite || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("the client says %v", err)
	}
}

// A node has a certificate that is valid only for servers. The node warns when it starts. Its peer
// refuses the certificate, and both nodes report that. If the peer does not require certificates,
// the node shows none, and is accepted.
func TestCertificatesOnlyForServers(t *testing.T) {
	ca := newAuthority(t)
	const why = "its extended key usage lacks client authentication"
	first, log := ca.startNode(ca.issue("first"))
	_, second := ca.startNode(ca.issue("second", onlyServer), first)
	second.await(t, "at the start", "other nodes will refuse the certificate of this one")
	second.await(t, "the node that is refused", "a node cannot be reached")
	log.await(t, "the node that refuses it", "of User:CN=second, is not accepted")
	log.await(t, "the node that refuses it", why)

	requested := func(name string, changes ...func(*x509.Certificate)) rpc.TLS {
		files := ca.issue(name, changes...)
		files.Requested = true
		return files
	}
	third, _ := ca.startNode(requested("third", onlyServer))
	_, fourth := ca.startNode(requested("fourth", onlyServer), third)
	credentials, err := rpc.TLS{CA: ca.issue("client").CA}.ClientCredentials()
	if err != nil {
		t.Fatal(err)
	}
	cl, err := client.New(client.Config{Bootstrap: []string{third}, Credentials: credentials})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(t.Context())
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		m, err := cl.Metadata(t.Context())
		if err == nil && len(m.Nodes) == 2 {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("the second node does not join: %v, %v\n%s", m, err, fourth)
		}
	}
	if strings.Contains(fourth.String(), "other nodes will refuse") {
		t.Errorf("a node that is let in says\n%s", fourth)
	}
}
