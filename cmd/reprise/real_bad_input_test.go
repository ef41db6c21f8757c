//go:build linux

package main_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/cmd/internal/processtest"
)

// Exit codes, as documented by the command.
const (
	failed = 1
	usage  = 2
)

// badCommands are invalid commands, with the exit codes and errors that they must give.
var badCommands = []struct {
	args string
	code int
	says string
}{
	{"topic create ../../x", failed, "INVALID_TOPIC_NAME"},
	{"topic create .", failed, "INVALID_TOPIC_NAME"},
	{"topic create t", failed, "TOPIC_ALREADY_EXISTS"},
	{"topic create u --partitions 0", failed, "INVALID_PARTITIONS"},
	{"topic create u --partitions 100000000", failed, "INVALID_PARTITIONS"},
	{"topic create u --replicas 2", failed, "INVALID_REPLICATION_FACTOR"},
	{"topic create u --segment-bytes 1", failed, "INVALID_REQUEST"},
	{"topic describe nowhere", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"topic delete nowhere", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"produce --topic nowhere x", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"produce --topic t --partition 2 x", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"produce --topic t --partition -7 x", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"consume --topic nowhere --max 1", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"consume --topic t --partition 2 --max 1", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"consume --topic t --partition 0 --from 9223372036854775807 --max 1", failed, "OFFSET_OUT_OF_RANGE"},
	{"consume --topic t --partition 0 --from 2 --max 1", failed, "OFFSET_OUT_OF_RANGE"},
	{"topic delete-records --topic t --partition 0 --before 9223372036854775807", failed, "OFFSET_OUT_OF_RANGE"},
	{"topic delete-records --topic t --partition 0 --before -2", failed, "INVALID_REQUEST"},
	{"topic delete-records --topic t --partition 2 --before 0", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"producer describe --topic nowhere --partition 0", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"producer describe --topic t --partition -1", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"producer describe --topic t --partition 0 --max 2000000000", failed, "INVALID_REQUEST"},
	{"cluster elect --topic t --partition 2 --node 1", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"cluster elect --topic t --partition 0 --node 9", failed, "UNKNOWN_NODE"},
	{"cluster elect --meta --node 9", failed, "UNKNOWN_NODE"},
	{"cluster move --topic t --partition -1 --to 1", failed, "UNKNOWN_TOPIC_OR_PARTITION"},
	{"cluster move --topic t --partition 0 --to 9", failed, "UNKNOWN_NODE"},
	{"cluster remove --node 9", failed, "UNKNOWN_NODE"},
	{"cluster remove --node 1", failed, "NODE_HAS_REPLICAS"},

	{"topic create", usage, "the name of a topic"},
	{"topic nonsense", usage, "nonsense"},
	{"topic", usage, "one of its commands"},
	{"produce x", usage, "--topic"},
	{"produce --topic t --acks some x", usage, "--acks"},
	{"produce --topic t --compression rar x", usage, "--compression"},
	{"consume --topic t --group g --from -5", usage, "--from"},
	{"consume --topic t --from 99999999999999999999", usage, "--from"},
	{"consume --topic t --max -1", usage, "--max"},
	{"consume --topic t --nonsense", usage, "--nonsense"},
	{"producer describe --topic t", usage, "--partition"},
	{"producer describe --partition 0", usage, "--topic"},
	{"producer describe --topic t --partition 0 --max -3", usage, "--max"},
	{"producer describe t", usage, "argument"},
	{"cluster elect --topic t --partition 0", usage, "--node"},
	{"cluster elect --topic t --partition 0 --node 1 --nobody", usage, "--nobody"},
	{"cluster elect --topic t --meta --node 1", usage, "--meta"},
	{"cluster move --topic t", usage, "--from"},
	{"cluster remove", usage, "--node"},
	{"topic delete-records --topic t --partition 0", usage, "--before"},
	{"topic list --timeout 0s", usage, "--timeout"},
}

// Invalid commands get an error, and the cluster continues to serve.
func TestRealBadCommands(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t", "--partitions", "2")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	for _, test := range badCommands {
		args := append(strings.Fields(test.args), "--bootstrap", c.Bootstrap())
		if test.args == "topic" {
			args = strings.Fields(test.args) // "topic" without a subcommand has no --bootstrap flag
		}
		wantRefused(t, reprise.Run(t, "", args...), test.args, test.code, test.says)
	}
	for _, args := range []string{"topic list --bootstrap nonsense", "topic list --bootstrap 127.0.0.1:65536", "nonsense"} {
		wantRefused(t, reprise.Run(t, "", strings.Fields(args)...), args, usage, "See 'reprise help'")
	}
	nobody := "topic list --timeout 1s --bootstrap " + processtest.FreeAddress(t)
	wantRefused(t, reprise.Run(t, "", strings.Fields(nobody)...), nobody, failed, "is the node running")
	c.WantServing("first")
}

// wantRefused checks a failed command's exit code and error, which must not contain a stack trace.
func wantRefused(t *testing.T, out processtest.Outcome, what string, code int, says string) {
	t.Helper()
	if out.Code != code || !strings.Contains(out.Errors, says) || strings.Contains(out.Errors, "goroutine") {
		t.Errorf("reprise %s: exit code %d, and it says\n%s\nwant %d and %q", what, out.Code, out.Errors, code, says)
	}
}

// A node survives any bytes sent to its port.
func TestRealGarbageOnThePort(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	noise := make([]byte, 1<<20)
	_, _ = rand.Read(noise) // never fails
	preface := "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	settings := "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	var all sync.WaitGroup
	for _, garbage := range []string{
		"", "\x00", string(noise), strings.Repeat("\xff", 1<<20), "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
		preface, preface + string(noise), preface + settings + string(noise),
		preface + settings + "\xff\xff\xff\x01\x04\x00\x00\x00\x01",
		preface + settings + "\x00\x00\x04\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff",
	} {
		for range 4 {
			all.Go(func() { throw(t, c.Nodes[0].Address, garbage) })
		}
	}
	all.Wait()
	c.WantServing("first")
}

// throw sends garbage to a node, and reads until the node closes the connection or 2 s pass.
func throw(t *testing.T, address, garbage string) {
	const while = 2 * time.Second
	link, err := net.DialTimeout("tcp", address, processtest.Patience)
	if err != nil {
		t.Error(err)
		return
	}
	defer link.Close()
	_ = link.SetDeadline(time.Now().Add(while)) // the node may close at any time, so errors are ignored
	_, _ = link.Write([]byte(garbage))
	answer := make([]byte, 1<<10)
	for {
		if _, err := link.Read(answer); err != nil {
			return
		}
	}
}

// 'reprise serve' with invalid flags, or an unusable address or data folder, exits with an error
// that names the cause. A node that is already running keeps its data and still serves.
func TestRealUnusableNodes(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	member := c.Nodes[0]
	fresh := filepath.Join(t.TempDir(), "fresh")
	notFolder := filepath.Join(t.TempDir(), "file")
	put(t, notFolder, "a file")
	journal := beginning(t, filepath.Join(member.Data, "journal/00"))
	for _, test := range []struct {
		name, data, listen string
		flags              []string
		code               int
		says               string
	}{
		{"an empty folder without --init or --join", fresh, processtest.FreeAddress(t), nil, failed, "found a new cluster with --init, or join one with --join"},
		{"--segment-bytes without --init", fresh, processtest.FreeAddress(t), []string{"--segment-bytes", "4096"}, usage, "--segment-bytes belongs to --init"},
		{"a clean rate below 0", fresh, processtest.FreeAddress(t), []string{"--init", "--clean-rate", "-1"}, usage, "--clean-rate"},
		{"an unknown level", fresh, processtest.FreeAddress(t), []string{"--init", "--max-level", "1000"}, usage, "--max-level"},
		{"a short election timeout", fresh, processtest.FreeAddress(t), []string{"--init", "--election-timeout", "1ms"}, usage, "--election-timeout"},
		{"a rate below 0", fresh, processtest.FreeAddress(t), []string{"--init", "--copy-rate", "-1"}, usage, "--copy-rate"},
		{"a reserve below 0", fresh, processtest.FreeAddress(t), []string{"--init", "--reserve-bytes", "-1"}, usage, "--reserve-bytes"},
		{"no port", fresh, "127.0.0.1", []string{"--init"}, usage, "no HOST:PORT"},
		{"absurd port", fresh, "127.0.0.1:99999", []string{"--init"}, usage, "no HOST:PORT"},
		{"an address that is not of this machine", fresh, "192.0.2.1:9001", []string{"--init", "--insecure"}, failed, "choose an address of this machine"},
		{"a port in use", fresh, member.Address, []string{"--init"}, failed, "choose another port"},
		{"a folder in use", member.Data, processtest.FreeAddress(t), nil, failed, "another process is using it"},
		{"a folder that is a file", notFolder, processtest.FreeAddress(t), []string{"--init"}, failed, "a file stands where a folder belongs"},
		{"a folder below a file", filepath.Join(notFolder, "data"), processtest.FreeAddress(t), []string{"--init"}, failed, "a file stands where a folder belongs"},
		{"a file in place of the journal", folderWithFiles(t, "journal", "a file"), processtest.FreeAddress(t), []string{"--init"}, failed, "a file stands where a folder of the node belongs"},
		{"a file in place of the groups", folderWithFiles(t, "groups", "a file"), processtest.FreeAddress(t), []string{"--init"}, failed, "a file stands where a folder of the node belongs"},
		{"a folder in place of the identity", folderWithFiles(t, "identity/x", "a file"), processtest.FreeAddress(t), []string{"--init"}, failed, "a folder stands where a file of the node belongs"},
		{"an identity of garbage beside a journal", folderWithFiles(t, "identity", "garbage", "journal/00", journal), processtest.FreeAddress(t), []string{"--init"}, failed, "damaged"},
	} {
		args := append([]string{"serve", "--data", test.data, "--listen", test.listen}, test.flags...)
		wantRefused(t, reprise.Run(t, "", args...), test.name, test.code, test.says)
	}
	c.WantServing("first")
}

// folderWithFiles creates a folder with files, given as pairs of path and content.
func folderWithFiles(t *testing.T, files ...string) string {
	t.Helper()
	folder := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		put(t, filepath.Join(folder, files[i]), files[i+1])
	}
	return folder
}

// beginning returns the first part of a file.
func beginning(t *testing.T, path string) string {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	data := make([]byte, 64<<10)
	if _, err := io.ReadFull(file, data); err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func put(t *testing.T, path, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A node with the data of another cluster does not join. It can still serve in its own cluster.
func TestRealFolderOfAnotherCluster(t *testing.T) {
	t.Parallel()
	mine, theirs := processtest.NewCluster(t, 1, processtest.Setup{}), processtest.NewCluster(t, 1, processtest.Setup{})
	mine.Command("topic", "create", "t")
	mine.Command("produce", "--topic", "t", "--partition", "0", "first")
	n, other := mine.Nodes[0], theirs.Nodes[0]
	n.Process.Kill()
	other.Process.Kill()
	mine.Serve(n, "--join", other.Address)
	theirs.Serve(other)
	if code := n.Process.Wait(); code != failed || !strings.Contains(n.Process.Printed(), "the data folder belongs to another cluster") {
		t.Errorf("exit code %d, want %d; the node said:\n%s", code, failed, n.Process.Printed())
	}
	if !strings.Contains(n.Process.Printed(), "this is the only node of its cluster") {
		t.Errorf("the node does not say what only its folder has:\n%s", n.Process.Printed())
	}
	mine.Serve(n)
	mine.WantServing("first")
	if m := theirs.Metadata(); len(m.Nodes) != 1 {
		t.Errorf("the other cluster has %v, want its one node", m.Nodes)
	}
}

// A node with less free disk space than --reserve-bytes refuses produces with STORAGE_FULL, but
// still serves reads. Restarted without the huge reserve, it accepts records again.
func TestRealReserve(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	n := c.Nodes[0]
	n.Process.Kill()
	c.Serve(n, "--reserve-bytes", strconv.FormatInt(1<<60, 10))
	produce := "produce --topic t --partition 0 --timeout 2s x --bootstrap " + c.Bootstrap()
	// Retry, because a node that is still starting refuses with an error other than STORAGE_FULL.
	processtest.Await(t, "a refusal", func() error {
		if out := reprise.Run(t, "", strings.Fields(produce)...); out.Code != failed || !strings.Contains(out.Errors, "STORAGE_FULL") {
			return fmt.Errorf("exit code %d: %s", out.Code, out.Errors)
		}
		return nil
	})
	if out := c.Command("consume", "--topic", "t", "--partition", "0", "--from", "earliest", "--max", "1"); out != "first\n" {
		t.Errorf("the first record is %q", out)
	}
	if out := reprise.Run(t, "", "cluster", "status", "--exit-code", "--bootstrap", c.Bootstrap()); out.Code != 3 || !strings.Contains(out.Output, "new records are refused for want of room in 1 of 1 partitions") {
		t.Errorf("cluster status: %+v", out)
	}
	n.Process.Kill()
	c.Serve(n)
	c.WantServing("first")
}

// A node that is asked to stop ends with exit code 0, and has its data when it starts again.
func TestRealShutdown(t *testing.T) {
	t.Parallel()
	c := processtest.NewCluster(t, 1, processtest.Setup{})
	c.Command("topic", "create", "t")
	c.Command("produce", "--topic", "t", "--partition", "0", "first")
	n := c.Nodes[0]
	begun := time.Now()
	if code := n.Process.Terminate(); code != 0 {
		t.Errorf("exit code %d after SIGTERM, want 0", code)
	}
	t.Logf("the node stopped in %v", time.Since(begun).Round(time.Millisecond))
	c.Serve(n)
	c.WantServing("first")
	if out := reprise.Run(t, "", "--version"); out.Code != 0 || out.Output == "" || out.Output != reprise.Run(t, "", "version").Output {
		t.Errorf("--version: %+v", out)
	}
	if out := reprise.Run(t, "", "help"); out.Code != 0 || !strings.Contains(out.Output, "serve") {
		t.Errorf("help: %+v", out)
	}
	lines := strings.Repeat("line\n", 1000)
	out := reprise.Run(t, lines, "produce", "--topic", "t", "--partition", "0", "--bootstrap", c.Bootstrap())
	if want := fmt.Sprintf("%d records acknowledged\n", 1000); out.Output != want {
		t.Errorf("produce of 1000 lines printed %q and %q, want %q", out.Output, out.Errors, want)
	}
}
