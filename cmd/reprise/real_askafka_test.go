//go:build linux

package main_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// kafkaContainer is the command of the development image, run without Docker.
type kafkaContainer struct {
	*processtest.Process
	t                    *testing.T
	id                   int
	data                 string
	peers, inside, outer string
	variables            []string
}

// kafkaContainers returns containers with the given roles, and ids from 1. None is started.
func kafkaContainers(t *testing.T, roles ...string) []*kafkaContainer {
	return kafkaContainersFrom(t, 1, roles...)
}

// kafkaContainersFrom is like kafkaContainers, with another first id.
func kafkaContainersFrom(t *testing.T, first int, roles ...string) (all []*kafkaContainer) {
	var voters []string
	for i, role := range roles {
		c := &kafkaContainer{t: t, id: first + i, data: t.TempDir()}
		c.peers = processtest.FreeAddress(t)
		c.inside = processtest.FreeAddress(t)
		c.outer = processtest.FreeAddress(t)
		listeners := []string{"OUTER://" + c.outer, "PLAINTEXT://" + c.inside, "CONTROLLER://" + c.peers}
		if i%2 == 1 {
			slices.Reverse(listeners)
		}
		if strings.Contains(role, "controller") {
			voters = append(voters, fmt.Sprint(c.id, "@", c.peers))
		}
		c.variables = []string{
			fmt.Sprint("KAFKA_NODE_ID=", c.id), "KAFKA_PROCESS_ROLES=" + role, "KAFKA_LOG_DIRS=" + c.data,
			"KAFKA_LISTENERS=" + strings.Join(listeners, ","), "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=OUTER:PLAINTEXT",
			"REPRISE_SCHEMA_REGISTRY=127.0.0.1:0",
		}
		all = append(all, c)
	}
	for _, c := range all {
		c.variables = append(c.variables, "KAFKA_CONTROLLER_QUORUM_VOTERS="+strings.Join(voters, ","))
	}
	return all
}

func (c *kafkaContainer) start(variables ...string) {
	command := reprise.Command(c.t, "serve-as-kafka")
	command.Env = slices.Concat(c.variables, variables)
	c.Process = processtest.Launch(c.t, filepath.Join(c.t.TempDir(), "log"), command)
}

func (c *kafkaContainer) awaitPrinted(part string) {
	c.t.Helper()
	processtest.Await(c.t, part, func() error {
		if !strings.Contains(c.Printed(), part) {
			return errors.New(c.Printed())
		}
		return nil
	})
}

func (c *kafkaContainer) awaitReady() { c.awaitPrinted("Transitioning from RECOVERY to RUNNING") }

// kafkaAdmin returns a Kafka client as soon as a port is open, like a script that waits with nc -z.
func kafkaAdmin(t *testing.T, address string) *kadm.Client {
	processtest.Await(t, "the port", func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.RequestTimeoutOverhead(processtest.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func wantDefaultShape(t *testing.T, admin *kadm.Client, topic string, partitions int32, replicas int16) {
	t.Helper()
	created, err := admin.CreateTopic(t.Context(), -1, -1, nil, topic)
	if err != nil || created.NumPartitions != partitions || created.ReplicationFactor != replicas {
		t.Fatalf("%+v, %v; want %d partitions with %d replicas", created, err, partitions, replicas)
	}
}

// awaitBrokers waits until a client is told exactly these brokers, as ID@HOST:PORT.
func awaitBrokers(t *testing.T, admin *kadm.Client, want ...string) {
	t.Helper()
	processtest.Await(t, fmt.Sprint("the brokers ", want), func() error {
		brokers, err := admin.ListBrokers(t.Context())
		var got []string
		for _, b := range brokers {
			got = append(got, fmt.Sprintf("%d@%s:%d", b.NodeID, b.Host, b.Port))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("%v, %v", got, err)
		}
		return nil
	})
}

func TestRealAsKafkaRestarts(t *testing.T) {
	t.Parallel()
	c := kafkaContainers(t, "broker,controller")[0]
	c.start("KAFKA_NUM_PARTITIONS=4", "KAFKA_SSL_KEY_PASSWORD=hunter2")
	wantDefaultShape(t, kafkaAdmin(t, c.outer), "first", 4, 1)
	reprise.Run(t, "", "produce", "--bootstrap", c.inside, "--topic", "first", "kept")
	if code := c.Terminate(); code != 0 || !strings.Contains(c.Printed(), "KAFKA_SSL_KEY_PASSWORD") || strings.Contains(c.Printed(), "hunter2") {
		t.Errorf("want exit code 0, and the ignored variable without its value; got %d:\n%s", code, c.Printed())
	}

	c.start()
	wantDefaultShape(t, kafkaAdmin(t, c.outer), "second", 1, 1)
	if out := reprise.Run(t, "", "consume", "--bootstrap", c.inside, "--topic", "first", "--until-end"); out.Output != "kept\n" {
		t.Errorf("%+v", out)
	}
}

func TestRealAsKafkaThreeVoters(t *testing.T) {
	t.Parallel()
	all := kafkaContainers(t, "broker,controller", "broker,controller", "broker,controller")
	for _, c := range slices.Backward(all) {
		c.start()
	}
	wantDefaultShape(t, kafkaAdmin(t, all[0].outer), "early", 1, 3)
	var inside, outer []string
	for _, c := range all {
		c.awaitReady()
		inside = append(inside, fmt.Sprint(c.id, "@", c.inside))
		outer = append(outer, fmt.Sprint(c.id, "@", c.outer))
	}
	awaitBrokers(t, kafkaAdmin(t, all[1].inside), inside...)
	awaitBrokers(t, kafkaAdmin(t, all[2].outer), outer...)
}

// The founder loses its volume, and follows the advice of its log: it takes over the replicas of the node that it was.
func TestRealAsKafkaReplacesALostNode(t *testing.T) {
	t.Parallel()
	const replace = "REPRISE_EMPTY_FOLDER=replace"
	all := kafkaContainers(t, "broker,controller", "broker,controller", "broker,controller")
	for _, c := range all {
		c.start(replace)
	}
	admin := kafkaAdmin(t, all[1].outer)
	wantDefaultShape(t, admin, "early", 1, 3)
	for _, c := range all {
		c.awaitReady()
	}

	all[0].Terminate()
	if err := os.RemoveAll(all[0].data); err != nil {
		t.Fatal(err)
	}
	all[0].start()
	if code := all[0].Wait(); code != 1 || !strings.Contains(all[0].Printed(), "--empty-folder replace") {
		t.Fatalf("exit code %d:\n%s", code, all[0].Printed())
	}
	all[0].start(replace)
	processtest.Await(t, "the return of the lost replica", func() error {
		topics, err := admin.ListTopics(t.Context())
		if err != nil {
			return err
		}
		p := topics["early"].Partitions[0]
		if len(p.Replicas) != 3 || !slices.Equal(slices.Sorted(slices.Values(p.ISR)), []int32{1, 2, 3}) {
			return fmt.Errorf("the partition is %+v", p)
		}
		return nil
	})
}

func TestRealAsKafkaSeparateController(t *testing.T) {
	t.Parallel()
	all := kafkaContainers(t, "controller", "broker", "broker")
	for _, c := range all[:2] {
		c.start()
	}
	admin := kafkaAdmin(t, all[1].inside)
	wantDefaultShape(t, admin, "early", 1, 1)
	awaitBrokers(t, admin, "2@"+all[1].inside)
	if topics, err := admin.ListTopics(t.Context()); !slices.Equal(topics["early"].Partitions[0].Replicas, []int32{2}) {
		t.Errorf("want a replica on the broker: %+v, %v", topics, err)
	}

	// The drained controller has given up its vote for good, so a late broker must not wait for a third.
	all[2].start()
	all[2].awaitReady()
	if strings.Contains(all[2].Printed(), "incomplete cluster") {
		t.Error(all[2].Printed())
	}
}

func TestRealAsKafkaStopsWhileItWaits(t *testing.T) {
	t.Parallel()
	all := kafkaContainers(t, "broker,controller", "broker,controller", "broker,controller")
	// The first waits for the other voters, and the second for the first.
	for _, c := range all[:2] {
		c.start()
		c.awaitPrinted("the node waits to join")
		if code := c.Terminate(); code != 0 {
			t.Errorf("exit code %d:\n%s", code, c.Printed())
		}
	}
}

func TestRealAsKafkaRefusesSecurity(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("\ufeffauthorizer.class.name=A\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for variable, name := range map[string]string{
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=OUTER:SSL": "OUTER:SSL",
		"REPRISE_AUTH=true": "REPRISE_AUTH",
		"REPRISE_PROPERTIES=" + file + ".missing," + file: "authorizer.class.name",
	} {
		c := kafkaContainers(t, "broker,controller")[0]
		c.start(variable)
		if code := c.Wait(); code != 2 || !strings.Contains(c.Printed(), name) {
			t.Errorf("%s: exit code %d:\n%s", variable, code, c.Printed())
		}
	}
}
