package client_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/embed"
)

// logText is a log that tests read while it is written.
type logText struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logText) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *logText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await waits until the log contains all the given texts.
func (l *logText) await(ctx context.Context, t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		for !strings.Contains(l.String(), text) {
			if ctx.Err() != nil {
				t.Fatalf("the log does not say %q:\n%s", text, l)
			}
			time.Sleep(time.Millisecond)
		}
	}
}

// An outage of all nodes is logged in few lines, which name the node and the cause. The end of the
// outage is logged, too.
func TestLogOfAnOutage(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 1}})
	ctx := within(t, time.Minute)
	var text logText
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap(), Logger: slog.New(slog.NewTextHandler(&text, nil))})
	if _, err := c.Produce(ctx, "t", 0, client.Record{Value: []byte("secret")}); err != nil {
		t.Fatal(err)
	}
	if text.String() != "" {
		t.Errorf("without trouble the log says\n%s", &text)
	}
	cluster.Node(1).Kill()
	sent := c.ProduceAsync(ctx, client.Idempotent, "t", 0, client.Record{Value: []byte("secret")})
	text.await(ctx, t, "a node cannot be reached", "refused", cluster.Node(1).Address(), "no node answers")
	if err := cluster.Node(1).Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := sent.Wait(ctx); err != nil {
		t.Error(err)
	}
	text.await(ctx, t, "a node is reached again", "nodes answer again")
	if all := text.String(); strings.Count(all, "\n") > 4 || strings.Contains(all, "secret") {
		t.Errorf("the log says\n%s", all)
	}
}

func TestLogOfAFullBuffer(t *testing.T) {
	k := newCluster(t)
	var text logText
	c := k.client(client.Config{Buffer: 100, Logger: slog.New(slog.NewTextHandler(&text, nil))})
	ctx := within(t, time.Minute)
	for range 20 {
		c.ProduceAsync(ctx, client.Idempotent, "t", 0, record("1234567890"))
	}
	text.await(ctx, t, "the buffer is full")
}

func TestLogOfAMember(t *testing.T) {
	cluster := embed.Run(t, embed.Config{Nodes: 1, Topics: map[string]int32{"t": 12}})
	ctx := within(t, time.Minute)
	var text logText
	c := connect(t, client.Config{Bootstrap: cluster.Bootstrap(), Logger: slog.New(slog.NewTextHandler(&text, nil))})
	for range 2 { // the second member finds committed offsets, and gets all partitions at once
		started := 0
		polling, stop := context.WithCancel(ctx)
		s, err := c.Subscribe(ctx, client.SubscribeOptions{
			Group: "g", Topics: []string{"t"}, Assigned: func(list []client.AssignedPartition) {
				if started += len(list); started == 12 {
					stop()
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Poll(polling); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if err := s.Close(ctx); err != nil {
			t.Error(err)
		}
	}
	text.await(ctx, t, `"a member got partitions" group=g partitions="t/0 t/1`, "and 2 more", "a member gives partitions up")
}

// The test sums the records, bytes and connections that the hooks report. The totals must be right
// even though one produce fails and another is still unanswered at Close.
func TestHooks(t *testing.T) {
	k := newCluster(t)
	var mu sync.Mutex
	count := map[string]int{}
	add := func(what string, n int) {
		mu.Lock()
		defer mu.Unlock()
		count[what] += n
	}
	c := k.client(client.Config{Hooks: client.Hooks{
		Produced: func(e client.ProduceEvent) {
			add("produced "+e.Code.String(), e.Records)
			add("bytes", e.Bytes)
		},
		Consumed:     func(e client.ConsumeEvent) { add("consumed", e.Records) },
		Requested:    func(e client.RequestEvent) { add(e.Request, 1) },
		Buffered:     func(bytes int) { add("buffered", bytes); add("enough", max(bytes, 0)) },
		Connected:    func(string) { add("connected", 1); add("ever", 1) },
		Disconnected: func(string) { add("connected", -1) },
	}})
	ctx := within(t, time.Minute)
	if _, err := c.ProduceAll(ctx, "t", record("12345"), client.Record{Key: []byte("k"), Value: []byte("1234")}); err != nil {
		t.Fatal(err)
	}
	for p := range int32(3) {
		if _, err := c.Fetch(ctx, "t", p, 0, client.FetchOptions{}); err != nil {
			t.Error(err)
		}
	}
	if _, err := c.Produce(ctx, "unknown", client.AnyPartition, record("1")); err == nil {
		t.Error("a topic that does not exist took a record")
	}
	k.mute.Store(true)
	c.ProduceAsync(ctx, client.Idempotent, "t", 0, record("x"))
	soon, stop := context.WithTimeout(ctx, 50*time.Millisecond)
	defer stop()
	if err := c.Close(soon); err == nil {
		t.Error("Close says nothing of the record without an answer")
	}
	mu.Lock()
	defer mu.Unlock()
	for what, want := range map[string]int{
		"produced OK": 2, "bytes": 11, "produced UNKNOWN_TOPIC_OR_PARTITION": 1, "consumed": 2, "fetch": 3, "buffered": 0, "connected": 0,
	} {
		if count[what] != want {
			t.Errorf("%s: %d, not %d", what, count[what], want)
		}
	}
	if count["produce"] == 0 || count["enough"] == 0 || count["ever"] == 0 {
		t.Errorf("%v", count)
	}
}

func TestBadBootstrap(t *testing.T) {
	for _, bad := range [][]string{nil, {""}, {"localhost"}, {"http://localhost:9001"}, {"::1:9001"}} {
		if c, err := client.New(client.Config{Bootstrap: bad}); err == nil || !strings.Contains(err.Error(), "HOST:PORT") {
			t.Errorf("%q: %v, %v", bad, c, err)
		}
	}
	good := newCluster(t).Bootstrap()[0]
	c := connect(t, client.Config{Bootstrap: []string{"localhost", " " + good + " "}})
	if _, err := c.Produce(within(t, time.Minute), "t", 0, record("1")); err != nil {
		t.Errorf("with one good address: %v", err)
	}
}
