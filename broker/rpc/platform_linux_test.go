package rpc

import (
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
	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var after int
	raw.Control(func(fd uintptr) { after, err = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout) })
	if err != nil || after != int(want.Milliseconds()) {
		t.Errorf("it gives up after %d ms: %v", after, err)
	}
}
