package kafkaserver

import (
	"net"

	"github.com/reprise-mq/reprise/broker/internal/session"
)

// resetOnClose makes a socket end with a TCP reset. It is for new connections that the node cannot serve:
// franz-go retries after a reset, but takes an orderly end for a mistake about TLS or SASL, and gives up.
// A used connection must end in order, because a reset drops the answers that are on their way.
func resetOnClose(s session.Socket) {
	if tcp, ok := s.Closer.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if it is closed already
	}
}

// reset closes a socket at once, before TLS can announce an orderly end.
func reset(s session.Socket) {
	resetOnClose(s)
	_ = s.Close() // fails only if it is closed already
}
