package rpc

import (
	"net"
	"syscall"
	"time"
)

// tcpUserTimeout is TCP_USER_TIMEOUT of tcp(7), which package syscall lacks.
const tcpUserTimeout = 0x12

// giveUpAfter makes the operating system close a connection when sent bytes stay unacknowledged for
// the given time. gRPC does this itself, but not for wrapped connections. If giveUpAfter fails,
// gRPC's keepalive notices the dead connection later. A time of 0 restores the system's default.
func giveUpAfter(conn net.Conn, silence time.Duration) {
	socket, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(silence.Milliseconds()))
	})
}
