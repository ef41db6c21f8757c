package rpc

import (
	"net"
	"syscall"
	"time"
)

// TCP_USER_TIMEOUT and TCP_RTO_MIN_US, which package syscall lacks.
const (
	tcpUserTimeout = 0x12
	tcpRTOMin      = 0x2d
)

// giveUpAfter makes the operating system close a connection when sent bytes stay unacknowledged for
// the given time. gRPC does this itself, but not for wrapped connections. If giveUpAfter fails,
// gRPC's keepalive notices the dead connection later. A time of 0 restores the system's default.
func giveUpAfter(conn net.Conn, silence time.Duration) {
	setOption(conn, tcpUserTimeout, int(silence.Milliseconds()))
}

// resendAfter sets how long TCP waits at least, beyond a round trip, before it sends lost bytes again. Kernels
// before Linux 6.15 refuse that, and keep their 200 ms.
func resendAfter(conn net.Conn, wait time.Duration) {
	setOption(conn, tcpRTOMin, int(wait.Microseconds()))
}

func setOption(conn net.Conn, option, value int) {
	socket, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, option, value)
	})
}
