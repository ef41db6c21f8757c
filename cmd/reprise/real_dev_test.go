//go:build linux

package main_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// This is a new user's first minute. "reprise dev" starts a cluster, and the commands that it
// prints work unchanged. This is so even if the default address is taken.
func TestRealDev(t *testing.T) {
	tryDev(t, false)
	other, err := net.Listen("tcp", processtest.DefaultAddress)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	tryDev(t, true)
}

// A script starts "reprise dev" in the background, and creates a topic as soon as the port is open.
func TestRealDevAnswersOnceWhole(t *testing.T) {
	reprise.Start(t, filepath.Join(t.TempDir(), "dev.log"), "dev")
	processtest.Await(t, "the port", func() error {
		conn, err := net.Dial("tcp", processtest.DefaultAddress)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if out := reprise.Run(t, "", "topic", "create", "early", "--replicas", "3", "--timeout", processtest.Patience.String()); out.Code != 0 {
		t.Errorf("exit code %d:\n%s", out.Code, out.Errors)
	}
}

// tryDev runs "reprise dev", and then the example commands that it prints. Pass named = true if the
// default address is taken; the examples must then export REPRISE_BOOTSTRAP.
func tryDev(t *testing.T, named bool) {
	t.Helper()
	cluster := reprise.Start(t, filepath.Join(t.TempDir(), "dev.log"), "dev")
	var commands string
	processtest.Await(t, "the commands", func() error {
		_, printed, _ := strings.Cut(cluster.Printed(), "In another terminal:\n")
		if !strings.HasSuffix(printed, "cluster status\n") {
			return errors.New(cluster.Printed())
		}
		commands = printed
		return nil
	})
	if strings.Contains(commands, "export REPRISE_BOOTSTRAP=") != named || strings.Contains(commands, "--bootstrap") {
		t.Errorf("the commands are\n%s", commands)
	}
	out := processtest.Run(t, exec.Command("sh", "-ec", commands), "")
	if out.Code != 0 || !strings.Contains(out.Output, "\n1000\n") || !strings.Contains(out.Output, "orders") {
		t.Errorf("exit code %d:\n%s%s", out.Code, out.Output, out.Errors)
	}
	if code := cluster.Terminate(); code != 0 {
		t.Errorf("it ends with exit code %d:\n%s", code, cluster.Printed())
	}
}

// A test run uses every feature once. That takes little disk space, and leaves nothing behind.
func TestRealDevForTests(t *testing.T) {
	readyFile := filepath.Join(t.TempDir(), "ready.json")
	must(t, os.WriteFile(readyFile, []byte("of a killed run"), 0o600))
	dev := startDev(t, "--topic", "orders:4", "--ready-file", readyFile)

	var inFile devCluster
	text, err := os.ReadFile(readyFile)
	must(t, errors.Join(err, json.Unmarshal(text, &inFile)))
	if inFile.Bootstrap != dev.Bootstrap || dev.Nodes != 3 || dev.PID != dev.command.Process.Pid {
		t.Errorf("the ready line is %+v, and the file has %s", dev, text)
	}
	for _, use := range firstUses {
		use.try(t, dev)
	}
	if bytes := folderBytes(t, dev.Data); bytes > 16<<20 {
		t.Errorf("the data has %d bytes", bytes)
	}

	dev.stop(t)
	for _, path := range []string{dev.Data, readyFile} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left: %v", path, err)
		}
	}
}

// A record that is larger than the whole journal outlasts kill -9. The settings come from variables and a file.
func TestRealDevKeepsData(t *testing.T) {
	settings := filepath.Join(t.TempDir(), "dev.yaml")
	must(t, os.WriteFile(settings, []byte("topic: [orders, 'users:2:cleanup.policy=compact,delete']\n"), 0o600))
	t.Setenv("REPRISE_DEV_DATA", t.TempDir())
	t.Setenv("REPRISE_DEV_SET", "message.max.bytes=10000000 log.cleanup.policy=delete")
	t.Setenv("REPRISE_LISTEN", "a variable of serve")
	large := rand.Text() + strings.Repeat("x", 6<<20)

	first := startDev(t, "--config", settings)
	first.produce(t, "orders", []byte(large), kgo.ProducerBatchMaxBytes(8<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must(t, first.command.Process.Kill())
	_ = first.command.Wait() // it reports the signal

	second := startDev(t, "--config", settings)
	second.expectRecord(t, large, kgo.ConsumeTopics("orders"))
	if out := reprise.Run(t, "", "topic", "config", "users", "--bootstrap", second.Bootstrap); !strings.Contains(out.Output, "compact,delete") {
		t.Errorf("the configs of users are\n%s%s", out.Output, out.Errors)
	}
}

// A Kafka client gets no error for a topic that it creates by asking, so it need not pause and ask again.
func TestRealDevDescribesNewTopic(t *testing.T) {
	startDev(t, "--nodes", "1").withClient(t, func(ctx context.Context, cl *kgo.Client) {
		q := kmsg.NewPtrMetadataRequest()
		q.AllowAutoTopicCreation = true
		q.Topics = []kmsg.MetadataRequestTopic{{Topic: new("unheard-of")}}
		answer, err := q.RequestWith(ctx, cl)
		must(t, err)
		if topic := answer.Topics[0]; topic.ErrorCode != 0 || len(topic.Partitions) != 1 {
			t.Errorf("the topic is %+v", topic)
		}
	})
}

func TestRealDevRegistryPort(t *testing.T) {
	free := processtest.FreeAddress(t)
	_, port, _ := net.SplitHostPort(free)
	if dev := startDev(t, "--nodes", "1", "--registry-port", port); dev.Registry != "http://"+free {
		t.Errorf("the registry is at %q, want port %s", dev.Registry, port)
	}
	out := reprise.Run(t, "", "dev", "--nodes", "1", "--port", "0", "--registry-port", port)
	if out.Code != 1 || !strings.Contains(out.Errors, "is not available") || out.Output != "" {
		t.Errorf("with the port taken: %+v", out)
	}
	if dev := startDev(t, "--nodes", "1", "--no-registry"); dev.Registry != "" {
		t.Errorf("with --no-registry, the registry is at %s", dev.Registry)
	}
}
