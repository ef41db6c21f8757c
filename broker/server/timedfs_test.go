package server_test

import (
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/server"
)

// hangingFS holds one kind of call on segments until release is closed. The journal keeps working.
type hangingFS struct {
	osenv.FS
	kind    string
	armed   <-chan struct{}
	release <-chan struct{}
}

func (h hangingFS) pass(kind, name string) {
	select {
	case <-h.armed:
		if kind == h.kind && strings.HasPrefix(name, "groups/") {
			<-h.release
		}
	default:
	}
}

func (h hangingFS) Open(name string, create bool) (osenv.File, int64, error) {
	if create {
		h.pass("create", name)
	}
	file, size, err := h.FS.Open(name, create)
	return hangingFile{file, h, name}, size, err
}

func (h hangingFS) Remove(name string) error {
	h.pass("remove", name)
	return h.FS.Remove(name)
}

type hangingFile struct {
	osenv.File
	fs   hangingFS
	name string
}

func (h hangingFile) WriteAt(position int64, pieces ...[]byte) error {
	h.fs.pass("write", h.name)
	return h.File.WriteAt(position, pieces...)
}

func (h hangingFile) Sync() error {
	h.fs.pass("sync", h.name)
	return h.File.Sync()
}

// The metrics and the log name a call while it hangs, and say when the disk works again.
func TestHangingCallIsNamed(t *testing.T) {
	t.Parallel()
	var kinds sync.WaitGroup
	for _, kind := range []string{"create", "write", "sync", "remove"} {
		// Each only waits, so they need not take turns as parallel tests do.
		kinds.Go(func() { t.Run(kind, func(t *testing.T) { testHangingCall(t, kind) }) })
	}
	kinds.Wait()
}

func testHangingCall(t *testing.T, kind string) {
	armed := make(chan struct{})
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	w := &monitoredProcess{t: t}
	node := server.NodeConfig("v1")
	node.JournalFileBytes = 1 << 20
	node.Init = true
	s, err := server.Start(server.Config{
		Node: node, Data: t.TempDir(), Listen: "127.0.0.1:0", Log: slog.New(slog.NewTextHandler(&w.log, nil)),
		Disk: func(below osenv.FS) osenv.FS { return hangingFS{below, kind, armed, released} },
	})
	succeed(t, err)
	w.s = s
	defer s.Kill()
	defer release()
	w.use(1)

	c, err := client.New(client.Config{Bootstrap: []string{s.Address()}})
	succeed(t, err)
	defer c.Close(t.Context())
	close(armed)
	var changing sync.WaitGroup
	defer changing.Wait()
	defer release()
	// The changes only make the node use its disk. They may time out meanwhile.
	changing.Go(func() { _ = c.CreateTopic(t.Context(), "new", client.TopicOptions{Partitions: 1}) })
	changing.Go(func() { _ = c.DeleteTopic(t.Context(), "orders") })

	waits := regexp.MustCompile(`reprise_disk_wait_seconds\{call="` + kind + `"\} [1-9]`)
	awaitTrue(t, "a waiting call in the metrics and the log", func() bool {
		_, page := w.get("/metrics")
		return waits.MatchString(page) && strings.Contains(page, "\nreprise_disk_slow 1\n") && w.log.has("the "+kind+" of groups/")
	})
	release()
	awaitTrue(t, "the end in the metrics and the log", func() bool {
		_, page := w.get("/metrics")
		return !waits.MatchString(page) && strings.Contains(page, "\nreprise_disk_slow 0\n") && w.log.has("disk is no longer slow")
	})
}

func awaitTrue(t *testing.T, what string, done func() bool) {
	t.Helper()
	for end := time.Now().Add(patience); !done(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("after %v, there is still not %s", patience, what)
		}
	}
}
