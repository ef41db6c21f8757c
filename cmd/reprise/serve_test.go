package main

import (
	"context"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/rpc"
	"github.com/reprise-mq/reprise/broker/server"
)

// room is the free disk space, in bytes, reported to the node under test. It is more than any real
// disk has.
const room = 1 << 60

// fullDisk is a file system whose writes fail with ENOSPC while full is true.
type fullDisk struct {
	osenv.FS
	full *atomic.Bool
}

func (d fullDisk) Open(name string, create bool) (osenv.File, int64, error) {
	f, size, err := d.FS.Open(name, create)
	return fullFile{f, d.full, name}, size, err
}

type fullFile struct {
	osenv.File
	full *atomic.Bool
	name string
}

func (f fullFile) WriteAt(at int64, pieces ...[]byte) error {
	if f.full.Load() {
		return &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return f.File.WriteAt(at, pieces...)
}

// hears is an io.Writer that watches a log. It closes h.said at the first line containing h.what.
type hears struct {
	what string
	said chan struct{}
	once sync.Once
}

func (h *hears) Write(line []byte) (int, error) {
	if strings.Contains(string(line), h.what) {
		h.once.Do(func() { close(h.said) })
	}
	return len(line), nil
}

func hear(what string) *hears { return &hears{what: what, said: make(chan struct{})} }

func (h *hears) await(t *testing.T) {
	t.Helper()
	select {
	case <-h.said:
	case <-time.After(patience):
		t.Errorf("the log does not say %q", h.what)
	}
}

// freeAddress returns an address of this machine at which nobody listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// trial is a node run by serve, with a disk that the test can fill.
type trial struct {
	cfg           server.Config
	full          atomic.Bool
	lives         atomic.Int32
	starts, waits *hears
	client        *client.Client
}

func newTrial(t *testing.T, reserve int64) *trial {
	r := &trial{starts: hear("node started"), waits: hear("starts again when there is room")}
	r.cfg = server.Config{Node: server.NodeConfig("test"), Data: t.TempDir(), Listen: freeAddress(t), Log: slog.New(slog.NewTextHandler(io.MultiWriter(r.starts, r.waits), nil))}
	r.cfg.Node.Init, r.cfg.Node.JournalFileBytes, r.cfg.Node.ReserveBytes = true, 1<<20, reserve
	r.cfg.Free = func() (int64, error) { return room, nil }
	r.cfg.Disk = func(below osenv.FS) osenv.FS {
		r.lives.Add(1)
		return fullDisk{below, &r.full}
	}
	return r
}

// fill waits until the node serves, and then makes its disk refuse writes. It returns when the node
// has reported the full disk.
func (r *trial) fill(t *testing.T) {
	t.Helper()
	r.starts.await(t)
	cl, err := client.New(client.Config{Bootstrap: []string{r.cfg.Listen}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close(context.Background()) })
	r.client = cl
	if err := cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	r.full.Store(true)
	// Make the node write something, so that it runs into the full disk.
	go cl.CreateTopic(t.Context(), "u", client.TopicOptions{Partitions: 1})
	r.waits.await(t)
}

// A disk may refuse writes although it has free space, for example because of a quota. Then the
// node stays alive and reports the problem. It serves again once the disk accepts writes.
func TestServeOutlivesAFullDisk(t *testing.T) {
	r := newTrial(t, 0)
	ctx, stop := context.WithCancel(t.Context())
	done, monitor := make(chan error, 1), freeAddress(t)
	go func() { done <- serve(ctx, r.cfg, monitor) }()
	r.fill(t)
	r.full.Store(false)
	for _, path := range []string{"/healthz", "/metrics"} {
		answer, err := http.Get("http://" + monitor + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			t.Errorf("%s of a node that waits for room is %s", path, answer.Status)
		}
	}
	if _, err := r.client.Produce(t.Context(), "t", 0, client.Record{Value: []byte("x")}); err != nil {
		t.Error(err)
	}
	if !hasIdentity(r.cfg.Data) {
		t.Error("the folder of a node with a cluster is taken for a new one")
	}
	if n := r.lives.Load(); n != 2 {
		t.Errorf("it took %d lives, want 2", n)
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// The pauses between attempts to restart a node on a full disk grow up to longestPause. They are
// reset once the node has run for that long.
func TestPausesGrow(t *testing.T) {
	var p pauses
	last := p.next()
	if last != roomPause {
		t.Errorf("the first is %v", last)
	}
	for range 20 {
		p.resetAfter(longestPause / 2)
		next := p.next()
		if next <= last && next != longestPause || next > longestPause {
			t.Errorf("after %v comes %v", last, next)
		}
		last = next
	}
	if last != longestPause {
		t.Errorf("the last is %v", last)
	}
	p.resetAfter(longestPause)
	if next := p.next(); next != roomPause {
		t.Errorf("after a long life comes %v", next)
	}
}

// A full disk has stopped the node, and serve waits for free space to restart it. If the context is
// cancelled now, serve returns without an error and without a restart.
func TestServeStopsWhileItWaitsForRoom(t *testing.T) {
	r := newTrial(t, room/2)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	done := make(chan error, 1)
	go func() { done <- serve(ctx, r.cfg, "") }()
	r.fill(t)
	stop()
	select {
	case err := <-done:
		if err != nil || r.lives.Load() != 1 {
			t.Errorf("%v after %d lives, want one", err, r.lives.Load())
		}
	case <-time.After(patience):
		t.Error("the node goes on")
	}
}

func TestTLSAloneIsOpen(t *testing.T) {
	enterSecrets(t)
	const (
		tls    = "serve --check --data new --init --tls-cert node.pem --tls-key node.key "
		beyond = "--listen 0.0.0.0:1 --advertise 127.0.0.1:1 "
	)
	for args, refused := range map[string]bool{
		tls + beyond: true,
		tls + beyond + "--peer-secret-file peer.secret":                      true,
		tls + "--listen 127.0.0.1:1,:2 --advertise 127.0.0.1:1,127.0.0.1:2":  true,
		tls + "--listen 127.0.0.1:1 --schema-registry 0.0.0.0:2":             true,
		tls + "--listen 127.0.0.1:1":                                         false,
		tls + beyond + "--insecure":                                          false,
		tls + beyond + "--tls-ca ca.pem":                                     false,
		tls + beyond + "--auth --peer-secret-file peer.secret":               false,
		"dev --listen 0.0.0.0 --nodes 1 --data binary/a-file-is-in-the-way/": true,
	} {
		got := call(t.Context(), nil, strings.Fields(args)...)
		if strings.Contains(got.says, "--insecure") != refused || refused && got.code == 0 {
			t.Errorf("%s: %+v", args, got)
		}
	}
}

func TestNamesInMetricsAreAsPrivateAsTheCluster(t *testing.T) {
	enterSecrets(t)
	for _, c := range []struct {
		flags serveFlags
		want  server.Scrapes
	}{
		{serveFlags{}, server.Scrapes{}},
		{serveFlags{auth: true}, server.Scrapes{Private: true}},
		{serveFlags{files: rpc.TLS{CA: "ca.pem"}}, server.Scrapes{Private: true}},
		{serveFlags{monitorTokenFile: "peer.secret"}, server.Scrapes{Private: true, Token: "hush"}},
	} {
		if got, err := c.flags.scrapes(); err != nil || got != c.want {
			t.Errorf("got %+v and %v, want %+v", got, err, c.want)
		}
	}
}
