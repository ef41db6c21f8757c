package server_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/recovery"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
)

// auditLines returns the lines of the audit log so far, from their event on.
func (w *monitoredProcess) auditLines() (list []string) {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	for line := range strings.Lines(w.log.text.String()) {
		if _, rest, ok := strings.Cut(strings.TrimSpace(line), " msg=audit "); ok {
			list = append(list, rest)
		}
	}
	return list
}

// audited waits for lines that match the patterns, in which * is any text. It returns how many match the last.
func (w *monitoredProcess) audited(patterns ...string) (count int) {
	w.t.Helper()
	for _, pattern := range patterns {
		re := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*"))
		for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
			count = len(slices.DeleteFunc(w.auditLines(), func(line string) bool { return !re.MatchString(line) }))
			if count > 0 {
				break
			}
			if time.Now().After(deadline) {
				w.t.Fatalf("no line is like %s:\n%s", pattern, strings.Join(w.auditLines(), "\n"))
			}
		}
	}
	return count
}

// auditedOnce is audited for lines that must not be repeated. The lines keep their order, so it makes one more
// change, and waits for that.
func (n *registryNode) auditedOnce(patterns ...string) {
	n.t.Helper()
	mark := fmt.Sprint("mark", len(n.auditLines()))
	_ = n.admin.DeleteUser(n.t.Context(), mark) // there is no such user
	n.audited("user:" + mark + " ")
	for _, pattern := range patterns {
		if count := n.audited(pattern); count != 1 {
			n.t.Errorf("%d lines are like %s:\n%s", count, pattern, strings.Join(n.auditLines(), "\n"))
		}
	}
}

func (n *registryNode) hides(secrets ...string) {
	n.t.Helper()
	for _, secret := range secrets {
		if n.log.has(secret) {
			n.t.Errorf("the log has %q:\n%s", secret, strings.Join(n.auditLines(), "\n"))
		}
	}
}

// kafka returns a client of Kafka's protocol, which makes each request once.
func (n *registryNode) kafka(options ...kgo.Opt) *kgo.Client {
	config, err := rpc.ClientTLS(rpc.TLS{CA: n.files.CA})
	succeed(n.t, err)
	common := []kgo.Opt{kgo.SeedBrokers(n.s.Address()), kgo.DialTLSConfig(config), kgo.ClientID("app"), kgo.RequestRetries(0)}
	cl, err := kgo.NewClient(append(common, options...)...)
	succeed(n.t, err)
	n.t.Cleanup(cl.Close)
	return cl
}

func as(user string) kgo.Opt { return kgo.SASL(scram.Auth{User: user, Pass: user}.AsSha512Mechanism()) }

func (n *registryNode) dialGRPC(files rpc.TLS) *grpc.ClientConn {
	config, err := rpc.ClientTLS(files)
	succeed(n.t, err)
	conn, err := grpc.NewClient(n.s.Address(), grpc.WithTransportCredentials(credentials.NewTLS(config)))
	succeed(n.t, err)
	n.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestLoginsAreAudited(t *testing.T) {
	n := startSecureRegistry(t)
	ctx := t.Context()
	succeed(t, n.kafka(as("alice")).Ping(ctx))
	for _, options := range [][]kgo.Opt{
		{kgo.SASL(plain.Auth{User: "alice", Pass: "wrong-guess"}.AsMechanism())},
		{as("typed-password")},
		{},
	} {
		if _, err := kadm.NewClient(n.kafka(options...)).ListTopics(ctx); err == nil {
			t.Error("a client is let in")
		}
	}
	n.audited(
		"event=login outcome=ok principal=*CN=node* mechanism=certificate address=127.0.0.1:* listener="+n.s.Address()+" protocol=grpc",
		"event=login outcome=ok principal=User:alice mechanism=SCRAM-SHA-512 * protocol=kafka",
		"event=login outcome=failed principal=User:alice mechanism=PLAIN * protocol=kafka",
		"event=login outcome=failed mechanism=SCRAM-SHA-512 * protocol=kafka *names no user that exists",
		"event=login outcome=failed mechanism=none * protocol=kafka",
	)

	for _, login := range []string{alice, alice, alice, "alice:wrong-guess", "typed-password:x", ""} {
		n.ask(login, "GET /subjects")
	}
	n.auditedOnce(
		"event=login outcome=ok principal=User:alice mechanism=PLAIN * listener="+n.s.SchemaRegistryAddress()+" protocol=http",
		"event=login outcome=failed principal=User:alice mechanism=PLAIN * protocol=http",
		"event=login outcome=failed mechanism=PLAIN * protocol=http",
		"event=login outcome=failed mechanism=none * protocol=http",
	)

	// The errors of these three are what the log has to tell.
	foreign, err := tlstest.New(t.TempDir())
	succeed(t, err)
	forged, err := foreign.Issue("forged")
	succeed(t, err)
	config, err := rpc.ClientTLS(rpc.TLS{CA: n.files.CA})
	succeed(t, err)
	certificate, err := tls.LoadX509KeyPair(forged.Cert, forged.Key)
	succeed(t, err)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil }
	_ = n.kafka(kgo.DialTLSConfig(config)).Ping(ctx)
	stranger := n.dialGRPC(rpc.TLS{CA: n.files.CA})
	_, _ = rpc.NewBrokerClient(stranger).Call(ctx, api.NewRequest(&api.MetadataRequest{}))
	peer, err := rpc.NewPeerClient(stranger).Exchange(ctx)
	succeed(t, err)
	succeed(t, peer.Send(&rpc.Frames{From: "127.0.0.1:1"}))
	n.audited(
		"event=login outcome=failed mechanism=certificate * protocol=tls *CN=forged",
		"event=login outcome=failed mechanism=none * protocol=grpc",
		"event=login outcome=failed address=* protocol=peer",
	)
	n.hides("wrong-guess", "typed-password")
}

func TestDenialsAreAudited(t *testing.T) {
	n := startSecureRegistry(t)
	ctx := t.Context()
	for _, topic := range []string{"hidden", "named", "by-id", "deleted-by-id"} {
		succeed(t, n.admin.CreateTopic(ctx, topic, client.TopicOptions{Partitions: 1}))
	}
	topics, err := kadm.NewClient(n.kafka(as("admin"))).ListTopics(ctx)
	succeed(t, err)

	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "named"}}
	node := n.kafka(as("alice")).SeedBrokers()[0]
	for _, q := range []kmsg.Request{
		&kmsg.MetadataRequest{},
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("named")}}},
		&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: topics["by-id"].ID}}},
		&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topics["deleted-by-id"].ID}}},
		&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"billing"}},
		&kmsg.ElectLeadersRequest{},
		&kmsg.ElectLeadersRequest{},
		configs,
	} {
		_, err := node.Request(ctx, q)
		succeed(t, err)
	}
	n.expect(admin, "POST /subjects/cards-value/versions "+intSchema, "200")
	n.expect(alice, "GET /subjects", "200 []")
	n.expect(alice, "GET /schemas/ids/1", "403")
	n.expect(alice, "DELETE /subjects/cards-value", "403")

	const denial = "event=denial outcome=denied principal=User:alice "
	n.auditedOnce(
		denial+"operation=DESCRIBE resource=topic:named * protocol=kafka request=Metadata client_id=app",
		denial+"operation=DESCRIBE resource=topic:by-id * request=Metadata",
		denial+"operation=DESCRIBE resource=topic:deleted-by-id * request=DeleteTopics",
		denial+"operation=DESCRIBE resource=group:billing * request=FindCoordinator",
		denial+"operation=DESCRIBE_CONFIGS resource=topic:named * request=DescribeConfigs",
		denial+`operation=DESCRIBE resource=topic:cards * protocol=http request="GET /schemas/ids/1"`,
		denial+"operation=DELETE resource=topic:cards * protocol=http",
	)
	if count := n.audited(denial + "operation=ALTER resource=cluster * request=ElectLeaders"); count != 2 {
		t.Errorf("two requests have %d lines", count)
	}
	if slices.ContainsFunc(n.auditLines(), regexp.MustCompile(`event=denial.*(hidden|GET /subjects)`).MatchString) {
		t.Errorf("a list counts as a denial:\n%s", strings.Join(n.auditLines(), "\n"))
	}
}

func TestKafkasChangesAreAudited(t *testing.T) {
	n := startSecureRegistry(t)
	ctx := t.Context()
	succeed(t, n.admin.AlterSettings(ctx, client.SettingsChange{Set: map[string]string{"auto.create.topics.enable": "true"}}))
	cl := n.kafka(as("admin"))
	adm := kadm.NewClient(cl)
	done := func(_ any, err error) { t.Helper(); succeed(t, err) }
	set := func(name, value string) []kadm.AlterConfig { return []kadm.AlterConfig{{Name: name, Value: &value}} }
	var start kadm.Offsets
	start.AddOffset("orders", 0, 0, -1)

	done(adm.CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": new("60000")}, "orders"))
	done(adm.ValidateCreateTopics(ctx, 1, 1, nil, "only-validated"))
	done(adm.UpdatePartitions(ctx, 2, "orders"))
	done(adm.AlterTopicConfigs(ctx, set("segment.ms", "70000"), "orders"))
	done(adm.AlterTopicConfigs(ctx, set("sasl.jaas.config", "jaas-secret"), "orders"))
	done(adm.AlterBrokerConfigs(ctx, set("ssl.key.password", "key-secret")))
	done(adm.DeleteRecords(ctx, start))
	done(adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"orders": {0: {}}}))
	done(adm.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"orders": {1: {1}}}))
	done(adm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "bob-secret"}}))
	acls := kadm.NewACLs().Allow("User:bob").AllowHosts().Topics("orders").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	done(adm.CreateACLs(ctx, acls))
	done(adm.DeleteACLs(ctx, acls))
	done(adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1024}},
	}}))
	done(adm.CommitOffsets(ctx, "billing", start))
	done(adm.DeleteOffsets(ctx, "billing", kadm.TopicsSet{"orders": {1: {}}}))
	done(adm.DeleteGroup(ctx, "billing"))
	done(adm.DeleteTopic(ctx, "orders"))
	done(cl.Request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("implied")}}, AllowAutoTopicCreation: true}))

	const ok, failed = "event=admin outcome=ok principal=User:admin action=", "event=admin outcome=failed principal=User:admin action="
	n.auditedOnce(
		"event=admin outcome=ok principal=*CN=node* action=alter_settings resource=cluster * protocol=grpc *auto.create.topics.enable=true",
		ok+"create_topic resource=topic:orders * protocol=kafka request=CreateTopics client_id=app details.partitions=1 *retention.ms=60000",
		ok+"add_partitions resource=topic:orders * details.partitions=2",
		ok+"alter_topic resource=topic:orders *segment.ms=70000",
		failed+"alter_topic resource=topic:orders * error=INVALID_CONFIG *sasl.jaas.config",
		ok+"delete_records resource=topic:orders * details.partition=0 details.before=0",
		failed+"elect_leader resource=topic:orders * error=ELECTION_NOT_NEEDED",
		ok+"reassign resource=topic:orders * details.partition=1",
		ok+"alter_credential resource=user:bob",
		ok+"create_acls resource=acl * details.principal=User:bob details.operation=READ",
		ok+"delete_acls resource=acl * details.principal=User:bob details.operation=READ",
		ok+"alter_quotas resource=quota * details.user=bob details.producer_byte_rate=1024",
		ok+"commit_offsets resource=group:billing *orders/0=0",
		ok+"delete_offsets resource=group:billing *orders/1",
		ok+"delete_group resource=group:billing",
		ok+"delete_topic resource=topic:orders",
		ok+"create_topic resource=topic:implied * request=Metadata",
	)
	n.hides("only-validated", "jaas-secret", "key-secret", "bob-secret")
	n.want(`reprise_audit_lines_dropped_total{event="admin"} 0`)
}

// An operator's tool sends the same requests for these changes as an application does for its everyday work.
func TestToolsAreToldFromApplications(t *testing.T) {
	n := startSecureRegistry(t)
	ctx := t.Context()
	succeed(t, n.admin.CreateTopic(ctx, "orders", client.TopicOptions{Partitions: 1}))
	producer := n.kafka(as("admin"), kgo.TransactionalID("payments"))
	succeed(t, producer.BeginTransaction())
	succeed(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
	succeed(t, producer.EndTransaction(ctx, kgo.TryCommit))
	consume := func(group string) *kgo.Client {
		consumer := n.kafka(as("admin"), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup(group))
		succeed(t, consumer.PollFetches(ctx).Err())
		succeed(t, consumer.CommitUncommittedOffsets(ctx))
		return consumer
	}
	succeed(t, consume("leaves").LeaveGroupContext(ctx))
	member, _ := consume("stays").GroupMetadata()

	tool := n.kafka(as("admin"), kgo.ClientID("tool"))
	for _, q := range []kmsg.Request{
		&kmsg.InitProducerIDRequest{TransactionalID: new("payments"), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1},
		&kmsg.LeaveGroupRequest{Group: "stays", Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}},
	} {
		_, err := tool.Request(ctx, q)
		succeed(t, err)
	}

	const ok = "event=admin outcome=ok principal=User:admin action="
	n.auditedOnce(
		ok+"fence_producer resource=transactional_id:payments * request=InitProducerID client_id=tool",
		ok+"remove_members resource=group:stays * client_id=tool *"+member,
	)
	if slices.ContainsFunc(n.auditLines(), regexp.MustCompile(`event=admin.*client_id=app`).MatchString) {
		t.Errorf("an application's work has a line:\n%s", strings.Join(n.auditLines(), "\n"))
	}
}

// startAudited starts a node without authentication. A new node founds a cluster unless it has others to join.
func startAudited(t *testing.T, folder string, join ...env.Endpoint) *monitoredProcess {
	w := &monitoredProcess{t: t}
	cfg := server.Config{
		Node: server.NodeConfig("v1"), Data: folder, Listen: "127.0.0.1:0",
		Log: slog.New(slog.DiscardHandler), Audit: slog.NewTextHandler(&w.log, nil),
	}
	cfg.Node.JournalFileBytes = 1 << 20
	cfg.Node.Init = len(join) == 0
	cfg.Node.Join = join
	s, err := server.Start(cfg)
	succeed(t, err)
	t.Cleanup(s.Kill)
	w.s = s
	w.awaitReadiness(http.StatusOK)
	return w
}

// Only the node that the client has asked writes a line. Neither the leader does, nor a node that lets another join.
func TestRelayedChangeHasOneLine(t *testing.T) {
	t.Parallel()
	nodes := []*monitoredProcess{startAudited(t, t.TempDir())}
	for range 2 {
		nodes = append(nodes, startAudited(t, t.TempDir(), env.Endpoint(nodes[0].s.Address())))
	}

	var want []string
	for i, node := range nodes {
		conn, err := net.Dial("tcp", node.s.Address())
		succeed(t, err)
		defer conn.Close()
		q := &kmsg.CreateTopicsRequest{Version: 4, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint("t", i), NumPartitions: 1, ReplicationFactor: 1}}}
		_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, q, 1))
		succeed(t, err)
		want = append(want, fmt.Sprintf("outcome=ok principal=User:ANONYMOUS action=create_topic resource=topic:t%d address=%s listener=%s ",
			i, conn.LocalAddr(), node.s.Address()))
		node.audited(want[i])
	}
	for i, node := range nodes {
		node.s.Kill() // this writes the lines that still wait
		if lines := node.auditLines(); len(lines) != 1 {
			t.Errorf("want only %s, got:\n%s", want[i], strings.Join(lines, "\n"))
		}
	}
}

func TestRecoveryIsAuditedAtTheNextStart(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	startAudited(t, folder).s.Kill()
	stopped, err := server.OpenStopped(server.Folders{Data: folder})
	succeed(t, err)
	found, err := stopped.Inspect(t.Context(), false)
	succeed(t, err)
	plan, err := recovery.NewPlan([]*recovery.Folder{found}, nil)
	succeed(t, err)
	succeed(t, stopped.Apply(t.Context(), plan))
	succeed(t, stopped.Close())

	first := startAudited(t, folder)
	first.audited("event=admin outcome=ok action=recover_cluster resource=cluster details.cluster=" + plan.Cluster + " details.recovered_at=2")
	first.s.Kill()
	second := startAudited(t, folder)
	second.s.Kill()
	if lines := second.auditLines(); len(lines) > 0 {
		t.Errorf("the second start has %q", lines)
	}
}

func TestRegistrysChangesAreAudited(t *testing.T) {
	n := startSecureRegistry(t)
	n.expect(admin, "POST /subjects/orders-value/versions "+intSchema, "200")
	n.expect(admin, "POST /subjects/orders-value/versions "+intSchema, "200")
	n.expect(admin, `POST /subjects/orders-value/versions {"schema":"\"boolean\""}`, "409")
	n.expect(admin, `PUT /config {"compatibility":"none"}`, "200")
	n.expect(admin, `PUT /mode/other {"mode":"READONLY"}`, "200")
	n.expect(admin, "DELETE /mode/other", "200")
	n.expect(admin, "DELETE /subjects/orders-value/versions/latest", "200")
	n.expect(admin, "DELETE /subjects/orders-value?permanent=true", "200")

	const ok = "event=admin outcome=ok principal=User:admin action="
	n.auditedOnce(
		ok+"register_schema resource=subject:orders-value * protocol=http * details.id=1 details.version=1",
		ok+"register_schema",
		"event=admin outcome=failed principal=User:admin action=register_schema * error=409",
		ok+"set_registry_config resource=registry * details.value=NONE",
		ok+"set_registry_mode resource=subject:other * details.value=READONLY",
		ok+"delete_registry_mode resource=subject:other",
		ok+"delete_schema resource=subject:orders-value * details.version=1",
		ok+"delete_subject resource=subject:orders-value * details.permanent=true",
	)
}

// A client leaves without its answers. Each topic that exists then has its line.
func TestChangesOfAClientThatHasGone(t *testing.T) {
	n := startSecureRegistry(t)
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	link, err := rpc.NewBrokerClient(n.dialGRPC(n.files)).Link(ctx)
	succeed(t, err)
	var batch rpc.Requests
	for i := range 30 {
		// All have the same id, which must not mix their outcomes up.
		batch.Requests = append(batch.Requests,
			api.NewRequest(&api.CreateTopicRequest{Name: fmt.Sprint("t", i), Partitions: 1}), api.NewRequest(&api.CreateTopicRequest{Name: "in valid"}))
	}
	succeed(t, link.Send(&batch))
	_, err = link.Recv()
	succeed(t, err)
	leave()
	for i := range 30 {
		n.audited(fmt.Sprintf("outcome=ok principal=*CN=node* action=create_topic resource=topic:t%d ", i))
	}
}
