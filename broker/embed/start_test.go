package embed_test

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/reprise-mq/reprise/broker"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// A client reaches the first node before the second one has started. It gets no answer until all
// have joined, so its topic has three replicas.
func TestEarlyClientWaitsForAllNodes(t *testing.T) {
	created := make(chan error, 1)
	var early *client.Client
	embed.Run(t, embed.Config{Node: func(number int, c *broker.Config) {
		if number != 2 {
			return
		}
		early = connect(t, string(c.Join[0]))
		go func() { created <- early.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1}) }()
		expectSilence(t, string(c.Join[0]))
	}})
	if err := <-created; err != nil {
		t.Fatal(err)
	}
	expectThreeReplicas(t, early, "t")
}

// After a restart the cluster still has all its members, so a topic gets three replicas even before
// the last node is back.
func TestRestartedClusterKeepsItsSize(t *testing.T) {
	c := embed.Run(t, embed.Config{})
	for _, n := range c.Nodes() {
		n.Kill()
	}
	if err := errors.Join(c.Node(1).Start(), c.Node(2).Start()); err != nil {
		t.Fatal(err)
	}
	cl := connect(t, c.Bootstrap()...)
	if err := cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	expectThreeReplicas(t, cl, "t")
}

// A *rapid.T has no temporary folder, so the data goes into the system's. It is removed after each case.
func TestRunWithRapid(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	expectFolders := func(want int) {
		if folders, err := os.ReadDir(temporary); err != nil || len(folders) != want {
			t.Errorf("the temporary folders are %v (%v), want %d", folders, err, want)
		}
	}
	oneCase := rapid.MakeFuzz(func(rt *rapid.T) {
		embed.Run(rt, embed.Config{Nodes: 1})
		expectFolders(1)
	})
	oneCase(t, nil)
	expectFolders(0)
}

func connect(t *testing.T, addresses ...string) *client.Client {
	t.Helper()
	cl, err := client.New(client.Config{Bootstrap: addresses})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close(context.Background()) })
	return cl
}

// expectSilence checks that a node does not answer the beginning of HTTP/2, as it otherwise does at once.
func expectSilence(t *testing.T, address string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("PRI ")); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if n, _ := conn.Read(make([]byte, 1)); n > 0 {
		t.Error("the first node answers before the others have joined")
	}
}

func expectThreeReplicas(t *testing.T, cl *client.Client, topic string) {
	t.Helper()
	m, err := cl.Metadata(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	if replicas := m.GetTopics()[0].GetPartitions()[0].GetReplicas(); len(replicas) != 3 {
		t.Errorf("the replicas are %v", replicas)
	}
}
