// Package rpc implements env.Network over gRPC: Network for a node, and ClientNetwork for a client.
//
// Between a client and a node there is one stream. It is the link of env.Network: messages arrive
// in order, or the link breaks. The node gives the client a generated name.
//
// Between two nodes there are two streams. Each node opens one, and sends all its messages on it,
// answers included.
//
// Each unary RPC (Call) is a link of its own, which breaks when the caller gives up.
//
// Send only encodes and queues a message, so it never blocks. Each stream has a goroutine that
// sends the queue in one write, up to a limit. So a busy link has fewer and larger writes. This
// needs no extra framing, because concatenated protobuf messages decode as one message whose
// repeated field has all their elements.
//
// A node's port also takes Kafka's clients. Their connections are recognized and handed over; see
// Network.ServeKafkaBy.
//
// A link may begin with an authentication (see Guard). Then each request is checked against the
// ACLs. The package retries nothing.
//
// This package is not a stable API.
package rpc

import (
	"time"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/internal/session"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/tap"
)

// Limits on messages, queues, streams and connections.
const (
	// largestMessage is the largest size of a message, in bytes. A larger message breaks its link.
	// It has room for the largest batch, together with other messages for the same node.
	largestMessage = 72 << 20
	// MaxMessage is the largest message that every release takes, in bytes.
	MaxMessage = 32 << 20
	// maxWrite limits the total bytes of the messages in one write. A message that is larger than
	// this gets a write of its own.
	maxWrite = 1 << 20
	// maxReceive is how many bytes a receiver accepts at once. No write is larger.
	maxReceive = largestMessage + maxWrite
	// maxQueued limits the queue of a link. A message for which there is no room breaks the link.
	maxQueued = 128 << 20
	// If more than pauseQueued bytes of answers wait for a client, the node reads no further
	// requests from it.
	pauseQueued = 8 << 20
	// maxDialed limits the links that a process opens.
	maxDialed = 1024
	// maxConnections limits a node's connections from clients and peers.
	maxConnections = 16384 + maxDialed
	// maxStreams limits the concurrent streams and unary RPCs on one connection. Further ones wait
	// at the client.
	maxStreams = 128
	// maxHeaders limits the HTTP/2 headers of a stream or unary RPC, in bytes.
	maxHeaders = session.MaxTokenBytes + 2<<10
)

// Timeouts and retry delays.
const (
	// dialTimeout is how long a link may take to open. After a timeout, the next link may take
	// twice as long, up to maxDialTimeout.
	dialTimeout    = 1500 * time.Millisecond
	maxDialTimeout = 10 * time.Second
	// After a failure, a node waits before it connects to the peer again: at first retryMin, then
	// twice as long each time, up to retryMax. If the peer connects to the node, the wait is over.
	retryMin = 50 * time.Millisecond
	retryMax = time.Second
	// An idle gRPC stream is closed after idleTime at the earliest, and after twice that time at
	// the latest. The underlying connection is closed idleTime after its last stream has ended.
	idleTime = time.Minute
	// drainTime is how long Close waits for clients to take their last answers.
	drainTime = time.Second
	// handshakeTime is how long a connection may take until its HTTP/2 handshake is done.
	handshakeTime = 5 * time.Second
	// If nothing arrives on a connection for aliveTime, gRPC sends a probe. If the probe, or any
	// sent byte, is not acknowledged within aliveTimeout, the connection ends.
	aliveTime    = 10 * time.Second
	aliveTimeout = 3 * time.Second
	// peerResend is TCP's least retransmission timeout between nodes. It doubles with each loss in a row, so with
	// the usual 200 ms, three losses outlast an election timeout. It exceeds the 40 ms of a delayed acknowledgement.
	peerResend = 50 * time.Millisecond
)

// Sizes of the HTTP/2 flow-control window and of the read and write buffers, in bytes. A connection
// holds these buffers only while data flows.
const (
	windowSize = 16 << 20
	bufferSize = 256 << 10
)

// Inbox receives messages for a process; osenv.Driver implements it.
type Inbox interface {
	// Receive delivers a message of about size bytes. It may block. It returns false if the
	// receiving process has ended.
	Receive(from env.Endpoint, m *api.Message, size int) bool
	// Lost reports a broken link. It must not block.
	Lost(peer env.Endpoint)
}

// Credentials secure connections. The zero value is plain text.
type Credentials struct {
	// Server is for the connections that this process accepts, and Client for those that it opens.
	Server, Client credentials.TransportCredentials
	// Login returns the user and password for a new link of a client. If Login and Token are nil, the
	// client does not log in.
	Login Login
	// Token, if not nil, makes a client log in with OAuth tokens, in place of Login.
	Token TokenSource
}

func (c Credentials) client() credentials.TransportCredentials {
	if c.Client == nil {
		return insecure.NewCredentials()
	}
	return c.Client
}

func serverOptions(c credentials.TransportCredentials, meet tap.ServerInHandle) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(c),
		grpc.ForceServerCodecV2(codec{}),
		experimental.BufferPool(buffers),
		grpc.MaxRecvMsgSize(maxReceive),
		grpc.InTapHandle(meet),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.MaxHeaderListSize(maxHeaders),
		grpc.InitialWindowSize(windowSize),
		grpc.InitialConnWindowSize(windowSize),
		grpc.ReadBufferSize(0), // see bufferedConn and meterStream
		grpc.WriteBufferSize(bufferSize),
		grpc.ConnectionTimeout(handshakeTime),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTime, Time: aliveTime, Timeout: aliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: aliveTime / 2, PermitWithoutStream: true}),
	}
}

func dialOptions(c Credentials) []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithTransportCredentials(c.client()),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(codec{}), grpc.MaxCallRecvMsgSize(maxReceive)),
		experimental.WithBufferPool(buffers),
		grpc.WithInitialWindowSize(windowSize),
		grpc.WithInitialConnWindowSize(windowSize),
		grpc.WithReadBufferSize(0), // see bufferedConn
		grpc.WithWriteBufferSize(bufferSize),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: aliveTime, Timeout: aliveTimeout}),
		grpc.WithNoProxy(),
		grpc.WithResolvers(verbatim{}),
	}
}

// Answered describes an answered request of a client.
type Answered = session.Answered

// KindOf returns the kind of a request, such as "produce". It returns "" for a ping.
//
// Deprecated: Use api.Request.Kind.
func KindOf(q *api.Request) string { return q.Kind() }
