package embed_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// Each start takes other ports, and asks for other partitions. The records stay, and the topic never shrinks.
func TestDataIsKept(t *testing.T) {
	data := filepath.Join(t.TempDir(), "new", "folder")
	for run, partitions := range []struct{ asked, want int32 }{{2, 2}, {2, 2}, {3, 3}, {1, 3}} {
		retention := fmt.Sprint(1_000_000 + run)
		c := embed.Run(t, embed.Config{
			Data:         data,
			Topics:       map[string]int32{"t": partitions.asked},
			TopicConfigs: map[string]map[string]string{"t": {"retention.ms": retention}},
		})
		cl := connect(t, c.Bootstrap()...)
		topic := describe(t, cl, "t")
		if got := int32(len(topic.GetPartitions())); got != partitions.want || configOf(topic, "retention.ms") != retention {
			t.Errorf("run %d: want %d partitions and retention.ms=%s: %v", run, partitions.want, retention, topic)
		}
		if offset, err := cl.Produce(t.Context(), "t", 0, client.Record{Value: []byte("v")}); err != nil || offset != int64(run) {
			t.Errorf("run %d: the record has offset %d, %v", run, offset, err)
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUnfitData(t *testing.T) {
	data := t.TempDir()
	c := embed.Run(t, embed.Config{Nodes: 2, Data: data})
	expectRefusal(t, embed.Config{Nodes: 2, Data: data}, "another process is using it")
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, embed.Config{Nodes: 1, Data: data}, "has the data of 2 nodes, not of 1")
	expectRefusal(t, embed.Config{Nodes: 3, Data: data}, "has the data of 2 nodes, not of 3")
	expectRefusal(t, embed.Config{Data: filepath.Join(data, "node-1")}, "belongs to a single node")
	embed.Run(t, embed.Config{Nodes: 2, Data: data})
}

func TestFailedStartDoesNotFixTheNumberOfNodes(t *testing.T) {
	data := t.TempDir()
	expectRefusal(t, embed.Config{Nodes: 3, Data: data, Listen: takenPort(t)}, "another process is using the port")
	embed.Run(t, embed.Config{Nodes: 1, Data: data})
	if _, err := os.Stat(filepath.Join(data, "node-3")); err == nil {
		t.Error("the folder of a third node is left")
	}
}

func TestRemovedNodeStaysOut(t *testing.T) {
	cfg := embed.Config{Nodes: 4, Data: t.TempDir()}
	c := embed.Run(t, cfg)
	cl := connect(t, c.Node(1).Address())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cl.RemoveNode(ctx, 4); err != nil {
		t.Fatal(err)
	}
	for members := 4; members > 3; time.Sleep(10 * time.Millisecond) {
		m, err := cl.Metadata(ctx)
		if err != nil {
			t.Fatal(err)
		}
		members = len(m.GetNodes())
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	c = embed.Run(t, cfg)
	if c.Node(4).Running() {
		t.Error("the removed node runs")
	}
}

func expectRefusal(t *testing.T, cfg embed.Config, says string) {
	t.Helper()
	c, err := embed.Start(cfg)
	if err == nil {
		c.Close()
	}
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("the start ends with %v, want %q", err, says)
	}
}

func describe(t *testing.T, cl *client.Client, topic string) *api.TopicInfo {
	t.Helper()
	m, err := cl.Metadata(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	return m.GetTopics()[0]
}

func configOf(topic *api.TopicInfo, name string) string {
	for _, c := range topic.GetConfigs() {
		if c.GetName() == name {
			return c.GetValue()
		}
	}
	return ""
}

func TestJournalsInAFolderOfTheirOwn(t *testing.T) {
	cfg := embed.Config{Data: t.TempDir(), Journal: t.TempDir(), Topics: map[string]int32{"t": 1}}
	for run := range int64(2) {
		c := embed.Run(t, cfg)
		offset, err := connect(t, c.Bootstrap()...).Produce(t.Context(), "t", 0, client.Record{Value: []byte("v")})
		if err != nil || offset != run {
			t.Errorf("run %d: the record has offset %d, %v", run, offset, err)
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(cfg.Journal, "node-3", "journal", "00")); err != nil {
		t.Error(err)
	}
	expectRefusal(t, embed.Config{Data: cfg.Data}, "its journal is kept in another folder")
	expectRefusal(t, embed.Config{Journal: cfg.Journal}, "set Data too")
}
