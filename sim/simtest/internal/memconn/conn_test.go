package memconn

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/netsim"
	"github.com/reprise-mq/reprise/sim/disk"
	"github.com/reprise-mq/reprise/sim/simtest/internal/answers"
	"github.com/reprise-mq/reprise/sim/tracehash"
	"github.com/reprise-mq/reprise/sim/world"
)

type idle struct{ env.Process }

func (idle) Flush()                        {}
func (idle) ForgoesAcks()                  {}
func (idle) Wake()                         {}
func (idle) Sending(kmsg.Key) bool         { return false }
func (idle) Tap(answers.Link) *answers.Tap { return nil }

// lab has a connection to a node that sends back what it gets.
type lab struct {
	*testing.T
	world     *world.World
	node      *world.Host
	dialer    *Dialer
	conn      net.Conn
	accepted  *world.Stream
	received  int
	sawClosed bool
}

func (l *lab) Received(data []byte) { l.received += len(data); l.accepted.Write(data) }
func (l *lab) Closed()              { l.sawClosed = true }

func inLab(t *testing.T, f func(*lab)) {
	synctest.Test(t, func(t *testing.T) {
		w := world.New(1, netsim.Profile{}, tracehash.New(nil), world.Unwatched{})
		client := w.Host("c", world.Config{Client: true, Disk: disk.Normal})
		l := &lab{T: t, world: w, node: w.Host("n:1", world.Config{Disk: disk.Normal}), dialer: NewDialer(client, idle{})}
		for _, h := range []*world.Host{client, l.node} {
			h.Start(func(world.Place) env.Process { return idle{} })
		}
		l.node.Listen(func(s *world.Stream) world.Receiver { l.accepted = s; return l })
		l.conn, _ = l.dialer.DialContext(t.Context(), "tcp", "n:1")
		l.run()
		f(l)
	})
}

// run lets the goroutines and the world take turns for ten seconds.
func (l *lab) run() {
	for range 10 {
		time.Sleep(time.Second)
		synctest.Wait()
		l.dialer.Flush()
		l.world.Run(l.world.Agenda.Now()+env.Second, func() bool { return false })
	}
}

func start(call func([]byte) (int, error), p []byte) <-chan error {
	result := make(chan error, 1)
	go func() { _, err := call(p); result <- err }()
	return result
}

func (l *lab) want(got, want error) {
	l.Helper()
	if !errors.Is(got, want) {
		l.Errorf("got %v, want %v", got, want)
	}
}

func TestLargeWritesWaitAndStayWhole(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := bytes.Repeat([]byte("abc"), windowBytes/2), []byte("second")
		first := start(l.conn.Write, a)
		l.run()
		second := start(l.conn.Write, b)
		got := make([]byte, len(a)+len(b))
		read := start(func(p []byte) (int, error) { return io.ReadFull(l.conn, p) }, got)
		l.run()
		l.want(errors.Join(<-first, <-second, <-read), nil)
		if !bytes.Equal(got, append(a, b...)) {
			l.Error("other bytes came back")
		}
	})
}

func TestWriteWaitsWhileNobodyReads(t *testing.T) {
	inLab(t, func(l *lab) {
		l.conn.SetWriteDeadline(time.Now().Add(time.Minute))
		write := start(l.conn.Write, make([]byte, 3*windowBytes))
		l.run()
		l.want(<-write, os.ErrDeadlineExceeded)
	})
}

func TestBlockedCallsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		event       func(*lab)
		read, write error
	}{
		"deadline":       {func(l *lab) { l.conn.SetDeadline(time.Now().Add(time.Hour)) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		"close":          {func(l *lab) { l.conn.Close() }, net.ErrClosed, net.ErrClosed},
		"node closes":    {func(l *lab) { l.accepted.Close() }, io.EOF, syscall.EPIPE},
		"node killed":    {func(l *lab) { l.node.Kill() }, syscall.ECONNRESET, syscall.ECONNRESET},
		"process killed": {func(l *lab) { l.dialer.Kill() }, syscall.ECONNRESET, syscall.ECONNRESET},
		"cut":            {func(l *lab) { l.world.StartFault(1, netsim.Fault{Cut: true}) }, syscall.ECONNRESET, syscall.ECONNRESET},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				l.node.Pause()
				read, write := start(l.conn.Read, make([]byte, 1)), start(l.conn.Write, make([]byte, windowBytes+1))
				l.run()
				c.event(l)
				l.run()
				l.want(<-read, c.read)
				l.want(<-write, c.write)
			})
		})
	}
}

func TestCloseSendsWhatWasWritten(t *testing.T) {
	inLab(t, func(l *lab) {
		l.conn.Write([]byte("bye"))
		l.want(l.conn.Close(), nil)
		l.want(l.conn.Close(), net.ErrClosed)
		if l.run(); l.received != 3 || !l.sawClosed {
			l.Errorf("the node got %d bytes; closed: %t", l.received, l.sawClosed)
		}
	})
}

func TestScannerFindsRequestsInAnyPieces(t *testing.T) {
	stream := []byte{0, 0, 0, 4, 0, 8, 9, 9, 0, 0, 0, 2, 0, 1, 255, 255, 255, 255, 0, 3, 0, 0, 0, 2, 0, 8}
	for size := range len(stream) {
		var s scanner
		var keys []kmsg.Key
		for piece := range slices.Chunk(stream, size+1) {
			s.scan(piece, func(k kmsg.Key) { keys = append(keys, k) })
		}
		if !slices.Equal(keys, []kmsg.Key{kmsg.OffsetCommit, kmsg.Fetch, kmsg.Metadata}) {
			t.Errorf("pieces of %d bytes: %v", size+1, keys)
		}
	}
}

func TestDialFails(t *testing.T) {
	inLab(t, func(l *lab) {
		c, _ := l.dialer.DialContext(l.Context(), "tcp", "nobody:1")
		l.run()
		l.want(<-start(c.Read, make([]byte, 1)), syscall.ECONNREFUSED)

		dial := func(ctx context.Context, network string) error {
			_, err := l.dialer.DialContext(ctx, network, "n:1")
			return err
		}
		l.want(dial(l.Context(), "udp"), net.UnknownNetworkError("udp"))
		canceled, cancel := context.WithCancel(l.Context())
		cancel()
		l.want(dial(canceled, "tcp"), context.Canceled)
		for range maxConns - 2 {
			l.want(dial(l.Context(), "tcp"), nil)
		}
		l.want(dial(l.Context(), "tcp"), syscall.EMFILE)
		l.dialer.Kill()
		l.want(dial(l.Context(), "tcp"), syscall.ENETDOWN)
	})
}
