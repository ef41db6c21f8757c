package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A live application follows docs/guides/moving-from-kafka.md from Kafka to three nodes, and back.
func TestMovingFromKafka(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fillKafka()
	var billed, mirrored, mirroredBack orderReader
	member := kgo.ConsumerGroup("billing")
	stopProducer, stopConsumer := m.produce(m.kafka), m.consume(m.kafka, &billed, member)
	m.awaitOffsets(m.kafka, 500)

	m.shell() // settings
	m.shell() // users
	mirror := m.startMirror()
	m.awaitTopic()
	m.consume(m.reprise, &mirrored)
	m.awaitRead(&mirrored, 1)
	m.restartLeader(func() { m.awaitRead(&mirrored, 200) })

	m.awaitOffsets(m.reprise, 200)
	t.Log(m.shell())
	stopConsumer()
	m.awaitRead(&mirrored, 200)
	// Without the mirrored offsets, this consumer would skip what was sent while it was stopped.
	stopConsumer = m.consume(m.reprise, &billed, member, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	m.awaitRead(&billed, 200)
	stopProducer()
	m.awaitRead(&mirrored, 0)
	m.stopMirror(mirror)
	moved := m.sent.Load()
	t.Logf("%d orders have moved, and %d were read twice", moved*partitions, billed.repeated.Load())

	mirror = m.startMirror()
	for p := range partitions {
		awaitLogged(t, mirror, fmt.Sprint("Resetting offset for partition orders-", p))
	}
	stopProducer = m.produce(m.reprise)
	m.awaitOffsets(m.kafka, moved+200)
	stopConsumer()
	m.consume(m.kafka, &billed, member)
	m.consume(m.kafka, &mirroredBack)
	m.awaitRead(&billed, 200)
	stopProducer()
	m.awaitRead(&mirroredBack, 0)
	m.stopMirror(mirror)
	// MirrorMaker may repeat a few records, but must not copy the old ones back.
	if n := mirroredBack.repeated.Load(); n >= moved || len(m.blocks) > 0 {
		t.Errorf("Kafka has %d orders twice, and these blocks of the page have not run: %q", n, m.blocks)
	}
}

// move has the two clusters, and an operator who follows the page.
type move struct {
	orderBook
	java           java
	nodes          *processtest.Cluster
	kafka, reprise site
	// folder is the operator's. blocks has the page's code blocks that have yet to be used.
	folder string
	blocks []string
}

func newMove(t *testing.T) *move {
	const password = "THE_PASSWORD"
	m := &move{java: newJava(t), nodes: newCluster(t, processtest.PasswordSetup(t)), folder: t.TempDir()}
	brokers := m.java.startKafka(t)
	m.t, m.kafka = t, site{kgo.SeedBrokers(brokers...)}
	m.reprise = site{kgo.SeedBrokers(m.nodes.Addresses()...), kgo.SASL(scram.Auth{User: "billing", Pass: password}.AsSha512Mechanism())}
	m.write("billing.password", password)
	m.write("mirror.password", password)
	m.write("admin.password", m.nodes.Setup.Password)

	page, err := os.ReadFile("../../../docs/guides/moving-from-kafka.md")
	check(t, err)
	here := strings.NewReplacer("kafka1:9092", brokers[0], "node1:9092,node2:9092,node3:9092", m.nodes.Bootstrap())
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		m.blocks = append(m.blocks, here.Replace(block[1]))
	}
	return m
}

func (m *move) write(name, text string) {
	check(m.t, os.WriteFile(filepath.Join(m.folder, name), []byte(text), 0o600))
}

func (m *move) nextBlock() (block string) {
	if len(m.blocks) == 0 {
		m.t.Fatal("the page has no further code block")
	}
	block, m.blocks = m.blocks[0], m.blocks[1:]
	return block
}

// shell runs the next block as the super user.
func (m *move) shell() string {
	c := exec.Command("sh", "-ec", `reprise() { "$PROGRAM" "$@"; }; `+m.nextBlock())
	c.Dir, c.Env = m.folder, append(os.Environ(), "PROGRAM="+processtest.Reprise.Path(m.t),
		"REPRISE_BOOTSTRAP="+m.nodes.Bootstrap(), "REPRISE_USER="+m.nodes.Setup.User, "REPRISE_PASSWORD_FILE=admin.password")
	return processtest.Must(m.t, c, "")
}

// startMirror takes two blocks: MirrorMaker's properties, and its command.
func (m *move) startMirror() *processtest.Process {
	text := m.nextBlock()
	file, ok := strings.CutPrefix(strings.TrimSpace(m.nextBlock()), "connect-mirror-maker.sh ")
	if !ok {
		m.t.Fatalf("%q does not start MirrorMaker", file)
	}
	m.write(file, text)
	return start(m.t, file, m.java.command("connect.mirror.MirrorMaker", filepath.Join(m.folder, file)))
}

// stopMirror also looks for refused topics, configs and ACLs, which MirrorMaker only logs.
func (m *move) stopMirror(p *processtest.Process) {
	refusals := regexp.MustCompile(`(AuthorizationException|InvalidConfigurationException|InvalidRequestException|UnsupportedVersionException).*`)
	if found := refusals.FindString(p.Printed()); found != "" {
		m.t.Errorf("MirrorMaker has logged %s", found)
	}
	p.Terminate()
}

// fillKafka creates the topic, with a config, an ACL and an aborted record.
func (m *move) fillKafka() {
	admin, ctx := kadm.NewClient(m.kafka.connect(m.t)), m.t.Context()
	_, err := admin.CreateTopic(ctx, partitions, 3, map[string]*string{"retention.bytes": new("123456789")}, "orders")
	check(m.t, err)
	_, err = admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:auditor").Topics("orders").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	check(m.t, err)
	m.abort(m.kafka)
}

// awaitTopic waits for the copy of the topic, with its config and ACL and the cluster's retention.
func (m *move) awaitTopic() {
	awaitLong(m.t, func() error {
		out := m.nodes.Attempt("topic", "config", "orders").Output + m.nodes.Command("acl", "list")
		for _, want := range []string{`retention.bytes +123456789`, `(?m)^retention.ms +604800000`, `User:auditor`} {
			if !regexp.MustCompile(want).MatchString(out) {
				return fmt.Errorf("configs and ACLs lack %s:\n%s", want, out)
			}
		}
		return nil
	})
}

// restartLeader kills the leader of a partition of orders, and starts it again after meanwhile.
func (m *move) restartLeader(meanwhile func()) {
	leader := m.nodes.Metadata("orders").Topics[0].Partitions[0].Leader
	node := m.nodes.Nodes[max(0, slices.IndexFunc(m.nodes.Nodes, func(n *processtest.Node) bool { return n.ID == leader }))]
	node.Process.Kill()
	meanwhile()
	m.nodes.Serve(node)
	m.nodes.AwaitCaughtUp(node)
}

// awaitOffsets waits until the group's offset in each partition has reached a bound.
func (m *move) awaitOffsets(at site, least int64) {
	m.t.Helper()
	admin := kadm.NewClient(at.connect(m.t))
	awaitLong(m.t, func() error {
		offsets, err := admin.FetchOffsets(m.t.Context(), "billing")
		for p := range int32(partitions) {
			if got := offsets["orders"][p].At; err == nil && got < least {
				return fmt.Errorf("the group is at offset %d of partition %d, want %d", got, p, least)
			}
		}
		return err
	})
}

// awaitLong is processtest.Await for MirrorMaker, whose timers take minutes.
func awaitLong(t *testing.T, done func() error) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(time.Second) {
		err := done()
		if err == nil {
			return
		}
		if t.Failed() || time.Since(begun) > 5*processtest.Patience {
			t.Fatal(err)
		}
	}
}
