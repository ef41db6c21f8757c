package oauth_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	bearer "github.com/twmb/franz-go/pkg/sasl/oauth"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/internal/oauth"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

// node is a real node with TLS and topic t, and its issuer. The node starts while the issuer is down.
type node struct {
	t         *testing.T
	ctx       context.Context
	address   string
	registry  string
	files     rpc.TLS
	signer    oauth.Signer
	published atomic.Pointer[string]
}

// admin is a super user, whose token has nearly the largest size.
var admin = oauth.Claims{"sub": "admin", "groups": strings.Repeat("g", 22<<10)}

func startNode(t *testing.T) *node {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	n, log := &node{t: t, ctx: ctx, signer: oauth.NewSigner("first")}, &oauth.Log{}
	n.published.Store(new("down"))
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, *n.published.Load()) }))
	t.Cleanup(issuer.Close)
	files, tokens := oauth.Must(oauth.Must(tlstest.New(t.TempDir())).Issue("node")), oauth.Accepted
	files.Requested, tokens.Keys.URL = true, issuer.URL
	cfg := server.Config{
		Node: server.NodeConfig("test"), Data: t.TempDir(), Listen: "127.0.0.1:0", Credentials: oauth.Must(files.ServerCredentials()),
		Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})), Slow: 1, SchemaRegistry: "127.0.0.1:0",
		Auth: server.Auth{Required: true, SuperUsers: []string{"User:admin", "User:CN=node"}, OAuth: &tokens},
	}
	cfg.Node.Init, cfg.Node.JournalFileBytes = true, 4<<20
	s := oauth.Must(server.Start(cfg))
	t.Cleanup(func() {
		if s.Kill(); log.Count("eyJ") > 0 { // how JSON begins in base64
			t.Error("the log has a part of a token")
		}
	})
	n.address, n.files = s.Address(), rpc.TLS{CA: files.CA}
	n.registry = s.SchemaRegistryAddress()
	n.await(func() bool { return s.Serves() && log.Count("the keys for tokens cannot be read") > 0 })
	n.published.Store(new(oauth.JWKS(n.signer)))
	n.await(func() bool {
		n.call(n.signer.Token(admin), &api.CreateTopicRequest{Name: "t", Partitions: 1})
		return n.call(n.signer.Token(admin), produce(1)) == nil
	})
	return n
}

func (n *node) await(is func() bool) {
	n.t.Helper()
	for ; !is(); time.Sleep(20 * time.Millisecond) {
		if n.ctx.Err() != nil {
			n.t.Fatal("waited in vain")
		}
	}
}

func (n *node) want(err error, text string) {
	n.t.Helper()
	if got := fmt.Sprint(err); !strings.Contains(got, text) || strings.Contains(got, "eyJ") {
		n.t.Errorf("%s, want %q", got, text)
	}
}

const success = "<nil>"

func produce(bytes int) *api.ProduceRequest {
	records := oauth.Must(batch.Encode([]batch.Record{{Value: make([]byte, bytes)}}, batch.NoProducer, batch.Plain{}))
	return &api.ProduceRequest{Topic: &api.TopicRef{Name: "t"}, Batch: records}
}

// dialGRPC returns a new connection of a plain gRPC client, and a context with the header.
func (n *node) dialGRPC(token string) (context.Context, *grpc.ClientConn) {
	conn := oauth.Must(grpc.NewClient(n.address, grpc.WithTransportCredentials(oauth.Must(n.files.ClientCredentials()).Client)))
	n.t.Cleanup(func() { conn.Close() })
	return metadata.AppendToOutgoingContext(n.ctx, "authorization", "Bearer "+token), conn
}

func (n *node) call(token string, body api.RequestBody) error {
	ctx, conn := n.dialGRPC(token)
	defer conn.Close()
	r, err := rpc.NewBrokerClient(conn).Call(ctx, api.NewRequest(body))
	if r.GetError() != nil {
		return r.Error
	}
	return err
}

func (n *node) ours(token func() string) *client.Client {
	credentials := oauth.Must(n.files.ClientCredentials())
	credentials.Token = func(context.Context) (string, error) { return token(), nil }
	c := oauth.Must(client.New(client.Config{Bootstrap: []string{n.address}, Credentials: credentials}))
	n.t.Cleanup(func() { c.Close(n.ctx) })
	return c
}

func (n *node) franz(token func() string) *kgo.Client {
	c := oauth.Must(kgo.NewClient(kgo.SeedBrokers(n.address), kgo.DialTLSConfig(oauth.Must(rpc.ClientTLS(n.files))), kgo.DisableClientMetrics(),
		kgo.SASL(bearer.Oauth(func(context.Context) (bearer.Auth, error) {
			return bearer.Auth{Token: token(), Extensions: map[string]string{"logicalCluster": "a"}}, nil
		}))))
	n.t.Cleanup(c.Close)
	return c
}

// wire speaks Kafka's protocol, in versions without tagged fields.
type wire struct{ net.Conn }

func (n *node) dialKafka() wire {
	conn := oauth.Must(tls.Dial("tcp", n.address, oauth.Must(rpc.ClientTLS(n.files))))
	context.AfterFunc(n.ctx, func() { conn.Close() })
	return wire{conn}
}

func (w wire) ask(q kmsg.Request) (kmsg.Response, error) {
	_, unsent := w.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1))
	var head struct{ Size, Correlation int32 }
	if errors.Join(unsent, binary.Read(w, binary.BigEndian, &head)) != nil {
		return nil, errors.New("closed")
	}
	body, r := make([]byte, head.Size-4), q.ResponseKind()
	_, err := io.ReadFull(w, body)
	return r, errors.Join(err, r.ReadFrom(body))
}

// logIn requires a lifetime after a success, and the exchange of RFC 7628 before a refusal.
func (w wire) logIn(token string) error {
	oauth.Must(w.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: session.OAuthBearer}))
	step := func(message []byte) *kmsg.SASLAuthenticateResponse {
		return oauth.Must(w.ask(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message})).(*kmsg.SASLAuthenticateResponse)
	}
	switch r := step(session.BearerMessage(token)); {
	case r.SessionLifetimeMillis > 0:
		return nil
	case r.ErrorCode != 0 || string(r.SASLAuthBytes) != `{"status":"invalid_token"}`:
		return fmt.Errorf("unexpected answer %+v", r)
	}
	r := step([]byte{1})
	return fmt.Errorf("%w %s", kerr.ErrorForCode(r.ErrorCode), *r.ErrorMessage)
}

func errorOf[T any](_ T, err error) error { return err }

// wantRefusal repeats a login that fails for another reason, because a slow lookup of the keys decides nothing.
func (n *node) wantRefusal(why string, logIn func() error) {
	err := logIn()
	for tries := 1; tries < 10 && err != nil && !strings.Contains(err.Error(), why); tries++ {
		err = logIn()
	}
	n.want(err, why)
}

// register sends a schema to the node's registry.
func (n *node) register(token string) error {
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: oauth.Must(rpc.ClientTLS(n.files)), DisableKeepAlives: true}}
	url := "https://" + n.registry + "/subjects/t-value/versions"
	q := oauth.Must(http.NewRequestWithContext(n.ctx, http.MethodPost, url, strings.NewReader(`{"schema":"\"int\""}`)))
	q.Header.Set("Authorization", "Bearer "+token)
	r, err := web.Do(q)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	var refusal struct{ Message string }
	if err := json.NewDecoder(r.Body).Decode(&refusal); err != nil || r.StatusCode == http.StatusOK {
		return err
	}
	return fmt.Errorf("%s: %s", r.Status, refusal.Message)
}

func TestRegistryTakesTokens(t *testing.T) {
	n := startNode(t)
	n.want(n.register(n.signer.Token(admin)), success)
	n.want(n.register(n.signer.Token(oauth.Claims{"sub": "alice"})), "403")
}

func TestBadTokensGetNothing(t *testing.T) {
	n := startNode(t)
	var all sync.WaitGroup
	for token, why := range n.signer.BadTokens() {
		source := func() string { return token }
		all.Go(func() { n.wantRefusal(why, func() error { return n.call(token, &api.MetadataRequest{}) }) })
		all.Go(func() { n.wantRefusal(why, func() error { return n.register(token) }) })
		all.Go(func() { n.wantRefusal(why, func() error { return errorOf(n.ours(source).Metadata(n.ctx)) }) })
		all.Go(func() { n.wantRefusal(why, func() error { return n.franz(source).Ping(n.ctx) }) })
	}
	all.Wait()
}

// Kafka's protocol creates the ACL, and gRPC uses it.
func TestAnACLForAGroup(t *testing.T) {
	n := startNode(t)
	w, create := n.dialKafka(), &kmsg.CreateACLsRequest{Version: 1, Creations: []kmsg.CreateACLsRequestCreation{{
		Principal: "Group:shop", Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow,
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
	}}}
	n.want(w.logIn(n.signer.Token(admin)), success)
	n.want(errorOf(w.ask(create)), success)
	n.want(n.call(n.signer.Token(oauth.Claims{"groups": []string{"web", "shop"}}), produce(1)), success)
	n.want(n.call(n.signer.Token(oauth.Claims{"sub": "shop", "groups": []string{"web"}}), produce(1)), "User:shop is not allowed")
}

func TestWhatATokenMayDo(t *testing.T) {
	n := startNode(t)
	ann, super := n.signer.Token(nil), n.signer.Token(admin)
	n.want(n.call(ann, produce(1)), "User:ann is not allowed")
	n.want(n.call(super, &api.CreateAclsRequest{Acls: []*api.Acl{{
		Principal: "User:ann", Operation: api.Acl_WRITE, Resource: api.Acl_TOPIC, Name: "t", Pattern: api.Acl_LITERAL, Permission: api.Acl_ALLOW,
	}}}), success)
	n.want(n.call(ann, produce(500<<10)), success) // more than a connection may send before a login
	n.want(n.call(super, &api.JoinRequest{}), "only nodes")
	ctx, conn := n.dialGRPC(super)
	exchange := oauth.Must(rpc.NewPeerClient(conn).Exchange(ctx))
	n.want(exchange.Send(&rpc.Frames{From: n.address}), success)
	n.want(errorOf(exchange.Recv()), "only nodes")

	w := n.dialKafka()
	n.want(w.logIn(super), success)
	n.want(w.logIn(super), success)
	n.want(w.logIn(ann), "another principal")
	n.want(errorOf(w.ask(&kmsg.MetadataRequest{Version: 4})), "closed")
}

// shortLived returns a token of admin for at most so many seconds.
func shortLived(s oauth.Signer, seconds int64) string {
	return s.Token(oauth.Claims{"sub": "admin", "exp": time.Now().Unix() + seconds})
}

// openSessions logs in on a link and three Kafka connections, with the shortest token that the machine is fast enough for.
func (n *node) openSessions() (token string, link rpc.Broker_LinkClient, wires [3]wire) {
	seconds := int64(1)
	n.await(func() bool {
		seconds += 2
		wires = [3]wire{n.dialKafka(), n.dialKafka(), n.dialKafka()}
		token = shortLived(n.signer, seconds)
		ctx, conn := n.dialGRPC(token)
		link = oauth.Must(rpc.NewBrokerClient(conn).Link(ctx))
		unsent := link.Send(&rpc.Requests{Requests: []*api.Request{api.NewRequest(&api.MetadataRequest{})}})
		r, err := link.Recv()
		return errors.Join(unsent, err, wires[0].logIn(token), wires[1].logIn(token), wires[2].logIn(token)) == nil && r.Responses[0].Error == nil
	})
	return token, link, wires
}

func TestSessionsEndWithTheirToken(t *testing.T) {
	n := startNode(t)
	token, link, wires := n.openSessions()
	idle, late, waiting := wires[0], wires[1], wires[2]
	fetch := &api.FetchRequest{Topic: &api.TopicRef{Name: "t"}, Offset: 1, MaxBytes: 1000, MaxWaitMs: 30_000}
	var fetches sync.WaitGroup
	fetches.Go(func() { n.want(n.call(token, fetch), "has expired") })
	fetches.Go(func() {
		n.want(errorOf(waiting.ask(&kmsg.FetchRequest{Version: 4, ReplicaID: -1, MinBytes: 1, MaxBytes: 1000, MaxWaitMillis: 30_000,
			Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 1, PartitionMaxBytes: 1000}}}},
		})), "closed")
	})
	_ = link.Send(&rpc.Requests{Requests: []*api.Request{api.NewRequest(fetch)}}) // the link may have ended already
	if r, err := link.Recv(); status.Code(err) != codes.Unauthenticated {
		t.Errorf("the link gives %v, %v", r, err)
	}
	n.want(n.call(n.signer.Token(admin), produce(1)), success)
	fetches.Wait()
	n.want(errorOf(idle.ask(&kmsg.ApiVersionsRequest{})), "closed")
	n.want(late.logIn(n.signer.Token(admin)), success) // as Java does on a connection that was idle
	n.want(errorOf(late.ask(&kmsg.MetadataRequest{Version: 4})), success)
}

// wantSuccess repeats a call only if a new token has expired on its way to the login, as on a busy machine.
func (n *node) wantSuccess(call func() error) {
	n.t.Helper()
	var err error
	n.await(func() bool {
		err = call()
		return !strings.Contains(fmt.Sprint(err), "has expired; get a new one")
	})
	n.want(err, success)
}

func TestClientsGoOnAcrossExpiryAndRotation(t *testing.T) {
	n, second := startNode(t), oauth.NewSigner("second")
	var signer atomic.Pointer[oauth.Signer]
	signer.Store(&n.signer)
	source := func() string { return shortLived(*signer.Load(), 4) }
	ours, franz := n.ours(source), n.franz(source)
	work := func(length time.Duration) {
		for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			n.wantSuccess(func() error { return errorOf(ours.Metadata(n.ctx)) })
			n.wantSuccess(func() error { return franz.ProduceSync(n.ctx, &kgo.Record{Topic: "t"}).FirstErr() })
		}
	}
	work(time.Second)
	n.published.Store(new(oauth.JWKS(n.signer, second)))
	signer.Store(&second)
	work(4 * time.Second)
}
