package server_test

import (
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// watchWith starts a node that joins the given ones, or founds a cluster if there are none.
func watchWith(t *testing.T, credentials rpc.Credentials, join ...env.Endpoint) *monitoredProcess {
	node := server.NodeConfig("v1")
	node.JournalFileBytes, node.Init, node.Join = 1<<20, len(join) == 0, join
	s, err := server.Start(server.Config{
		Node: node, Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler), Credentials: credentials,
	})
	succeed(t, err)
	t.Cleanup(s.Kill)
	return &monitoredProcess{t: t, s: s}
}

// await returns the first scrape that contains part.
func (w *monitoredProcess) await(part string) string {
	w.t.Helper()
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		_, body := w.get("/metrics")
		if strings.Contains(body, part) {
			return body
		}
		if time.Since(begun) > patience {
			w.t.Fatalf("there is no %q in\n%s", part, body)
		}
	}
}

// certify issues a node's certificate, or replaces its files.
func certify(t *testing.T, authority *tlstest.Authority, until time.Time) rpc.Credentials {
	files, err := authority.Issue("node", func(c *x509.Certificate) { c.NotAfter = until })
	succeed(t, err)
	credentials, err := files.ServerCredentials()
	succeed(t, err)
	return credentials
}

func TestCertificateExpiryFollowsRenewal(t *testing.T) {
	t.Parallel()
	const line = "reprise_certificate_expiry_timestamp_seconds{certificate=\"node\"} %g\n"
	authority, err := tlstest.New(t.TempDir())
	succeed(t, err)
	first, second := time.Now().Add(time.Hour), time.Now().Add(2*time.Hour)
	w := watchWith(t, certify(t, authority, first))
	w.want(fmt.Sprintf(line, float64(first.Unix())), `reprise_certificate_expiry_timestamp_seconds{certificate="authority"} `)
	certify(t, authority, second)
	w.await(fmt.Sprintf(line, float64(second.Unix())))
}

func TestConnectionsByProtocol(t *testing.T) {
	t.Parallel()
	const lines = `reprise_connections{protocol="grpc"} %d
reprise_connections{protocol="kafka"} %d
reprise_connections{protocol="peer"} %d
`
	w := watchWith(t, rpc.Credentials{})
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}})
	succeed(t, err)
	succeed(t, c.CreateTopic(t.Context(), "orders", client.TopicOptions{Partitions: 1}))
	w.await(fmt.Sprintf(lines, 1, 0, 0))
	succeed(t, c.Close(t.Context()))

	kafka, err := net.Dial("tcp", w.s.Address())
	succeed(t, err)
	apiVersions := []byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0}
	_, err = kafka.Write(apiVersions)
	succeed(t, err)
	w.await(fmt.Sprintf(lines, 0, 1, 0))
	succeed(t, kafka.Close())

	peer := watchWith(t, rpc.Credentials{}, env.Endpoint(w.s.Address()))
	w.await(fmt.Sprintf(lines, 0, 0, 1))
	peer.s.Kill()
	w.await(fmt.Sprintf(lines, 0, 0, 0))
}
