package rpc

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"github.com/reprise-mq/reprise/broker/internal/audit"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc/credentials"
)

const (
	// http2Preface is how HTTP/2 begins in plain text. As the size of a Kafka request it is 1.3 GB.
	http2Preface = "PRI "
	// http2ALPN is the name of HTTP/2 in a TLS handshake. Kafka's clients name no protocol.
	http2ALPN = "h2"
)

// ServeKafkaBy sets the function that serves the connections that do not speak HTTP/2. It runs on a
// goroutine of its own, and the connection is closed when it returns, but not by Close.
// Call ServeKafkaBy before Serve.
//
// The function comes from package server, so that programs with only a client do not link the gateway.
func (n *Network) ServeKafkaBy(serve func(*session.Gate, session.Socket)) { n.serveKafka = serve }

// splitter is the credentials of a node's gRPC server. It secures each connection as its listener demands, and takes
// Kafka's clients away from gRPC. The embedded credentials are those for plain text.
type splitter struct {
	credentials.TransportCredentials
	network *Network
}

// Clone implements credentials.TransportCredentials.
func (s splitter) Clone() credentials.TransportCredentials {
	return splitter{s.TransportCredentials.Clone(), s.network}
}

// ServerHandshake implements credentials.TransportCredentials.
func (s splitter) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	n, buffered := s.network, conn.(*bufferedConn)
	c := buffered.Conn.(*accepted)
	shake := s.TransportCredentials.ServerHandshake
	if c.chooseTLS(buffered) {
		shake = c.entrance.tls.ServerHandshake
	}
	secured, info, err := shake(conn)
	if err != nil {
		n.reportRefusal(c, audit.TLS, err)
		return nil, nil, err
	}
	// Writes bypass the wrappers, because only a bare TCP connection has writev.
	socket := session.Socket{Reader: secured, Writer: c.Conn, Closer: c.Conn}
	var state tls.ConnectionState
	encrypted, isTLS := secured.(*tls.Conn)
	if isTLS {
		state = encrypted.ConnectionState()
	}
	switch {
	case n.serveKafka != nil && isTLS && state.NegotiatedProtocol != http2ALPN:
		socket.Writer = encrypted
	case n.serveKafka == nil || !c.plain.Load() || !beginsAsKafka(buffered):
		c.countIn(&n.open)
		c.metered = n.meter(secured, c)
		return c.metered, info, nil
	}
	socket.Client = c.client(state)
	c.kafka.Store(true)
	// gRPC, too, clears the deadline of its handshake, but only after this method. That does no harm,
	// because a Socket has no deadlines.
	_ = conn.SetDeadline(time.Time{}) // fails only if the connection is closed
	// The user timeout also ends a connection whose receive window stays closed. gRPC clients always
	// read, but Java's consumer does so only while its application polls.
	giveUpAfter(c.Conn, 0)
	go func() {
		defer secured.Close()
		n.serveKafka(n.gate, socket)
	}()
	return nil, nil, credentials.ErrConnDispatched
}

// beginsAsKafka looks at the first bytes of a connection in plain text. A client that stays silent
// counts as Kafka's, because some of them connect long before their first request. A TLS client is
// left to gRPC, whose greeting tells it that this port has plain text.
func beginsAsKafka(c *bufferedConn) bool {
	first, err := c.peek(len(http2Preface))
	if len(first) == 0 {
		return errors.Is(err, os.ErrDeadlineExceeded)
	}
	return string(first) != http2Preface && first[0] != clientHello
}
