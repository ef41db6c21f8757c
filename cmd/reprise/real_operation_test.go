//go:build linux

package main_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/rpc/tlstest"
	"github.com/reprise-mq/reprise/broker/server"
	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// A node takes its settings from a file, the environment and flags. It reports its state over HTTP.
func TestRealMonitor(t *testing.T) {
	t.Parallel()
	folder, listen, monitor := t.TempDir(), processtest.FreeAddress(t), processtest.FreeAddress(t)
	file := filepath.Join(folder, "node.yaml")
	settings := fmt.Sprintf("data: %s\nlisten: %s\ninit: true\nmonitor: 127.0.0.1:1\nlog-level: error\n", filepath.Join(folder, "data"), listen)
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	profiles := processtest.FreeAddress(t)
	command := reprise.Command(t, "serve", "--config", file, "--monitor", monitor, "--pprof", profiles)
	command.Env = append(os.Environ(), "REPRISE_LOG_LEVEL=debug")
	p := processtest.Launch(t, filepath.Join(folder, "log"), command)
	processtest.Await(t, "ready", func() error { return processtest.Probe(monitor, "/readyz", "ok") })
	for path, part := range map[string]string{"/healthz": "ok", "/metrics": "\nreprise_node_serves 1\n"} {
		if err := processtest.Probe(monitor, path, part); err != nil {
			t.Error(err)
		}
	}
	if err := processtest.Probe(profiles, "/debug/pprof/goroutine?debug=1", "osenv.(*Driver).run"); err != nil {
		t.Error(err)
	}
	if err := processtest.Probe(monitor, "/debug/pprof/", ""); err == nil {
		t.Error("the port of --monitor serves profiles")
	}
	if !strings.Contains(p.Printed(), "level=INFO") {
		t.Errorf("the level of the file goes before that of the environment:\n%s", p.Printed())
	}
	http.DefaultClient.CloseIdleConnections()
	watchers := make([]net.Conn, server.MaxMonitors)
	for i := range watchers {
		watchers[i] = watcher(t, monitor)
		if err := awaitAnswer(watchers[i], processtest.Patience); err != nil {
			t.Fatalf("connection %d of the monitor: %v", i+1, err)
		}
	}
	further := watcher(t, monitor)
	if err := awaitAnswer(further, 100*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%d connections of the monitor are open, and another is answered: %v", len(watchers), err)
	}
	watchers[0].Close()
	if err := awaitAnswer(further, processtest.Patience); err != nil {
		t.Errorf("a connection of the monitor has ended, and the next is not answered: %v", err)
	}
	taken := reprise.Run(t, "", "serve", "--data", filepath.Join(folder, "other"), "--listen", processtest.FreeAddress(t), "--init", "--monitor", monitor)
	wantRefused(t, taken, "serve --monitor of another node", failed, "--monitor")
	if code := p.Terminate(); code != 0 {
		t.Errorf("exit code %d:\n%s", code, p.Printed())
	}
	if err := processtest.Probe(monitor, "/healthz", ""); err == nil {
		t.Error("the monitor outlives its node")
	}
}

// watcher opens a connection, asks for /healthz, and leaves the connection open.
func watcher(t *testing.T, address string) net.Conn {
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if _, err := fmt.Fprintf(c, "GET /healthz HTTP/1.1\r\nHost: %s\r\n\r\n", address); err != nil {
		t.Fatal(err)
	}
	return c
}

// awaitAnswer waits for the first byte of an answer.
func awaitAnswer(c net.Conn, patience time.Duration) error {
	if err := c.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	_, err := c.Read(make([]byte, 1))
	return err
}

// Two nodes and their clients communicate by mutual TLS, and accept nobody else.
func TestRealTLS(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	ca, err := tlstest.New(folder)
	if err != nil {
		t.Fatal(err)
	}
	flags := func(name string) []string {
		files, err := ca.Issue(name)
		if err != nil {
			t.Fatal(err)
		}
		return []string{"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA}
	}
	first, second := processtest.FreeAddress(t), processtest.FreeAddress(t)
	serve := func(name, address string, more ...string) {
		args := append([]string{"serve", "--data", filepath.Join(folder, name), "--listen", address}, more...)
		reprise.Start(t, filepath.Join(folder, name+".log"), append(args, flags(name)...)...)
	}
	serve("n1", first, "--init")
	serve("n2", second, "--join", first)
	mine := flags("client")
	command := func(args ...string) processtest.Outcome {
		return reprise.Run(t, "", slices.Concat([]string{"--bootstrap", first, "--timeout", "60s"}, args)...)
	}
	processtest.Await(t, "two nodes", func() error {
		if out := command(append([]string{"cluster", "status"}, mine...)...); out.Code != 0 || !strings.Contains(out.Output, second) {
			return fmt.Errorf("%s%s", out.Output, out.Errors)
		}
		return nil
	})
	for _, args := range [][]string{
		{"topic", "create", "t", "--replicas", "2"},
		{"produce", "--topic", "t", "secret"},
		{"consume", "--topic", "t", "--from", "earliest", "--max", "1"},
	} {
		if out := command(append(args, mine...)...); out.Code != 0 {
			t.Errorf("%v: %s", args, out.Errors)
		}
	}
	wantRefused(t, command("topic", "list", "--timeout", "5s"), "topic list in plain text", failed, "TLS")
	wantRefused(t, command(append([]string{"topic", "list", "--timeout", "5s"}, mine[4:]...)...), "topic list without a certificate", failed, "--tls-cert")
	wantRefused(t, command("topic", "list", "--tls-cert", "none"), "a certificate without a key", failed, "together")
}

// Without TLS, a node refuses to listen on an address that other machines can reach. The flag
// --insecure would allow it.
func TestRealInsecure(t *testing.T) {
	t.Parallel()
	_, port, err := net.SplitHostPort(processtest.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, host := range []string{"0.0.0.0", "[::]", ""} {
		out := reprise.Run(t, "", "serve", "--data", t.TempDir(), "--init", "--listen", host+":"+port)
		wantRefused(t, out, "serve at "+host, usage, "--insecure")
	}
	out := reprise.Run(t, "", "serve", "--data", t.TempDir(), "--init", "--listen", "127.0.0.1:"+port, "--tls-ca", "ca.pem")
	wantRefused(t, out, "serve with a CA alone", usage, "--tls-cert")
}

// An operator drains a node and then removes it. The commands can print JSON for scripts.
func TestRealDrain(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 3, processtest.Setup{})
	c.Join()
	c.Command("topic", "create", "t", "--partitions", "3")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	var before, after clusterView
	readStatus(c, &before)
	if len(before.Nodes) != 4 || len(before.Partitions) != 3 || before.Partitions[0].End == nil || *before.Partitions[0].End != 1 {
		t.Errorf("the cluster is described as %+v", before)
	}
	var topics []struct{ Name string }
	if err := json.Unmarshal([]byte(c.Command("topic", "list", "--json")), &topics); err != nil || len(topics) != 1 || topics[0].Name != "t" {
		t.Errorf("topics %+v, %v", topics, err)
	}
	node := before.Partitions[0].Leader
	if out := c.Command("cluster", "drain", "--node", fmt.Sprint(node), "--dry-run"); !strings.Contains(out, "t/0") {
		t.Errorf("the drain is planned as\n%s", out)
	}
	wantRefused(t, c.Attempt("cluster", "remove", "--node", fmt.Sprint(node)), "cluster remove of a node with replicas", failed, "replicas")
	if out := c.Command("cluster", "drain", "--node", fmt.Sprint(node)); !strings.Contains(out, " 0 replicas left") {
		t.Errorf("the drain says\n%s", out)
	}
	readStatus(c, &after)
	for _, p := range after.Partitions {
		for _, r := range p.Replicas {
			if r.Node == node {
				t.Errorf("%s/%d is still on node %d", p.Topic, p.Partition, node)
			}
		}
	}
	c.Command("cluster", "remove", "--node", fmt.Sprint(node))
	wantRefused(t, c.Attempt("cluster", "drain", "--node", fmt.Sprint(node)), "cluster drain of a node that is out", failed, "no such node")
	wantRefused(t, c.Attempt("cluster", "drain"), "cluster drain of nobody", usage, "--node")
	// The removed node exits when it hears of its removal.
	c.Nodes = slices.DeleteFunc(c.Nodes, func(n *processtest.Node) bool { return uint64(n.ID) == node })
	c.WantServing("first")
}

// The producers of a partition are shown as a table and as JSON, whichever node leads.
func TestRealProducers(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 3, processtest.Setup{})
	c.Command("topic", "create", "t")
	if out := c.Command("producer", "describe", "--topic", "t", "--partition", "0", "--json"); !strings.Contains(out, `"producers": []`) {
		t.Errorf("of an empty partition: %s", out)
	}
	c.Command("produce", "--topic", "t", "first")
	c.Command("produce", "--topic", "t", "second")
	for _, n := range c.Nodes {
		c.Command("cluster", "elect", "--topic", "t", "--partition", "0", "--node", fmt.Sprint(n.ID))
		var v struct {
			Known     int
			Producers []struct {
				Producer     int64
				LastSequence int32 `json:"last_sequence"`
				LastOffset   int64 `json:"last_offset"`
			}
		}
		out := c.Command("producer", "describe", "--topic", "t", "--partition", "0", "--json")
		if err := json.Unmarshal([]byte(out), &v); err != nil || v.Known != 2 || len(v.Producers) != 2 ||
			v.Producers[0].LastOffset != 1 || v.Producers[1].LastOffset != 0 || v.Producers[0].LastSequence != 0 ||
			v.Producers[0].Producer == v.Producers[1].Producer {
			t.Errorf("node %d, error %v: %s", n.ID, err, out)
		}
	}
	out := c.Command("producer", "describe", "--topic", "t", "--partition", "0", "--max", "1")
	if lines := strings.Split(out, "\n"); len(lines) != 4 || !strings.HasPrefix(lines[0], "PRODUCER") || lines[2] != "and 1 more, which were used before these" {
		t.Errorf("the table is\n%s", out)
	}
}

// clusterView is the part of 'cluster status --json' that the tests need.
type clusterView struct {
	Nodes      []struct{ ID uint64 }
	Partitions []struct {
		Topic     string
		Partition int32
		Leader    uint64
		Replicas  []struct{ Node uint64 }
		End       *int64
	}
}

func readStatus(c *processtest.Cluster, v *clusterView) {
	c.T.Helper()
	if err := json.Unmarshal([]byte(c.Command("cluster", "status", "--json")), v); err != nil {
		c.T.Fatal(err)
	}
}
