//go:build unix

package kafkaserver_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

// startJoining starts a node with TLS and logins that never gets to join. connect returns a connection
// that has asked for the versions; with the certificate it needs no login.
func startJoining(t *testing.T) (s *server.Server, connect func(certificate bool) wire) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { silent.Close() })
	ca, err := tlstest.New(t.TempDir())
	check(t, err)
	files, err := ca.Issue("admin")
	check(t, err)
	files.Requested = true
	cfg := server.Config{
		Node: server.NodeConfig("test"), Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler),
		Auth: server.Auth{Required: true, SuperUsers: []string{"User:CN=admin"}},
	}
	cfg.Node.Join, cfg.Node.JournalFileBytes = []env.Endpoint{env.Endpoint(silent.Addr().String())}, 4<<20
	cfg.Credentials, err = files.ServerCredentials()
	check(t, err)
	s, err = server.Start(cfg)
	check(t, err)
	t.Cleanup(s.Kill)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	check(t, err)
	return s, func(certificate bool) wire {
		c := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
		if c.RootCAs.AddCert(pair.Leaf); certificate {
			c.Certificates = []tls.Certificate{pair}
		}
		w := wire{tls.Client(dial(t, s.Address()), c), t}
		w.send(encode(&kmsg.ApiVersionsRequest{}))
		return w
	}
}

func TestOnlyAClientsMistakeEndsANewConnectionInOrder(t *testing.T) {
	s, connect := startJoining(t)
	known, loggingIn, anonymous, idle := connect(true), connect(false), connect(false), connect(true)
	for _, w := range []wire{known, loggingIn, anonymous, idle} {
		w.receive(&kmsg.ApiVersionsRequest{})
	}
	expect := func(w wire, want error) {
		t.Helper()
		if _, err := w.Read(make([]byte, 1)); !errors.Is(err, want) {
			t.Errorf("the connection ends with %v, want %v", err, want)
		}
	}
	known.send(encode(metadata()))
	expect(known, syscall.ECONNRESET)
	loggingIn.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	loggingIn.send(encode(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00ann\x00secret")}))
	expect(loggingIn, syscall.ECONNRESET)
	anonymous.send(encode(metadata()))
	expect(anonymous, io.EOF)
	s.Kill()
	expect(idle, syscall.ECONNRESET)
}
