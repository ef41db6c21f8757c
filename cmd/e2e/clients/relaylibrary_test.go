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

// relayLibrary is a library that has a relay.
type relayLibrary struct {
	name, version string
	// command lacks only the mode.
	command []string
	modes   []mode
	// idempotent says that the library's producer is so by default. Its relay sets sendHeader.
	idempotent bool
	// commitsAsNoMember says that a transaction's offsets name no member. So an expelled member can commit
	// until its successor takes the transactional id.
	commitsAsNoMember bool
}

var (
	allModes     = []mode{plain, classicGroup, kip848Group, transactions}
	classicModes = []mode{plain, classicGroup, transactions}
)

func goRelayLibraries(t *testing.T) []relayLibrary {
	library := func(owner, name string, modes []mode) relayLibrary {
		version := printedBy(t, []string{"go"}, "list", "-m", "-f={{.Version}}", "github.com/"+owner+"/"+name)
		return relayLibrary{
			name: name, version: strings.TrimPrefix(version, "v"), modes: modes,
			command: []string{"env", relayVariable + "=" + name, os.Args[0]}, idempotent: libraries[name].idempotent(),
		}
	}
	return []relayLibrary{
		library("twmb", "franz-go", allModes),
		library("IBM", "sarama", classicModes),
		library("segmentio", "kafka-go", []mode{plain, classicGroup}),
	}
}

func installedRelayLibraries(t *testing.T) []relayLibrary {
	python := []string{"env", "PYTHONPATH=" + installed(t, "python"), "python3", "-uB"}
	node := []string{"env", "NODE_PATH=" + installed(t, "node_modules"), "node"}
	return []relayLibrary{{
		name: "librdkafka", version: printedBy(t, python, "-c", "import confluent_kafka as k; print(k.libversion()[0])"),
		command: append(python, "testdata/relay_confluent.py"), modes: allModes,
	}, {
		name: "kafka-python", version: printedBy(t, python, "-c", "import kafka; print(kafka.__version__)"),
		command: append(python, "testdata/relay_kafka_python.py"), modes: classicModes, idempotent: true,
	}, {
		name: "KafkaJS", version: printedBy(t, node, "-p", "require('kafkajs/package.json').version"),
		command: append(node, "testdata/relay.js"), modes: classicModes, commitsAsNoMember: true,
	}, javaRelayLibrary(t)}
}

// javaRelayLibrary compiles the relay. Its class path has only the client and a logger, for a quick start.
func javaRelayLibrary(t *testing.T) relayLibrary {
	l, folder := relayLibrary{name: "Java", modes: allModes, idempotent: true}, t.TempDir()
	classpath := folder
	for _, jar := range filepath.SplitList(newJava(t).classpath) {
		name := strings.TrimSuffix(filepath.Base(jar), ".jar")
		if version, isClient := strings.CutPrefix(name, "kafka-clients-"); isClient {
			l.version, classpath = version, classpath+":"+jar
		} else if strings.HasPrefix(name, "slf4j-") {
			classpath += ":" + jar
		}
	}
	processtest.Must(t, exec.Command("javac", "-proc:none", "-cp", classpath, "-d", folder, "testdata/Relay.java"), "")
	l.command = slices.Concat([]string{"java"}, jvm, []string{"-XX:-UsePerfData", "-cp", classpath, "Relay"})
	return l
}

func printedBy(t *testing.T, command []string, args ...string) string {
	t.Helper()
	return strings.TrimSpace(processtest.Must(t, exec.Command(command[0], slices.Concat(command[1:], args)...), ""))
}
