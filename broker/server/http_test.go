package server_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/server"
)

// lines is a node's log, in which tests can search.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) has(part string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.text.String(), part)
}

// monitoredProcess has a one-node cluster, its log and its monitoring endpoints.
type monitoredProcess struct {
	t   *testing.T
	s   *server.Server
	log lines
}

func watch(t *testing.T, slow time.Duration) *monitoredProcess {
	w := &monitoredProcess{t: t}
	node := server.NodeConfig("v1")
	node.JournalFileBytes, node.Init = 1<<20, true
	s, err := server.Start(server.Config{
		Node: node, Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.NewTextHandler(&w.log, nil)), Slow: slow,
	})
	if err != nil {
		t.Fatal(err)
	}
	w.s = s
	t.Cleanup(s.Kill)
	return w
}

func (w *monitoredProcess) get(path string) (status int, body string) {
	r := httptest.NewRecorder()
	w.s.Handler().ServeHTTP(r, httptest.NewRequest(http.MethodGet, path, nil))
	return r.Code, r.Body.String()
}

func (w *monitoredProcess) want(metrics ...string) {
	w.t.Helper()
	_, body := w.get("/metrics")
	for _, m := range metrics {
		if !strings.Contains("\n"+body, "\n"+m) {
			w.t.Errorf("there is no metric %q in\n%s", m, body)
		}
	}
}

func (w *monitoredProcess) use(records int) {
	w.t.Helper()
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close(w.t.Context())
	if err := c.CreateTopic(w.t.Context(), "orders", client.TopicOptions{Partitions: 2}); err != nil {
		w.t.Fatal(err)
	}
	for i := range records {
		if _, err := c.Produce(w.t.Context(), "orders", 1, client.Record{Value: fmt.Append(nil, i)}); err != nil {
			w.t.Fatal(err)
		}
	}
	if _, err := c.Produce(w.t.Context(), "none", 0, client.Record{}); err == nil {
		w.t.Error("a topic that is not there takes a record")
	}
	w.awaitReadiness(http.StatusOK) // partition 0 may not exist yet
}

func TestLoopIsMeasured(t *testing.T) {
	w := watch(t, 0)
	w.use(1)
	_, body := w.get("/metrics")
	for _, metric := range []string{"\nreprise_loop_busy_seconds_total ", "\nreprise_loop_step_duration_seconds_sum "} {
		if _, value, found := strings.Cut(body, metric); !found || strings.HasPrefix(value, "0\n") {
			t.Errorf("%q is missing or 0", metric)
		}
	}
}

// The metrics report the node's activity and state.
func TestMetrics(t *testing.T) {
	w := watch(t, 0)
	w.use(7)
	w.want(
		`reprise_node_serves 1`, `reprise_meta_reachable 1`, `reprise_cluster_level `,
		`reprise_requests_total{code="OK",request="produce"} 7`,
		`reprise_requests_total{code="UNKNOWN_TOPIC_OR_PARTITION",request="metadata"} `,
		`reprise_request_duration_seconds_count{request="produce"} `,
		`reprise_disk_sync_duration_seconds_count `,
		`reprise_events_total{event="became leader"} 3`, // elections of the meta group and of two partitions
		`reprise_partition_leader{partition="1",topic="orders"} 1`,
		`reprise_partition_log_end_offset{partition="0",topic="orders"} 0`,
		`reprise_partition_log_end_offset{partition="1",topic="orders"} 7`,
		`reprise_partition_log_start_offset{partition="1",topic="orders"} 0`,
		`reprise_partition_unapplied_entries{partition="1",topic="orders"} 0`,
		`reprise_partition_follower_lag_entries{partition="1",topic="orders"} 0`,
		`reprise_partition_restoring{partition="1",topic="orders"} 0`,
		`go_goroutines `,
		`reprise_events_total{event="damaged segment found"} 0`,
		`reprise_requests_total{code="STORAGE_FULL",request="produce"} 0`,
	)
	w.want(fmt.Sprintf(`reprise_node_info{cluster=%q,node="1",version="v1"} 1`, w.cluster()))
	if w.log.has("slow request") {
		t.Error("a request is logged as slow, though none was to be")
	}
}

// An empty node has few series, and among them those whose first event an alert or the dashboard must see.
func TestMetricsOfEmptyNode(t *testing.T) {
	w := watch(t, 0)
	w.awaitReadiness(http.StatusOK)
	_, body := w.get("/metrics")
	if series := strings.Count(body, "\n") - strings.Count("\n"+body, "\n#"); series >= 1500 {
		t.Errorf("%d series, want fewer than 1,500", series)
	}
	zeros := []string{`reprise_request_duration_seconds_count{request="produce"} 0`}
	for _, kind := range api.RequestKinds() {
		zeros = append(zeros, fmt.Sprintf(`reprise_requests_total{code="OK",request=%q} 0`, kind),
			fmt.Sprintf(`reprise_requests_total{code="STORAGE_FULL",request=%q} 0`, kind))
	}
	for _, code := range api.Code_name {
		zeros = append(zeros, fmt.Sprintf(`reprise_requests_total{code=%q,request="produce"} 0`, code))
		if code != "OK" {
			zeros = append(zeros, fmt.Sprintf(`reprise_request_errors_total{code=%q} 0`, code))
		}
	}
	w.want(zeros...)

	w.use(0)
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}})
	succeed(t, err)
	defer c.Close(t.Context())
	if err := c.CreateTopic(t.Context(), "orders", client.TopicOptions{Partitions: 1}); err == nil {
		t.Fatal("a topic is created twice")
	}
	w.want(`reprise_request_errors_total{code="TOPIC_ALREADY_EXISTS"} 1`,
		`reprise_requests_total{code="TOPIC_ALREADY_EXISTS",request="create_topic"} 1`,
		`reprise_request_duration_seconds_count{request="create_topic"} `)
}

// The metrics report the consumer groups that the node coordinates.
func TestGroupMetrics(t *testing.T) {
	w := watch(t, 0)
	w.use(7)
	w.want(`reprise_groups{state="empty"} 0`, `reprise_groups{state="stable"} 0`, `reprise_groups{state="rebalancing"} 0`)
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	s, err := c.Subscribe(t.Context(), client.SubscribeOptions{Group: "billing", Topics: []string{"orders"}})
	if err != nil {
		t.Fatal(err)
	}
	records, err := s.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	next := []core.CommitPosition{{TopicPartition: records[0].TopicPartition, Offset: 3}}
	if err := s.CommitOffsets(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	w.want(
		`reprise_groups{state="empty"} 0`, `reprise_groups{state="stable"} 1`,
		`reprise_group_members{group="billing"} 1`,
		`reprise_group_generation{group="billing"} `,
		`reprise_group_lag_records{group="billing"} 4`, // 7 records, committed offset 3
		`reprise_group_lag_unknown_partitions{group="billing"} 0`,
	)
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.want(`reprise_groups{state="empty"} 1`, `reprise_groups{state="stable"} 0`, `reprise_group_members{group="billing"} 0`,
		`reprise_group_lag_records{group="billing"} 4`)
}

// cluster returns the cluster's id, which it finds in the log.
func (w *monitoredProcess) cluster() string {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	_, after, _ := strings.Cut(w.log.text.String(), "node 1 of cluster ")
	name, _, _ := strings.Cut(after, `"`)
	return name
}

// awaitReadiness waits until /readyz has a status. A node is not ready while it creates its first replicas.
func (w *monitoredProcess) awaitReadiness(want int) {
	w.t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		status, body := w.get("/readyz")
		if status == want {
			return
		}
		if time.Now().After(deadline) {
			w.t.Fatalf("/readyz is %d %s, want %d", status, body, want)
		}
	}
}

// A serving node is healthy and ready. A stopped node is neither, and its endpoints say so.
func TestHealth(t *testing.T) {
	w := watch(t, 0)
	w.use(1)
	for _, path := range []string{"/healthz", "/readyz"} {
		if status, body := w.get(path); status != http.StatusOK || body != "ok\n" {
			t.Errorf("%s of a node that serves: %d %s", path, status, body)
		}
	}
	w.s.Kill()
	for _, path := range []string{"/healthz", "/readyz"} {
		if status, body := w.get(path); status != http.StatusServiceUnavailable || !strings.Contains(body, "stopped") {
			t.Errorf("%s of a node that was stopped: %d %s", path, status, body)
		}
	}
	w.want(`reprise_node_serves 0`)
}

// A node that waits to join is healthy, but not ready.
func TestNotReady(t *testing.T) {
	node := server.NodeConfig("v1")
	node.JournalFileBytes = 1 << 20
	node.Join = append(node.Join, "127.0.0.1:1")
	w := &monitoredProcess{t: t}
	s, err := server.Start(server.Config{Node: node, Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	w.s = s
	if status, body := w.get("/healthz"); status != http.StatusOK {
		t.Errorf("a node that waits to join is not alive: %s", body)
	}
	if status, body := w.get("/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(body, "join") {
		t.Errorf("a node that waits to join says of itself: %d %s", status, body)
	}
	w.want(`reprise_node_serves 0`)
}

// A node is not ready if it cannot reach the leader of the meta group, which is the raft group with
// the cluster's metadata.
func TestNotReadyAlone(t *testing.T) {
	w := watch(t, 0)
	w.use(1)
	node := server.NodeConfig("v1")
	node.JournalFileBytes = 1 << 20
	node.Join = append(node.Join, env.Endpoint(w.s.Address()))
	second, err := server.Start(server.Config{Node: node, Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(second.Kill)
	other := &monitoredProcess{t: t, s: second}
	other.awaitReadiness(http.StatusOK)
	w.s.Kill()
	other.awaitReadiness(http.StatusServiceUnavailable)
	if status, _ := other.get("/healthz"); status != http.StatusOK {
		t.Errorf("/healthz of a node that is alone is %d", status)
	}
}

// Slow requests are logged, with details that identify them. A fetch may ask the node to wait for
// records. This wait does not make the fetch slow.
func TestSlowRequests(t *testing.T) {
	w := watch(t, time.Nanosecond)
	w.use(1)
	for _, part := range []string{"slow request", "request=produce", "client=client/", "id=", "took=", "code=OK"} {
		if !w.log.has(part) {
			t.Errorf("there is no %q in the log", part)
		}
	}
	w = watch(t, time.Second)
	w.use(0)
	c, err := client.New(client.Config{Bootstrap: []string{w.s.Address()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	begun := time.Now()
	if _, err := c.Fetch(t.Context(), "orders", 0, 0, client.FetchOptions{MaxWait: 1500 * time.Millisecond}); err != nil || time.Since(begun) < time.Second {
		t.Fatalf("a fetch of an empty partition that may wait ends after %v: %v", time.Since(begun), err)
	}
	if w.log.has("request=fetch") {
		t.Error("a fetch that waits as long as it asked to is logged as slow")
	}
}
