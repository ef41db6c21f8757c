package devimage_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const ready = "Reprise is ready at "

func TestTestcontainers(t *testing.T) {
	needImage(t)
	for version, profiles := range map[string][]string{"1": {"--activate-profiles", "1"}, "2": nil} {
		t.Run(version, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "classpath")
			run(t, "mvn", append(profiles, "--quiet", "--batch-mode", "--file", "testdata/pom.xml", "-Dmdep.outputFile="+file,
				"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath")...)
			classpath, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			wantIn(t, run(t, "java", "-cp", string(classpath), "testdata/Substitute.java", *image), "\nconsumed hello\n")
		})
	}
}

// Testcontainers' command may find its script while Docker is still writing it. Here the script is busy once.
func TestBusyStartScript(t *testing.T) {
	needImage(t)
	const command = `script=/tmp/testcontainers_start.sh
		[ -f $script ] || { exec 3>$script; printf '#!/bin/bash\necho it runs\n' >&3; chmod +x $script; }
		$script`
	out := run(t, "docker", "run", "--rm", "--pull", "never", *image, "sh", "-c", command)
	wantIn(t, out, "it runs\n")
}

func TestOneBroker(t *testing.T) {
	const bootstrap = "localhost:29092"
	p := up(t, "one-broker")
	produce(t, bootstrap, "a", "b", "c")
	wantConsumed(t, bootstrap, "a", "b", "c")
	wantCluster(t, bootstrap, []string{"1@" + bootstrap}, 3, 1)
	wantIn(t, p.do("logs"), "KAFKA_HEAP_OPTS,KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR")

	// Docker would end a container that ignores SIGTERM with the code 137.
	p.do("stop")
	wantIn(t, p.do("ps", "--all", "--format", "code {{.ExitCode}}"), "code 0")
	p.do("down")
	p.do("up", "--wait", "--pull", "never")
	wantConsumed(t, bootstrap, "a", "b", "c")
}

func TestTwoListeners(t *testing.T) {
	const bootstrap = "localhost:29093"
	p := up(t, "two-listeners")
	wantIn(t, p.do("run", "--rm", "--no-TTY", "init"), "kafka:19092 (id: 1 rack: null) -> (")
	produce(t, bootstrap, "from outside")
	wantConsumed(t, bootstrap, "from inside", "from outside")
	wantCluster(t, bootstrap, []string{"1@" + bootstrap}, 2, 1)
}

func TestThreeBrokers(t *testing.T) {
	p := up(t, "three-brokers")
	produce(t, "localhost:29102", "a", "b", "c")
	wantConsumed(t, "localhost:29103", "a", "b", "c")
	wantCluster(t, "localhost:29101", []string{"1@localhost:29101", "2@localhost:29102", "3@localhost:29103"}, 3, 3)

	p.do("kill", "kafka-1")
	produce(t, "localhost:29102", "d", "e", "f")
	p.do("up", "--wait", "--pull", "never")
	wantConsumed(t, "localhost:29101", "a", "b", "c", "d", "e", "f")
}

func TestSeparateController(t *testing.T) {
	p := up(t, "controller")
	await(t, func() error {
		if logs := p.do("logs"); strings.Count(logs, ready) < 3 {
			return fmt.Errorf("not all containers are ready:\n%s", logs)
		}
		return nil
	})
	produce(t, "localhost:29112", "a", "b", "c")
	wantConsumed(t, "localhost:29113", "a", "b", "c")
	wantCluster(t, "localhost:29112", []string{"2@localhost:29112", "3@localhost:29113"}, 3, 2)
}

// A service of a CI job has no command, and may have no variables.
func TestService(t *testing.T) {
	needImage(t)
	name := fmt.Sprint("reprise-service-", os.Getpid())
	t.Cleanup(func() { run(t, "docker", "rm", "--force", "--volumes", name) })
	run(t, "docker", "run", "--detach", "--pull", "never", "--name", name, *image)
	out := run(t, "docker", "exec", name, "bash", "-ec", `
		echo hello | kafka-console-producer.sh --bootstrap-server localhost:9092 --topic orders
		kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic orders --from-beginning --max-messages 1
		wget -q -O - --header 'Content-Type: application/json' --post-data '{"schema": "\"string\""}' http://127.0.0.1:8081/subjects/orders-value/versions`)
	wantIn(t, out, "hello\n")
	wantIn(t, out, `"id":1`)
	wantIn(t, run(t, "docker", "logs", name), ready+"PLAINTEXT://localhost:9092")
}

func TestSecurityIsRefused(t *testing.T) {
	needImage(t)
	out, err := attempt("docker", "run", "--rm", "--pull", "never", "--env", "KAFKA_LISTENERS=SASL_SSL://:9092", *image)
	if err == nil {
		t.Errorf("the container has ended with the code 0")
	}
	wantIn(t, out, "KAFKA_LISTENERS: listener SASL_SSL asks for security")
}
