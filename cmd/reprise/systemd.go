package main

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/reprise-mq/reprise/broker/server"
)

const (
	// startPatience is how long a node that waits for something outside it holds up "systemctl start". A script
	// may start the nodes that it waits for only afterwards. The time is longer than a name server
	// usually remembers that a host did not exist.
	startPatience = 90 * time.Second
	// The node's phase is polled at these intervals, before and after systemd was told that the start is over.
	startingPoll, startedPoll = 20 * time.Millisecond, time.Second
	// notifyTime limits the wait for room in systemd's socket.
	notifyTime = 5 * time.Second
)

// systemd tells the service manager of a unit with Type=notify what the node does; see sd_notify(3).
type systemd struct {
	// socket is the value of NOTIFY_SOCKET.
	socket   string
	patience time.Duration
	log      *slog.Logger
}

// follow reports the node's phases until ctx ends, and then that the node stops. The caller must call the
// returned function before it exits.
func (s systemd) follow(ctx context.Context, phase func() (server.Phase, string)) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.reportPhases(ctx, phase)
		s.notify("STOPPING=1\nSTATUS=the node stops")
	}()
	return func() {
		cancel()
		<-ended
	}
}

// reportPhases sends each change of the node's status until ctx ends.
func (s systemd) reportPhases(ctx context.Context, phase func() (server.Phase, string)) {
	var told string
	var waited time.Duration
	started := false
	for pause := startingPoll; ; {
		now, status := phase()
		if now == server.Waiting {
			waited += pause
		}
		started = started || now == server.Serving || waited > s.patience

		// A line break, as in the name of a file, would begin another variable.
		message := "STATUS=" + strings.ReplaceAll(status, "\n", " ")
		if started {
			// systemd ignores a repeated READY.
			message = "READY=1\n" + message
			pause = startedPoll
		}
		if message != told && ctx.Err() == nil {
			s.notify(message)
			told = message
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// notify sends a message. A failure is only logged, because the node works without systemd.
func (s systemd) notify(message string) {
	if err := s.send(message); err != nil {
		s.log.Warn("the node cannot notify systemd", "err", err, "try", "allow AF_UNIX in the unit's RestrictAddressFamilies")
	}
}

func (s systemd) send(message string) error {
	conn, err := net.Dial("unixgram", s.socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(notifyTime)); err != nil {
		return err
	}
	_, err = conn.Write([]byte(message))
	return err
}
