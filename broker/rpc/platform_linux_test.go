package rpc

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"
)

// An accepted connection has TCP_USER_TIMEOUT set. The listener must set it, because gRPC does so
// only for a bare *net.TCPConn, and the listener hands it a wrapper.
func TestAcceptedConnectionsGiveUp(t *testing.T) {
	l := newListener(listen(t, "127.0.0.1:0"), newPlaces(1, func() {}))
	defer l.Close()
	theirs, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	ours, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	expectUserTimeout(t, ours.RemoteAddr().(origin).connection.Conn.(*net.TCPConn), aliveTimeout)
}

// The timeout would cut off a Kafka consumer that does not read for a while.
func TestKafkaClientsMayPause(t *testing.T) {
	ours, _ := silentClient(t)
	expectUserTimeout(t, ours.Writer.(*net.TCPConn), 0)
}

func expectUserTimeout(t *testing.T, conn *net.TCPConn, want time.Duration) {
	t.Helper()
	after, err := option(t, conn, tcpUserTimeout)
	if err != nil || after != int(want.Milliseconds()) {
		t.Errorf("it gives up after %d ms: %v", after, err)
	}
}

func TestPeersResendSooner(t *testing.T) {
	from, to := serve(t), serve(t)
	dialed := make(chan net.Conn, 1)
	from.DialBy(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		select {
		case dialed <- conn:
		default:
		}
		return conn, err
	})
	from.Send(to.address, batchFrom(1))
	to.await("the batch", func() bool { return to.count() > 0 })

	got, err := option(t, (<-dialed).(*net.TCPConn), tcpRTOMin)
	if errors.Is(err, syscall.ENOPROTOOPT) {
		t.Skip("the kernel is older than Linux 6.15")
	}
	// The kernel rounds up to its own ticks, which last at most 10 ms.
	if wait := time.Duration(got) * time.Microsecond; err != nil || wait < peerResend || wait > peerResend+10*time.Millisecond {
		t.Errorf("it resends after %v: %v", wait, err)
	}
}

func option(t *testing.T, conn *net.TCPConn, name int) (value int, err error) {
	t.Helper()
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	raw.Control(func(fd uintptr) { value, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, name) })
	return value, err
}
