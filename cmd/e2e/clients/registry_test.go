package clients

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

const schemasTopic = "_schemas"

// Confluent's Python serializers in all formats, and Flink's Avro serializer on Confluent's Java client, write a
// new schema with each record while the leader of _schemas is killed. New processes then decode every record.
func TestSerializersSurviveAKill(t *testing.T) {
	t.Parallel()
	programs := evolvingPrograms(t)
	c := newCluster(t, processtest.Setup{Registry: true})
	var writers []*orderWriter
	for i, topic := range []string{"avro", "protobuf", "json", "java"} {
		c.Command("topic", "create", topic)
		// Each node is the first choice of some writer, so one of them has to fail over.
		command := programs("write", topic, c.Bootstrap(), strings.Join(c.RegistryURLs(i%3), ","))
		input, err := command.StdinPipe()
		check(t, err)
		writers = append(writers, &orderWriter{Process: start(t, topic, command), topic: topic, input: input})
	}
	writeOrders(t, writers, 5, func() {})
	victim := c.Leader(schemasTopic)
	writeOrders(t, writers, 10, func() {
		time.Sleep(30 * time.Millisecond) // so that requests are under way
		victim.Process.Kill()
	})
	writeOrders(t, writers, 3, func() {})

	// The victim comes last, because Python's client would pause at it for every request.
	urls := strings.Join(c.RegistryURLs((slices.Index(c.Nodes, victim)+1)%3), ",")
	owners := make(map[int]string)
	for _, w := range writers {
		topic := w.topic
		written := idsIn(w.Printed())
		read := idsIn(processtest.Must(t, programs("read", topic, c.Bootstrap(), urls), ""))
		if !slices.Equal(read, written) {
			t.Errorf("%s: the ids %v were written, and %v are read", topic, written, read)
		}
		for _, id := range read {
			if other, taken := owners[id]; taken {
				t.Errorf("%s and %s have got the id %d for different schemas", other, topic, id)
			}
			owners[id] = topic
		}
	}
}

// evolvingPrograms returns a function that makes the command of evolving.py, or of Evolving.java for the topic java.
func evolvingPrograms(t *testing.T) func(action, topic, bootstrap, urls string) *exec.Cmd {
	flink, err := os.ReadFile(installed(t, "registry-classpath"))
	check(t, err)
	classes := t.TempDir()
	classpath := strings.Join([]string{classes, newJava(t).classpath, string(flink)}, ":")
	processtest.Must(t, exec.Command("javac", "-proc:none", "-cp", classpath, "-d", classes, "testdata/Evolving.java"), "")
	return func(action, topic, bootstrap, urls string) *exec.Cmd {
		program := []string{"python3", "testdata/evolving.py"}
		if topic == "java" {
			program = slices.Concat([]string{"java"}, jvm, []string{"-cp", classpath, "Evolving"})
		}
		c := exec.Command(program[0], append(program[1:], action, topic, bootstrap, urls)...)
		c.Env = append(os.Environ(), "PYTHONPATH="+installed(t, "python"))
		return c
	}
}

// orderWriter is a program that writes an order for each line of its input.
type orderWriter struct {
	*processtest.Process
	topic string
	input io.Writer
	asked int
}

// writeOrders has each writer write further orders, calls meanwhile, and waits for the orders.
func writeOrders(t *testing.T, writers []*orderWriter, count int, meanwhile func()) {
	t.Helper()
	for _, w := range writers {
		w.asked += count
		_, err := io.WriteString(w.input, strings.Repeat("\n", count))
		check(t, err)
	}
	meanwhile()
	for _, w := range writers {
		awaitLong(t, func() error {
			if !w.Running() {
				t.Fatalf("the writer of %s has ended", w.topic)
			}
			if got := len(idsIn(w.Printed())); got < w.asked {
				return fmt.Errorf("%s: %d of %d orders are written", w.topic, got, w.asked)
			}
			return nil
		})
	}
}

// idsIn returns the ids of the orders 1, 2 and so on in a program's output, which may also have log lines.
func idsIn(output string) (ids []int) {
	for line := range strings.Lines(output) {
		var number, id int
		if _, err := fmt.Sscanf(line, "%d %d\n", &number, &id); err == nil && number == len(ids)+1 && strings.HasSuffix(line, "\n") {
			ids = append(ids, id)
		}
	}
	return ids
}

// Both ways of docs/guides/schemas.md bring the schemas of another registry, with their ids. A node stands in for
// that registry, on a topic with the records that Confluent's writes.
func TestMovingSchemas(t *testing.T) {
	t.Parallel()
	j := newJava(t)
	old := processtest.NewCluster(t, 1, processtest.Setup{Registry: true})
	fillLikeConfluent(t, old)

	t.Run("MirrorMaker", func(t *testing.T) {
		c := processtest.NewCluster(t, 1, processtest.Setup{Registry: true})
		path := filepath.Join(t.TempDir(), "mirror.properties")
		check(t, os.WriteFile(path, fmt.Appendf(nil, mirrorProperties, old.Bootstrap(), c.Bootstrap()), 0o600))
		mirror := start(t, "mirror", j.command("connect.mirror.MirrorMaker", path))
		awaitLong(t, func() error { return compareRegistries(old, c) })

		// The mode follows the schemas through the topic, and so shows that all have arrived.
		setMode(old, sr.ModeReadOnly)
		awaitLong(t, func() error { return compareRegistries(old, c) })
		mirror.Kill()
		setMode(old, sr.ModeReadWrite)
		setMode(c, sr.ModeReadWrite)
		wantNextID(t, c)
	})
	t.Run("import", func(t *testing.T) {
		c := processtest.NewCluster(t, 1, processtest.Setup{Registry: true})
		script := filepath.Join(examplesFolder, "registry", "copy_schemas.py")
		out := processtest.Must(t, exec.Command("python3", script, old.RegistryURLs(0)[0], c.RegistryURLs(0)[0]), "")
		if want := "copied 4 versions of 3 subjects\n"; out != want {
			t.Errorf("the script has printed %q, want %q", out, want)
		}
		check(t, compareRegistries(old, c))
		wantNextID(t, c)
	})
}

// mirrorProperties leaves the choice of topics to MirrorMaker's defaults. The replication factors are for single nodes.
const mirrorProperties = `clusters = kafka, reprise
kafka.bootstrap.servers = %s
reprise.bootstrap.servers = %s
kafka->reprise.enabled = true
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
replication.factor = 1
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
config.storage.replication.factor = 1
`

func fillLikeConfluent(t *testing.T, c *processtest.Cluster) {
	schema := func(subject string, version, id int, fields string) *kgo.Record {
		return kgo.KeyStringRecord(
			fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version),
			fmt.Sprintf(`{"subject":%q,"version":%d,"id":%d,%s}`, subject, version, id, fields))
	}
	const money = `"schemaType":"PROTOBUF","schema":"syntax = \"proto3\";\n\nmessage Money {\n  int64 cents = 1;\n}\n","deleted":false`
	const bill = `"schemaType":"PROTOBUF","references":[{"name":"shop/money.proto","subject":"shop/money.proto","version":1}],` +
		`"schema":"syntax = \"proto3\";\n\nimport \"shop/money.proto\";\n\nmessage Bill {\n  Money sum = 1;\n}\n","deleted":false`
	records := []*kgo.Record{
		{Key: []byte(`{"keytype":"NOOP","magic":0}`)},
		schema("orders-value", 1, 7, `"schema":"\"int\"","deleted":false`),
		kgo.KeyStringRecord(`{"keytype":"CONFIG","subject":"orders-value","magic":0}`, `{"compatibilityLevel":"NONE"}`),
		schema("orders-value", 2, 21, `"schema":"\"string\"","deleted":false`),
		schema("orders-value", 1, 7, `"schema":"\"int\"","deleted":true`),
		schema("shop/money.proto", 1, 40, money),
		schema("bills-value", 1, 41, bill),
	}
	cl := site{kgo.SeedBrokers(c.Addresses()...), kgo.DefaultProduceTopic(schemasTopic)}.connect(t)
	_, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, schemasTopic)
	check(t, err, cl.ProduceSync(t.Context(), records...).FirstErr())
}

// compareRegistries returns an error unless two clusters answer the same about schemas and configs.
func compareRegistries(old, c *processtest.Cluster) error {
	for _, path := range []string{"/schemas", "/schemas?deleted=true", "/schemas/ids/7", "/config/orders-value", "/mode"} {
		want := askRegistry(old, path)
		if got := askRegistry(c, path); got != want || !strings.HasPrefix(got, "200") {
			return fmt.Errorf("%s is %s, want %s", path, got, want)
		}
	}
	return nil
}

func askRegistry(c *processtest.Cluster, path string) string {
	r, err := http.Get(c.RegistryURLs(0)[0] + path)
	check(c.T, err)
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	check(c.T, err)
	return r.Status + " " + string(body)
}

func wantNextID(t *testing.T, c *processtest.Cluster) {
	t.Helper()
	got, err := registryOf(c).CreateSchema(t.Context(), "new-value", sr.Schema{Schema: `"double"`})
	if err != nil || got.ID != 42 {
		t.Errorf("the first new schema has got the id %d, %v; want 42", got.ID, err)
	}
}

func setMode(c *processtest.Cluster, mode sr.Mode) {
	check(c.T, registryOf(c).SetMode(c.T.Context(), mode)[0].Err)
}

func registryOf(c *processtest.Cluster) *sr.Client {
	cl, err := sr.NewClient(sr.URLs(c.RegistryURLs(0)...), sr.HTTPClient(http.DefaultClient))
	check(c.T, err)
	return cl
}
