package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"golang.org/x/net/netutil"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/osenv"
	"github.com/reprise-mq/reprise/broker/server"
)

// leaveTime is how long a stopping node may take to transfer its leadership.
const leaveTime = 5 * time.Second

// serve runs a node until ctx ends or the node fails. If a node that belongs to a cluster stops
// because its disk is full, serve restarts it when there is room.
func serve(ctx context.Context, cfg server.Config, monitor string) error {
	m := &server.Monitor{}
	stop, err := serveHTTP("--monitor", monitor, m, server.MaxMonitors)
	if err != nil {
		return err
	}
	defer stop()
	if socket := os.Getenv("NOTIFY_SOCKET"); socket != "" {
		defer systemd{socket: socket, patience: startPatience, log: cfg.Log}.follow(ctx, m.Phase)()
	}
	var rest pauses
	for {
		begun := time.Now()
		belongs, err := runNodeOnce(ctx, cfg, m)
		if !belongs || !errors.Is(err, env.ErrNoSpace) {
			return err
		}
		m.Waits(fmt.Sprintf("the node waits for room on its disk: %v", err))
		cfg.Log.Error("the node starts again when there is room", "reserve", cfg.Node.ReserveBytes, "err", err)
		rest.resetAfter(time.Since(begun))
		if !awaitRoom(ctx, cfg, err, &rest) {
			return nil
		}
	}
}

// Pauses while the disk of a node is full.
const (
	// roomPause is the initial delay before restarting a node whose disk was full, and the interval
	// between checks of the free space.
	roomPause = time.Second
	// longestPause caps the delay before a restart. The delay doubles whenever the disk refuses
	// writes despite free space, or the node stops again soon after a restart.
	longestPause = time.Minute
	// trialBytes is the size of the test file that shows whether the disk accepts writes.
	trialBytes = 1 << 20
)

// pauses is an exponential backoff from roomPause to longestPause.
type pauses struct{ last time.Duration }

func (p *pauses) next() time.Duration {
	p.last = min(max(roomPause, 2*p.last), longestPause)
	return p.last
}

// resetAfter resets the restart backoff if the node ran for at least longestPause.
func (p *pauses) resetAfter(life time.Duration) {
	if life >= longestPause {
		p.last = 0
	}
}

// awaitRoom waits until the disk that was full accepts a test file. The data's disk must also have more free
// space than the node's reserve, unless the free space is unknown. For the journal's own disk, awaitRoom only pauses.
// It returns false if ctx ends first.
func awaitRoom(ctx context.Context, cfg server.Config, full error, rest *pauses) bool {
	role, folder := cfg.Folders().Blame(full)
	pause := rest.next()
	for {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return false
		}
		if role == osenv.JournalFolder {
			// The failed write may itself hold the last free space. Only a start can reuse or shorten its file.
			return true
		}
		room, err := osenv.RoomAt(folder)
		if err == nil && room.Bytes <= cfg.Node.ReserveBytes {
			pause = roomPause
			continue
		}
		err = osenv.TryRoom(folder, trialBytes)
		if err == nil {
			return ctx.Err() == nil
		}
		pause = rest.next()
		cfg.Log.Warn("the disk takes nothing yet", "data", folder, "err", err, "try", osenv.Remedy(folder, err), "again", pause)
	}
}

// runNodeOnce starts the node, and runs it until it fails or ctx ends. After a failure, the first
// result reports whether the node had become a member of a cluster.
func runNodeOnce(ctx context.Context, cfg server.Config, m *server.Monitor) (belongs bool, err error) {
	s, err := server.Start(cfg)
	if err != nil {
		return false, err
	}
	m.Lives(s)
	cfg.Log.Info("node started", "version", cfg.Node.Version, "data", cfg.Data, "listen", s.Address())
	if at := s.SchemaRegistryAddress(); at != "" {
		cfg.Log.Info("schema registry started", "listen", at)
	}
	warnIfInMemory(cfg.Log, "data", cfg.Data)
	if cfg.Journal != "" {
		warnIfInMemory(cfg.Log, "journal", cfg.Journal)
	}
	select {
	case <-s.Failed():
		s.Kill()
		return s.Belongs(), explainStop(cfg.Folders(), nameHoldings(ctx, cfg.Folders(), s.Err()))
	case <-ctx.Done():
	}
	limit, cancel := context.WithTimeout(context.Background(), leaveTime)
	defer cancel()
	if err := s.Shutdown(limit); err != nil {
		cfg.Log.Warn("the node was stopped before another took over", "after", leaveTime)
	}
	return true, nil
}

// warnIfInMemory warns if the folder that a flag names does not outlast the machine's next start.
func warnIfInMemory(log *slog.Logger, flag, folder string) {
	if kind, err := osenv.FileSystem(folder); err == nil && isInMemory(kind) {
		log.Warn("the node's data is in memory, and gone when the machine starts again", flag, folder, "filesystem", kind, "try", "a folder on a disk")
	}
}

// serveHTTP serves a limited number of connections at the address of a flag, if it has one, until
// stop is called.
func serveHTTP(flag, address string, h http.Handler, connections int) (stop func() error, err error) {
	if address == "" {
		return func() error { return nil }, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; choose a free port of this machine", flag, err)
	}
	const patience = 10 * time.Second
	web := &http.Server{Handler: h, ReadTimeout: patience, WriteTimeout: patience}
	go web.Serve(netutil.LimitListener(l, connections))
	return web.Close, nil
}

// explainStop explains why a node stopped by itself, with a remedy if one is known.
func explainStop(folders server.Folders, cause error) error {
	role, folder := folders.Blame(cause)
	if remedy := osenv.Remedy(folder, cause); remedy != "" {
		return fmt.Errorf("the node stopped: %w; %s %q: %s", cause, role, folder, remedy)
	}
	return fmt.Errorf("the node stopped: %w", cause)
}
