package main

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-mq/reprise/broker/client"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/server"
)

// manager is systemd's end of the socket for notifications.
type manager struct {
	t    *testing.T
	path string
	conn net.PacketConn
}

func newManager(t *testing.T) *manager {
	folder, err := os.MkdirTemp("", "notify") // t.TempDir may be too long for a socket's name
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(folder) })
	m := &manager{t: t, path: filepath.Join(folder, "socket")}
	m.conn, err = net.ListenPacket("unixgram", m.path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.conn.Close() })
	return m
}

// await reads up to the wanted message. No message before it may change the unit's state.
func (m *manager) await(want string) {
	m.t.Helper()
	m.conn.SetReadDeadline(time.Now().Add(patience))
	for buffer := make([]byte, 4096); ; {
		n, _, err := m.conn.ReadFrom(buffer)
		got := string(buffer[:n])
		if got == want {
			return
		}
		if err != nil || !strings.HasPrefix(got, "STATUS=") {
			m.t.Fatalf("systemd got %q (%v), want %q", got, err, want)
		}
	}
}

// serve runs a node under the manager. The returned function stops the node.
func (m *manager) serve(cfg server.Config) (stop func()) {
	m.t.Setenv("NOTIFY_SOCKET", m.path)
	ctx, cancel := context.WithCancel(m.t.Context())
	done := make(chan error, 1)
	go func() { done <- serve(ctx, cfg, "") }()
	return func() {
		cancel()
		m.await("STOPPING=1\nSTATUS=the node stops")
		if err := <-done; err != nil {
			m.t.Error(err)
		}
	}
}

func TestSystemdIsToldWhenTheNodeServes(t *testing.T) {
	const serves = "READY=1\nSTATUS=the node serves"
	first, second := newManager(t), newManager(t)
	founder, joiner := newTrial(t, 0).cfg, newTrial(t, 0).cfg
	joiner.Node.Init, joiner.Node.Join = false, []env.Endpoint{env.Endpoint(founder.Listen)}

	stopJoiner := second.serve(joiner)
	second.await("STATUS=the node waits for other nodes, to join its cluster")
	stopFounder := first.serve(founder)
	first.await(serves)
	second.await(serves)
	cl, err := client.New(client.Config{Bootstrap: []string{joiner.Listen}})
	if err != nil {
		t.Fatal(err)
	}
	if err := cl.CreateTopic(t.Context(), "t", client.TopicOptions{Partitions: 1}); err != nil {
		t.Error(err)
	}
	cl.Close(t.Context())
	stopJoiner()
	stopFounder()

	// After a full stop, a script starts the next node only when this one has started.
	stopJoiner = second.serve(joiner)
	second.await(serves)
	stopJoiner()
}

// A recovery holds up the start for any time, but a wait for others does not.
func TestSystemdsPatience(t *testing.T) {
	m := newManager(t)
	var polls atomic.Int32
	s := systemd{socket: m.path, patience: startingPoll, log: slog.New(slog.DiscardHandler)}
	defer s.follow(t.Context(), func() (server.Phase, string) {
		if polls.Add(1) < 5 {
			return server.Recovering, "recovers"
		}
		return server.Waiting, "waits\nMAINPID=1"
	})()
	m.await("STATUS=waits MAINPID=1")
	m.await("READY=1\nSTATUS=waits MAINPID=1")
}
