package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// onThreeNodes starts a cluster, and returns its addresses and a function that runs a command on it. The
// function checks whether the command warns of two replicas, and returns its output.
func onThreeNodes(t *testing.T) ([]string, func(warns bool, args ...string) string) {
	nodes := embed.Run(t, embed.Config{}).Bootstrap()
	return nodes, func(warns bool, args ...string) string {
		t.Helper()
		got := call(t.Context(), strings.NewReader(""), append(args, "--bootstrap", strings.Join(nodes, ","))...)
		if got.code != 0 || strings.Contains(got.says, "warning: a partition with 2 replicas") != warns {
			t.Fatalf("%q should warn: %t; got %+v", args, warns, got)
		}
		return got.stdout
	}
}

func TestFragileTopicsAreNamed(t *testing.T) {
	_, run := onThreeNodes(t)
	run(false, "topic", "create", "one", "--replicas", "1")
	run(true, "topic", "create", "two", "--replicas", "2")
	run(true, "topic", "config", "two", "--set", "replication.factor=2")
	run(false, "topic", "create", "three")
	run(false, "topic", "create", "partly", "--partitions", "2")
	run(true, "cluster", "move", "--topic", "partly", "--partition", "1", "--from", "3")
	var v clusterView
	if err := json.Unmarshal([]byte(run(false, "cluster", "status", "--json")), &v); err != nil || fmt.Sprint(v.Placement.Fragile) != "[one partly two]" {
		t.Errorf("%v, %+v", err, v.Placement)
	}
	if out := run(false, "cluster", "status"); !strings.Contains(out, "offline, wholly or in part: one, partly, two;") {
		t.Errorf("status printed\n%s", out)
	}
}

// Topic "waiting" is created while a node is drained, so it waits for a third replica until that node is removed.
func TestRemovalNamesTheTopicsThatStopWaiting(t *testing.T) {
	nodes, run := onThreeNodes(t)
	run(false, "cluster", "config", "--set", "cluster.size=3")
	run(false, "cluster", "drain", "--node", "3")
	run(false, "topic", "create", "single", "--replicas", "1")
	bootstrap := "--bootstrap=" + strings.Join(nodes, ",")
	if got := call(t.Context(), nil, "topic", "create", "waiting", bootstrap); got.code != 0 {
		t.Fatalf("%+v", got)
	}

	got := call(t.Context(), nil, "cluster", "remove", "--node", "3", bootstrap)
	if got.code != 0 || !strings.Contains(got.says, "no longer wait for a missing replica: waiting;") {
		t.Errorf("the removal gives %+v", got)
	}
}

func TestRestoreKeepsTheSpareAndNoThrottle(t *testing.T) {
	nodes, run := onThreeNodes(t)
	cl, err := client.New(client.Config{Bootstrap: nodes})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close(t.Context())
	throttle := map[string]string{"leader.replication.throttled.replicas": "*"}
	if err := cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1, Replicas: 2, Spare: true, Configs: throttle}); err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	run(false, "backup", folder)
	run(false, "restore", folder, "--topic", "t", "--as", "u")
	if out := run(false, "topic", "describe", "u"); !strings.Contains(out, "shown 2 of the 3") || strings.Contains(out, "throttled") {
		t.Errorf("the restored topic is\n%s", out)
	}
}
