//go:build linux || darwin

package kafkaserver

import (
	"net"

	"golang.org/x/sys/unix"

	"github.com/reprise-mq/reprise/broker/internal/session"
)

// limitUnsent makes writes keep pace with the client. Otherwise the kernel takes megabytes at once, and
// then nothing for seconds, so that a slow reader looks stalled. Bytes in flight are not limited.
func limitUnsent(s session.Socket, bytes int) {
	tcp, ok := s.Closer.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		// The connection works without the option, too.
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}
