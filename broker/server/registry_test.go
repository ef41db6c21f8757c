package server_test

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/registry/rest"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

// registryNode is a cluster of one node with a schema registry.
type registryNode struct {
	*monitoredProcess
	url string
	web *http.Client
	// The remaining fields are set for a node with TLS and authentication.
	authority *tlstest.Authority
	files     rpc.TLS
	admin     *client.Client
}

func startRegistry(t *testing.T, change func(*server.Config)) *registryNode {
	t.Parallel()
	n := &registryNode{monitoredProcess: &monitoredProcess{t: t}, web: &http.Client{Transport: &http.Transport{}}}
	cfg := server.Config{
		Node: server.DevNodeConfig("v1"), Data: t.TempDir(), Listen: "127.0.0.1:0", SchemaRegistry: "127.0.0.1:0",
		Log: slog.New(slog.NewTextHandler(&n.log, nil)), Audit: slog.NewTextHandler(&n.log, nil),
	}
	cfg.Node.Init = true
	change(&cfg)
	s, err := server.Start(cfg)
	succeed(t, err)
	t.Cleanup(s.Kill)
	n.s = s
	n.url = "http://" + s.SchemaRegistryAddress()
	n.awaitReadiness(http.StatusOK)
	return n
}

func startOpenRegistry(t *testing.T) *registryNode { return startRegistry(t, func(*server.Config) {}) }

// startSecureRegistry has the users admin, who is a super user, and alice. Their passwords are their names.
func startSecureRegistry(t *testing.T) *registryNode {
	authority, err := tlstest.New(t.TempDir())
	succeed(t, err)
	files, err := authority.Issue("node")
	succeed(t, err)
	files.Requested = true
	n := startRegistry(t, func(cfg *server.Config) {
		cfg.Auth = server.Auth{Required: true, SuperUsers: []string{"User:admin", "User:CN=node"}}
		cfg.Credentials, err = files.ServerCredentials()
		succeed(t, err)
	})
	n.authority = authority
	n.files = files
	n.url = "https://" + n.s.SchemaRegistryAddress()
	n.connectBy(rpc.TLS{CA: files.CA})

	credentials, err := files.ClientCredentials()
	succeed(t, err)
	n.admin, err = client.New(client.Config{Bootstrap: []string{n.s.Address()}, Credentials: credentials})
	succeed(t, err)
	t.Cleanup(func() { _ = n.admin.Close(context.Background()) })
	for _, name := range []string{"admin", "alice"} {
		succeed(t, n.admin.CreateUser(t.Context(), name, name))
	}
	return n
}

func (n *registryNode) connectBy(files rpc.TLS) {
	config, err := rpc.ClientTLS(files)
	succeed(n.t, err)
	n.web = &http.Client{Transport: &http.Transport{TLSClientConfig: config}}
}

// ask sends a request such as `PUT /config {"compatibility":"NONE"}`, and returns the status and the body. login
// is USER:PASSWORD, or empty.
func (n *registryNode) ask(login, request string) string {
	method, request, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(request, " ")
	q, err := http.NewRequestWithContext(n.t.Context(), method, n.url+path, strings.NewReader(body))
	succeed(n.t, err)
	if user, password, given := strings.Cut(login, ":"); given {
		q.SetBasicAuth(user, password)
	}
	r, err := n.web.Do(q)
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	answer, err := io.ReadAll(r.Body)
	succeed(n.t, err)
	return fmt.Sprintf("%d %s", r.StatusCode, answer)
}

// expect checks that an answer begins with the first part, and has the others.
func (n *registryNode) expect(login, request string, parts ...string) {
	n.t.Helper()
	got := n.ask(login, request)
	for _, part := range parts {
		if !strings.HasPrefix(got, parts[0]) || !strings.Contains(got, part) {
			n.t.Errorf("%.100s as %q: got %s, want %q", request, login, got, parts)
			return
		}
	}
}

// allow adds an ACL about a topic, or about the cluster if the topic is empty.
func (n *registryNode) allow(principal string, operation api.Acl_Operation, topic string) *api.Acl {
	acl := &api.Acl{
		Principal: principal, Operation: operation, Permission: api.Acl_ALLOW,
		Resource: api.Acl_TOPIC, Name: cmp.Or(topic, "cluster"), Pattern: api.Acl_LITERAL,
	}
	if topic == "" {
		acl.Resource = api.Acl_CLUSTER
	}
	succeed(n.t, n.admin.CreateAcls(n.t.Context(), acl))
	return acl
}

const (
	admin, alice = "admin:admin", "alice:alice"
	intSchema    = `{"schema":"\"int\""}`
)

func TestRegistryFollowsACLs(t *testing.T) {
	n := startSecureRegistry(t)
	n.expect(admin, `POST /subjects/secrets-value/versions {"schema":"{\"type\":\"fixed\",\"name\":\"Pin\",\"size\":4}"}`, "200", `"id":1`)
	n.expect(admin, "POST /subjects/orders-value/versions "+intSchema, "200", `"id":2`)
	const referring = `{"schema":"[\"null\",\"Pin\"]","references":[{"name":"Pin","subject":"secrets-value","version":1}]}`

	// Each request is denied until alice has the permission. Her earlier ones are taken away again.
	for _, row := range []struct {
		request   string
		operation api.Acl_Operation
		topic     string
	}{
		{"GET /subjects/orders-value/versions/1", api.Acl_READ, "orders"},
		{"GET /schemas/ids/2", api.Acl_DESCRIBE, "orders"},
		{"POST /subjects/orders-value " + intSchema, api.Acl_WRITE, "orders"},
		{"POST /compatibility/subjects/orders-value/versions/1 " + intSchema, api.Acl_DESCRIBE, "orders"},
		{"POST /subjects/orders-key/versions " + intSchema, api.Acl_WRITE, "orders"},
		{"POST /subjects/orders-key-value/versions " + intSchema, api.Acl_WRITE, "orders-key"},
		{"POST /subjects/shop%2Fmoney.proto/versions " + intSchema, api.Acl_WRITE, "shop/money.proto"},
		{"POST /subjects/-value/versions " + intSchema, api.Acl_WRITE, "-value"},
		{"DELETE /subjects/orders-key", api.Acl_DELETE, "orders"},
		{`PUT /config/orders-value {"compatibility":"NONE"}`, api.Acl_ALTER_CONFIGS, "orders"},
		{"GET /config/orders-value", api.Acl_DESCRIBE_CONFIGS, "orders"},
		{"GET /config", api.Acl_DESCRIBE_CONFIGS, ""},
		{`PUT /config {"compatibility":"FULL"}`, api.Acl_ALTER_CONFIGS, ""},
		{`PUT /mode/copied-value {"mode":"IMPORT"}`, api.Acl_ALTER_CONFIGS, ""},
	} {
		n.expect(alice, row.request, "403", "40301")
		acl := n.allow("User:alice", row.operation, row.topic)
		n.expect(alice, row.request, "200")
		_, err := n.admin.DeleteAcls(t.Context(), acl)
		succeed(t, err)
	}

	// All rights on some topics show nothing of other subjects, and give no say in the ids.
	n.allow("User:alice", api.Acl_ALL_OPERATIONS, "orders")
	n.allow("User:alice", api.Acl_ALL_OPERATIONS, "copied")
	n.expect(alice, "GET /subjects", `200 ["orders-value"]`)
	n.expect(alice, "GET /schemas/ids/2/subjects", `200 ["orders-value"]`)
	n.expect(alice, "GET /schemas?subjectPrefix=secrets", "200 []")
	n.expect(alice, "GET /schemas/ids/1?subject=orders-value", "403")
	n.expect(alice, "POST /subjects/orders-value/versions "+referring, "403", "secrets-value")
	n.expect(alice, `PUT /mode/orders-value?force=true {"mode":"IMPORT"}`, "403")
	n.expect(alice, `POST /subjects/copied-value/versions {"schema":"\"long\"","id":2147483647,"version":1}`, "403")
	n.allow("User:alice", api.Acl_READ, "secrets")
	n.expect(alice, "POST /subjects/orders-value/versions "+referring, "200")
	n.expect(alice, "POST /subjects/secrets-value/versions "+intSchema, "403")
}

func TestRegistryChecksPasswords(t *testing.T) {
	n := startSecureRegistry(t)
	n.expect("", "GET /subjects", "401", "requires authentication")
	n.expect("nobody:alice", "GET /subjects", "401", "there is no user")
	n.expect(alice, "GET /subjects", "200")
	n.expect("alice:wrong", "GET /subjects", "401", "there is no user")
	n.expect("admin:alice", "GET /subjects", "401")
	if !n.log.has("a client is not let in") {
		t.Error("no failure is logged")
	}

	succeed(t, n.admin.AlterUser(t.Context(), "alice", "with: a colon"))
	n.expect(alice, "GET /subjects", "401")
	n.expect("alice:with: a colon", "GET /subjects", "200")
	succeed(t, n.admin.DeleteUser(t.Context(), "alice"))
	n.expect("alice:with: a colon", "GET /subjects", "401")
	n.want(`reprise_registry_requests_total{status="401"} 6`, `reprise_registry_requests_total{status="200"} 2`)
}

func TestRegistryTakesNoPasswordWithoutTLS(t *testing.T) {
	n := startRegistry(t, func(cfg *server.Config) { cfg.Auth = server.Auth{Required: true, PeerSecret: "secret"} })
	n.expect(alice, "GET /subjects", "401", "only over TLS")
}

func TestRegistryUsesCertificates(t *testing.T) {
	n := startSecureRegistry(t)
	billing, err := n.authority.Issue("billing")
	succeed(t, err)
	n.connectBy(billing)
	n.expect("", "POST /subjects/bills-value/versions "+intSchema, "403")
	n.allow("User:CN=billing", api.Acl_WRITE, "bills")
	n.expect("", "POST /subjects/bills-value/versions "+intSchema, "200")
	n.expect(alice, "POST /subjects/bills-value/versions "+intSchema, "403") // a password replaces the certificate

	_, err = n.authority.Issue("node")
	succeed(t, err)
	config, err := rpc.ClientTLS(billing)
	succeed(t, err)
	conn, err := tls.Dial("tcp", n.s.SchemaRegistryAddress(), config)
	succeed(t, err)
	defer conn.Close()
	if serial := conn.ConnectionState().PeerCertificates[0].SerialNumber.Int64(); serial != n.authority.Issued() {
		t.Errorf("after a renewal, the certificate has the number %d, want %d", serial, n.authority.Issued())
	}

	n.url = "http://" + n.s.SchemaRegistryAddress()
	n.expect(alice, "GET /subjects", "400", "HTTPS")
	n.eventually("the refusal is logged", func() bool { return n.log.has("it speaks plain text") })
}

// Clients that stall in the middle of large bodies keep other large requests out, but no usual ones.
func TestRegistryLimitsBodies(t *testing.T) {
	n := startOpenRegistry(t)
	large := "POST /subjects/large-value/versions " + intSchema + strings.Repeat(" ", 100<<10)
	n.expect("", large+strings.Repeat(" ", rest.MaxRequestBytes), "413")

	// Eight fill the memory. But the node may refuse one of them, if it comes together with the large request.
	var stalled []net.Conn
	n.eventually("a large request is refused", func() bool {
		conn := n.dial()
		stalled = append(stalled, conn)
		fmt.Fprintf(conn, "POST /subjects/a HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n\r\n", rest.MaxRequestBytes+1)
		_, _ = conn.Write(make([]byte, rest.MaxRequestBytes))
		return strings.HasPrefix(n.ask("", large), "503")
	})
	n.expect("", "POST /subjects/small-value/versions "+intSchema, "200")
	for _, conn := range stalled {
		conn.Close()
	}
	n.eventually("a large request passes again", func() bool { return strings.HasPrefix(n.ask("", large), "200") })
}

func (n *registryNode) dial() net.Conn {
	conn, err := net.Dial("tcp", n.s.SchemaRegistryAddress())
	succeed(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	return conn
}

func (n *registryNode) eventually(what string, holds func() bool) {
	n.t.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			n.t.Fatalf("waited in vain until %s", what)
		}
	}
}

// A node without authentication ignores credentials, because tests often have those of production. A default
// quota does not hold the registry back.
func TestOpenRegistry(t *testing.T) {
	n := startOpenRegistry(t)
	c, err := client.New(client.Config{Bootstrap: []string{n.s.Address()}})
	succeed(t, err)
	defer c.Close(t.Context())
	succeed(t, c.AlterQuotas(t.Context(), &client.Quota{DefaultClientId: true, ProducerByteRate: new(int64(1)), ConsumerByteRate: new(int64(1))}))
	for i := range 5 {
		n.expect("key:secret", fmt.Sprintf("POST /subjects/s%d/versions %s", i, intSchema), "200", `"id":1`)
	}
	n.await("reprise_registry_subjects 5\n")
	n.want("reprise_registry_versions 5\n", "reprise_registry_request_duration_seconds_count 5\n", `reprise_connections{protocol="registry"} 1`)

	// A client that never finishes its request does not keep the node from stopping.
	conn := n.dial()
	fmt.Fprint(conn, "POST /subjects/a HTTP/1.1\r\nHost: node\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n")
	answers := bufio.NewReader(conn)
	_, err = http.ReadResponse(answers, nil)
	succeed(t, err)
	succeed(t, n.s.Shutdown(t.Context()))
	if r, err := http.ReadResponse(answers, nil); err == nil {
		t.Errorf("after the shutdown comes the answer %s", r.Status)
	}
}

// Far more requests arrive than are worked on at a time. They wait for their turn, and each gets an id of its own.
func TestRegistryServesACrowd(t *testing.T) {
	n := startOpenRegistry(t)
	const crowd = 200
	answers := make(chan string)
	for i := range crowd {
		request := fmt.Sprintf(`POST /subjects/s%d/versions {"schema": "{\"type\": \"fixed\", \"name\": \"F\", \"size\": %[1]d}"}`, i+1)
		go func() {
			answer := n.ask("", request)
			for strings.HasPrefix(answer, "503") || strings.Contains(answer, "50002") { // a busy machine outlasts the node's patience
				answer = n.ask("", request)
			}
			answers <- answer
		}()
	}

	ids := make(map[int]bool)
	for range crowd {
		answer := <-answers
		var id int
		if _, err := fmt.Sscanf(answer, `200 {"version":1,"id":%d`, &id); err != nil || ids[id] {
			t.Errorf("got %s; want version 1 with a new id", answer)
		}
		ids[id] = true
	}
}
