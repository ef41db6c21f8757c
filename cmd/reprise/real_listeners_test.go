//go:build linux

package main_test

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Each principal may see only the topic with its name, so the list of topics shows who a client is taken for.
const (
	anonymous = "anonymous"
	alice     = "alice"
	app       = "app"
	nothing   = "no answer"
)

// On each kind of listener, a client with what the listener demands is served, and any other gets nothing.
func TestRealListeners(t *testing.T) {
	t.Parallel()
	const no = nothing
	listeners := []struct {
		protocol, clientAuth string
		// sees is for a client with: nothing; a login; TLS; TLS and a login; a certificate; a certificate and a login.
		sees [6]string
	}{
		{"SSL", "required", [6]string{no, no, no, no, app, alice}},
		{"SSL", "requested", [6]string{no, no, no, alice, app, alice}},
		{"SSL", "none", [6]string{no, no, anonymous, alice, anonymous, alice}},
		{"PLAINTEXT", "default", [6]string{anonymous, alice, no, no, no, no}},
		{"SASL_PLAINTEXT", "none", [6]string{no, alice, no, no, no, no}},
		{"SASL_SSL", "none", [6]string{no, no, no, alice, no, alice}},
		{"SASL_SSL", "default", [6]string{no, no, no, no, no, alice}},
		{"PLAINTEXT+SASL_SSL", "requested", [6]string{anonymous, alice, no, alice, no, alice}},
	}
	folder := t.TempDir()
	issue := newIssuer(t, folder)
	node, appFiles := issue("node"), issue(app)
	foreign := newIssuer(t, t.TempDir())("node")
	foreign.CA = node.CA
	password := filepath.Join(folder, "password")
	must(t, os.WriteFile(password, []byte("hush"), 0o600))

	var addresses []string
	registry := processtest.FreeAddress(t)
	args := []string{
		"serve", "--init", "--data", filepath.Join(folder, "data"), "--auth", "--super-users", "User:CN=node",
		"--tls-cert", node.Cert, "--tls-key", node.Key, "--tls-ca", node.CA, "--first-user", alice, "--first-password-file", password,
		"--schema-registry", registry, "--schema-registry-listener", "6",
	}
	for _, l := range listeners {
		address := processtest.FreeAddress(t)
		addresses = append(addresses, address)
		args = append(args, "--listen", address, "--listener-security", l.protocol, "--listener-client-auth", l.clientAuth)
	}
	reprise.Start(t, filepath.Join(folder, "log"), args...)
	admin := visitor{files: node}.ownClient(t, addresses[0])
	for topic, principal := range map[string]string{anonymous: "User:ANONYMOUS", alice: "User:alice", app: "User:CN=app"} {
		must(t, admin.CreateTopic(t.Context(), topic, client.TopicOptions{Partitions: 1}))
		must(t, admin.CreateAcls(t.Context(), &api.Acl{
			Principal: principal, Operation: api.Acl_READ, Permission: api.Acl_ALLOW, Resource: api.Acl_TOPIC, Name: topic, Pattern: api.Acl_LITERAL,
		}))
	}

	var visits sync.WaitGroup
	for i, l := range listeners {
		at := addresses[i]
		for j, files := range []rpc.TLS{{}, {CA: node.CA}, appFiles} {
			visits.Go(func() {
				stranger := visitor{files: files}
				stranger.wantToSee(t, at, l.sees[2*j])
				visitor{files, alice, "hush"}.wantToSee(t, at, l.sees[2*j+1])
				visitor{files, alice, "guess"}.wantToSee(t, at, nothing)
				if stranger.passesAsNode(t, at) {
					t.Errorf("listener %d takes %+v for a node", i+1, stranger)
				}
			})
		}
		// A certificate of another CA is worth no more than none.
		if l.sees[2] == nothing {
			visits.Go(func() { visitor{files: foreign}.wantToSee(t, at, nothing) })
		}
		if (visitor{files: foreign}).passesAsNode(t, at) {
			t.Errorf("listener %d takes a certificate of another CA for a node's", i+1)
		}
		if passes := (visitor{files: node}).passesAsNode(t, at); passes != (i == 0) {
			t.Errorf("listener %d takes a node's certificate: %v", i+1, passes)
		}
	}
	visits.Wait()

	for i, want := range []bool{false, true} {
		r, err := rpc.NewBrokerClient(visitor{files: node}.connect(t, addresses[i])).Call(t.Context(), api.NewRequest(&api.CopySegmentRequest{}))
		must(t, err)
		if refused := r.GetError().GetCode() == api.Code_CLUSTER_AUTHORIZATION_FAILED; refused != want {
			t.Errorf("listener %d answers a super user's request between nodes with %v", i+1, r)
		}
	}
	for v, status := range map[visitor]int{
		{}: http.StatusBadRequest, {files: node}: http.StatusUnauthorized, {appFiles, alice, "hush"}: http.StatusOK,
	} {
		processtest.Await(t, "the registry's answer", func() error { return v.askRegistry(t, registry, status) })
	}
}

// Without --auth, an open listener with a certificate of its own does not open the listener for nodes.
func TestRealOutsideListener(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	node := newIssuer(t, folder)("node")
	public := newIssuer(t, t.TempDir())("public")
	inside, outside := processtest.FreeAddress(t), processtest.FreeAddress(t)
	reprise.Start(t, filepath.Join(folder, "log"), "serve", "--init", "--data", filepath.Join(folder, "data"),
		"--tls-cert", node.Cert, "--tls-key", node.Key, "--tls-ca", node.CA, "--listen", inside+","+outside,
		"--listener-security", "SSL,SSL", "--listener-client-auth", "required,none",
		"--listener-cert", "default,"+public.Cert, "--listener-key", "default,"+public.Key)
	must(t, visitor{files: node}.ownClient(t, inside).CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1}))

	guest := visitor{files: rpc.TLS{CA: public.CA}}
	guest.wantToSee(t, outside, "t")
	visitor{files: rpc.TLS{CA: node.CA}}.wantToSee(t, inside, nothing)
	if guest.passesAsNode(t, outside) {
		t.Error("the outside listener serves nodes")
	}
	r, err := rpc.NewBrokerClient(guest.connect(t, outside)).Call(t.Context(), api.NewRequest(&api.JoinRequest{}))
	if r.GetError().GetCode() != api.Code_CLUSTER_AUTHORIZATION_FAILED {
		t.Errorf("a request to join gets %v, %v", r, err)
	}
}

// While only some nodes have a listener, its clients are not sent to another listener, which would refuse them.
func TestRealListenerOnSomeNodes(t *testing.T) {
	t.Parallel()
	setup := processtest.PasswordSetup(t)
	setup.Every = append(setup.Every, "--super-users", "User:ANONYMOUS;User:"+setup.User, "--listener-security", "SASL_PLAINTEXT")
	c := processtest.NewCluster(t, 3, setup)
	c.Command("topic", "create", "t", "--partitions", "3")
	var open []string
	addListener := func(n *processtest.Node) {
		n.Process.Terminate()
		open = append(open, processtest.FreeAddress(t))
		c.Serve(n, "--listen", open[len(open)-1], "--listener-security", "PLAINTEXT")
		c.AwaitCaughtUp(n)
	}
	addListener(c.Nodes[0])

	guest := visitor{}.ownClient(t, open[0])
	m, err := guest.Metadata(t.Context())
	must(t, err)
	for _, n := range m.GetNodes() {
		if isFirst := n.GetId() == c.Nodes[0].ID; n.GetDown() == isFirst || !isFirst && n.GetAddress() != "" {
			t.Errorf("a client at %s is told of %v", open[0], n)
		}
	}
	status := reprise.Run(t, "", "cluster", "status", "--bootstrap", open[0])
	if !strings.Contains(status.Output, "its address for this listener is unknown") {
		t.Errorf("the status is %+v", status)
	}

	var writes sync.WaitGroup
	for partition := range int32(3) {
		writes.Go(func() {
			if _, err := guest.Produce(t.Context(), "t", partition, client.Record{}); err != nil {
				t.Errorf("partition %d: %v", partition, err)
			}
		})
	}
	addListener(c.Nodes[1])
	addListener(c.Nodes[2])
	writes.Wait()
}

// newIssuer makes a CA, and returns a function that issues its certificates.
func newIssuer(t *testing.T, folder string) func(name string) rpc.TLS {
	authority, err := tlstest.New(folder)
	must(t, err)
	return func(name string) rpc.TLS {
		files, err := authority.Issue(name)
		must(t, err)
		return files
	}
}

// visitor is what a client has. Without files, it speaks plain text.
type visitor struct {
	files          rpc.TLS
	user, password string
}

// wantToSee checks which topics a listener names, by each way of asking.
func (v visitor) wantToSee(t *testing.T, address, want string) {
	ways := map[string]func(context.Context, *testing.T, string) ([]string, error){"Kafka": v.topicsByKafka, "Link": v.topicsByLink}
	if v.user == "" { // a unary call cannot carry a password
		ways["Call"] = v.topicsByCall
	}
	for way, ask := range ways {
		ctx, cancel := context.WithTimeout(t.Context(), processtest.Patience)
		topics, err := ask(ctx, t, address)
		got := strings.Join(topics, ",")
		if err != nil && ctx.Err() == nil {
			got = nothing
		}
		cancel()
		if got != want {
			t.Errorf("%+v at %s by %s sees %q (%v), want %q", v, address, way, got, err, want)
		}
	}
}

func (v visitor) topicsByKafka(ctx context.Context, t *testing.T, address string) (topics []string, err error) {
	c := v.kafkaClient(t, kgo.SeedBrokers(address))
	defer c.Close()
	r, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	for _, topic := range r.Topics {
		topics = append(topics, *topic.Topic)
	}
	return topics, nil
}

func (v visitor) topicsByLink(ctx context.Context, t *testing.T, address string) ([]string, error) {
	c := v.ownClient(t, address)
	defer c.Close(ctx)
	m, err := c.Metadata(ctx)
	if err == nil && !slices.ContainsFunc(m.GetNodes(), func(n *api.NodeInfo) bool { return n.GetAddress() == address }) {
		t.Errorf("a client at %s is told the nodes %v", address, m.GetNodes())
	}
	return topicsOf(m), err
}

func (v visitor) topicsByCall(ctx context.Context, t *testing.T, address string) ([]string, error) {
	r, err := rpc.NewBrokerClient(v.connect(t, address)).Call(ctx, api.NewRequest(&api.MetadataRequest{}))
	if r.GetError() != nil {
		return nil, r.GetError()
	}
	return topicsOf(r.GetMetadata()), err
}

func topicsOf(m *api.MetadataResponse) (topics []string) {
	for _, topic := range m.GetTopics() {
		topics = append(topics, topic.GetName())
	}
	return topics
}

// passesAsNode reports whether the service for nodes reads a stream to its end.
func (v visitor) passesAsNode(t *testing.T, address string) bool {
	stream, err := rpc.NewPeerClient(v.connect(t, address)).Exchange(t.Context())
	if err != nil {
		return false
	}
	// If the node has ended the stream, Recv has the reason.
	_ = stream.Send(&rpc.Frames{From: address})
	_ = stream.CloseSend()
	_, err = stream.Recv()
	return status.Convert(err).Message() == io.EOF.Error()
}

func (v visitor) tlsConfig(t *testing.T) *tls.Config {
	config, err := rpc.ClientTLS(v.files)
	must(t, err)
	return config
}

func (v visitor) connect(t *testing.T, address string) *grpc.ClientConn {
	secured := insecure.NewCredentials()
	if v.files.Given() {
		secured = credentials.NewTLS(v.tlsConfig(t))
	}
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(secured), grpc.WithNoProxy())
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func (v visitor) ownClient(t *testing.T, addresses ...string) *client.Client {
	config := client.Config{Bootstrap: addresses, User: v.user, Password: v.password, Timeout: processtest.Patience}
	if v.files.Given() {
		var err error
		config.Credentials, err = v.files.ClientCredentials()
		must(t, err)
	}
	c, err := client.New(config)
	must(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func (v visitor) kafkaClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	if v.files.Given() {
		options = append(options, kgo.DialTLSConfig(v.tlsConfig(t)))
	}
	if v.user != "" {
		options = append(options, kgo.SASL(scram.Auth{User: v.user, Pass: v.password}.AsSha256Mechanism()))
	}
	c, err := kgo.NewClient(options...)
	must(t, err)
	return c
}
