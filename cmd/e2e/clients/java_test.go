package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

func TestJava(t *testing.T) {
	j := newJava(t)
	codecs := map[string]string{"classic": "snappy", "consumer": "lz4"}
	withEachGroupProtocol(t, func(t *testing.T, protocol string) { runScenario(t, j.driver(protocol, codecs[protocol])) })
}

// An operator's session with the scripts of Kafka's bin folder. Many of them end with exit code 0
// after an error, so their output is checked.
func TestJavaAdminTools(t *testing.T) {
	t.Parallel()
	j, c := newJava(t), newCluster(t, processtest.Setup{})
	run := func(class, args, want string) {
		t.Helper()
		out := processtest.Must(t, j.tool(class, c.Bootstrap(), strings.Fields(args)...), "")
		if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Errorf("%s %s printed\n%swant %q", class, args, out, want)
		}
	}
	const groups = "consumer.group.ConsumerGroupCommand"
	run("TopicCommand", "--create --topic t --partitions 2 --config retention.ms=3600000", "Created topic t")
	run("TopicCommand", "--describe --topic t", "PartitionCount: 2 ReplicationFactor: 3")
	processtest.Must(t, c.CommandOf(processtest.Reprise, "produce", "--topic", "t", "--partition", "0"), "one\ntwo\nthree\n")
	run(groups, "--reset-offsets --group g --topic t:0 --to-offset 1 --execute", "g t 0 1")
	run(groups, "--describe --group g", "g t 0 1 3 2")
	run(groups, "--delete --group g", "was successful")
	run("LogDirsCommand", "--describe --topic-list t", `"partition":"t-1"`)
}

// java runs Kafka's programs.
type java struct{ classpath string }

func newJava(t *testing.T) java {
	t.Helper()
	classpath, err := os.ReadFile(installed(t, "classpath"))
	check(t, err)
	return java{string(classpath)}
}

// jvm has the flags that set a JVM up for a quick start.
var jvm = []string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.showDateTime=true"}

// command returns a command for a class under org.apache.kafka.
func (j java) command(class string, args ...string) *exec.Cmd {
	c := exec.Command("java", slices.Concat(jvm, []string{"org.apache.kafka." + class}, args)...)
	c.Env = append(os.Environ(), "CLASSPATH="+j.classpath)
	return c
}

func (j java) tool(class, bootstrap string, args ...string) *exec.Cmd {
	return j.command("tools."+class, append(args, "--bootstrap-server", bootstrap)...)
}

func (j java) driver(protocol, codec string) driver {
	return driver{
		produce: func(bootstrap string) *exec.Cmd {
			return j.tool("ConsoleProducer", bootstrap, "--topic", topic, "--compression-codec", codec,
				"--reader-property", "parse.key=true", "--reader-property", "parse.headers=true")
		},
		consume: func(bootstrap string) *exec.Cmd {
			return j.consumer("ConsoleConsumer", bootstrap, "--from-beginning", "--command-property", "group.protocol="+protocol)
		},
		work: func(bootstrap string) *exec.Cmd { return j.consumer("ConsoleShareConsumer", bootstrap) },
		seek: func(bootstrap, timestamp string) *exec.Cmd {
			return j.tool("GetOffsetShell", bootstrap, "--topic", topic, "--time", timestamp)
		},
		consoleLine: headerKey + ":" + headerValue + "\t%s\t%s\n",
		idempotent:  true,
	}
}

// consumer returns a console consumer that prints whole records.
func (j java) consumer(class, bootstrap string, args ...string) *exec.Cmd {
	for _, field := range []string{"timestamp", "partition", "offset", "headers", "key"} {
		args = append(args, "--formatter-property", "print."+field+"=true")
	}
	return j.tool("consumer."+class, bootstrap, append(args, "--topic", topic, "--group", group)...)
}

// properties writes a configuration for a client of the cluster, and returns the file's path.
func properties(c *processtest.Cluster, lines ...string) string {
	path := filepath.Join(c.T.TempDir(), "client.properties")
	check(c.T, os.WriteFile(path, []byte("bootstrap.servers="+c.Bootstrap()+"\n"+strings.Join(lines, "\n")), 0o600))
	return path
}
